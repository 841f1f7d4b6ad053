/* A local call completes a server's batches as the core would. Starting a batch only notes it,
 * since the starter may hold a stream's lock. A task does the rest. */
#include "rpc/grpc/server/carrier.h"

#include <grpc/support/string_util.h>

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/grpc/server/local.h"

struct rpc_local {
    struct rpc_task task;
    struct rpc_loop *loop;
    uint32_t refs;                         /* the caller's and the server's */
    const struct rpc_local_events *events; /* NULL: the caller hears nothing more */
    void *ctx;
    char *address;
    struct rpc_tag *batches[GRPC_OP_RECV_CLOSE_ON_SERVER + 1]; /* open ones, by their last op */
    grpc_byte_buffer *request, **receiver;                     /* owned until it is stored there */
    grpc_byte_buffer *message; /* the server's, until the caller is shown it */
    bool unread;               /* from its batch until rpc_local_next */
    enum { LOCAL_OPEN, LOCAL_ENDED, LOCAL_CANCELLED } state; /* only rises */
    int *cancelled;                                          /* of RECV_CLOSE_ON_SERVER */
    enum rpc_code code;
    struct buf text;
};

static void complete(struct rpc_local *local, grpc_op_type last) {
    struct rpc_tag *tag = local->batches[last];
    local->batches[last] = NULL;
    if (tag) tag->done(tag, local->state != LOCAL_CANCELLED);
}

static void pass_messages(struct rpc_local *local) {
    if (local->state == LOCAL_OPEN && local->request && local->receiver) {
        *local->receiver = local->request;
        local->request = NULL;
        complete(local, GRPC_OP_RECV_MESSAGE);
    }
    if (local->state != LOCAL_CANCELLED && local->message && local->events) {
        struct rpc_bytes bytes;
        rpc_bytes_open(&bytes, local->message);
        local->message = NULL;
        local->events->on_message(local->ctx, bytes.view);
        rpc_bytes_close(&bytes);
    }
    if (local->state == LOCAL_CANCELLED || !local->unread) complete(local, GRPC_OP_SEND_MESSAGE);
}

static void pass_end(struct rpc_local *local) {
    const struct rpc_local_events *events = local->events;
    local->events = NULL;
    if (events) events->on_end(local->ctx, local->code, slice_from_buf(&local->text));
    if (local->batches[GRPC_OP_RECV_CLOSE_ON_SERVER])
        *local->cancelled = local->state == LOCAL_CANCELLED;
    complete(local, GRPC_OP_RECV_CLOSE_ON_SERVER);
    complete(local, GRPC_OP_SEND_STATUS_FROM_SERVER);
    complete(local, GRPC_OP_RECV_MESSAGE);
}

static void advance(struct rpc_task *task) {
    struct rpc_local *local = CONTAINER_OF(task, struct rpc_local, task);
    complete(local, GRPC_OP_SEND_INITIAL_METADATA);
    pass_messages(local);
    if (local->state != LOCAL_OPEN && !local->batches[GRPC_OP_SEND_MESSAGE]) pass_end(local);
    if (local->refs > 0 || task->queued) return;
    rpc_loop_release(local->loop);
    grpc_byte_buffer_destroy(local->request);
    buf_done(&local->text);
    memory_free(local->address);
    memory_free(local);
}

static void schedule(struct rpc_local *local) {
    ASSERT(rpc_loop_on_thread(local->loop));
    rpc_loop_post(local->loop, &local->task);
}

/* The first status wins. */
static void note_status(struct rpc_local *local, grpc_status_code code, struct slice text) {
    if (local->state != LOCAL_OPEN) return;
    local->state = LOCAL_ENDED;
    local->code = (enum rpc_code)code;
    buf_assign(&local->text, text);
}

static void note_op(struct rpc_local *local, const grpc_op *op) {
    if (op->op == GRPC_OP_RECV_MESSAGE) {
        local->receiver = op->data.recv_message.recv_message;
    } else if (op->op == GRPC_OP_RECV_CLOSE_ON_SERVER) {
        local->cancelled = op->data.recv_close_on_server.cancelled;
    } else if (op->op == GRPC_OP_SEND_MESSAGE) {
        local->message = op->data.send_message.send_message;
        local->unread = true;
    } else if (op->op == GRPC_OP_SEND_STATUS_FROM_SERVER) {
        note_status(local, op->data.send_status_from_server.status,
                    rpc_slice_view(op->data.send_status_from_server.status_details));
    }
}

void rpc_carrier_start_batch(struct rpc_carrier call, const grpc_op *ops, size_t count,
                             struct rpc_tag *tag) {
    if (call.core) {
        rpc_start_batch(call.core, ops, count, tag);
        return;
    }
    for (size_t i = 0; i < count; i++)
        note_op(call.local, &ops[i]);
    ASSERT(!call.local->batches[ops[count - 1].op]);
    call.local->batches[ops[count - 1].op] = tag;
    schedule(call.local);
}

void rpc_carrier_cancel(struct rpc_carrier call, grpc_status_code code, const char *text) {
    if (call.core) {
        (void)grpc_call_cancel_with_status(call.core, code, text, NULL); /* It cannot fail. */
        return;
    }
    note_status(call.local, code, slice_from_text(text));
    call.local->state = LOCAL_CANCELLED;
    schedule(call.local);
}

char *rpc_carrier_get_peer(struct rpc_carrier call) {
    return call.core ? grpc_call_get_peer(call.core) : gpr_strdup(call.local->address);
}

void rpc_carrier_unref(struct rpc_carrier call) {
    if (call.core)
        grpc_call_unref(call.core);
    else if (--call.local->refs == 0)
        schedule(call.local);
}

struct rpc_local *rpc_local_new(struct rpc_loop *loop, const char *address,
                                const struct rpc_local_events *events, void *ctx) {
    struct rpc_local *local = MEMORY_NEW(struct rpc_local);
    *local = (struct rpc_local){.loop = loop, .refs = 2, .events = events, .ctx = ctx};
    local->task.run = advance;
    local->address = memory_copy_text(address);
    rpc_loop_hold(loop);
    return local;
}

void rpc_local_offer_take(struct rpc_local *local, grpc_byte_buffer *request) {
    local->request = request;
}

void rpc_local_next(struct rpc_local *local) {
    local->unread = false;
    schedule(local);
}

void rpc_local_free(struct rpc_local *local) {
    if (!local) return;
    local->events = NULL;
    rpc_carrier_cancel((struct rpc_carrier){.local = local}, GRPC_STATUS_CANCELLED, "");
    local->refs--;
}
