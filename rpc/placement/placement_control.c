/* Asking placement on behalf of backups, feeds and restores. */
#include "base/memory.h"
#include "rpc/placement/placement_client_internal.h"

/* A backup of placement may have 15 MiB. */
#define LARGE_REQUEST_BYTES (1U << 20)
#define LARGE_TIMEOUT_MS 30000U

struct control_query {
    control_done_fn *done;
    void *ctx;
};

static void answer_take(struct control_query *query, const struct control_reply *reply) {
    query->done(query->ctx, reply);
    memory_free(query);
}

static void on_freed(void *ctx) {
    answer_take(ctx, &(struct control_reply){.status = STATUS_SHUTDOWN,
                                             .text = SLICE_LITERAL("shutting down")});
}

/* A failed call must not read as one of the verdicts on a hold, such as MISMATCH. */
static struct control_reply failure_of(enum status status, struct slice text) {
    const bool denied = status == STATUS_MISMATCH;
    if (status != STATUS_UNSUPPORTED && status != STATUS_NOT_LEADER)
        status = placement_ask_elsewhere(status) ? STATUS_UNAVAILABLE : STATUS_INVALID;
    return (struct control_reply){.status = status, .denied = denied, .text = text};
}

static enum placement_verdict on_answer(void *ctx, enum status status, struct slice text,
                                        struct slice response, bool last) {
    struct arena arena;
    ProtobufCMessage *message = NULL;
    arena_init(&arena, 0);
    if (!status)
        status = placement_client_read(&arena, &flotilla__v1__control_response__descriptor,
                                       response, &message, &text);
    struct control_reply reply = failure_of(status, text);
    if (!status) {
        const Flotilla__V1__ControlResponse *answer = (const void *)message;
        struct history_hold *holds =
            ARENA_NEW_ARRAY(&arena, struct history_hold, HISTORY_HOLDS_MAX);
        if (control_reply_decode(rpc_slice_from_bytes(answer->reply), holds, &reply))
            reply.text = SLICE_LITERAL("placement's answer cannot be read: use its release");
    }
    bool elsewhere = placement_ask_elsewhere(status);
    if (!elsewhere || last) answer_take(ctx, &reply);
    arena_done(&arena);
    return elsewhere ? PLACEMENT_NEXT : PLACEMENT_DONE;
}

void placement_client_control(struct placement_client *client,
                              const struct control_request *request, control_done_fn *done,
                              void *ctx) {
    struct control_query *query = MEMORY_NEW(struct control_query);
    *query = (struct control_query){done, ctx};
    struct buf bytes = {0};
    control_request_encode(&bytes, request);
    Flotilla__V1__ControlRequest message = FLOTILLA__V1__CONTROL_REQUEST__INIT;
    message.request = rpc_bytes_from_slice(slice_from_buf(&bytes));
    bool large = request->op == CONTROL_BACKUP || bytes.len > LARGE_REQUEST_BYTES;
    const uint32_t timeout_ms = large ? LARGE_TIMEOUT_MS : client->timeout_ms;
    if (placement_control_takes_id(request)) {
        placement_client_change(client, PLACEMENT_METHOD("Control"), &message.base, timeout_ms,
                                on_answer, on_freed, query);
    } else {
        struct buf packed = {0};
        placement_client_pack(&packed, &message.base);
        placement_client_call_within(client, PLACEMENT_METHOD("Control"), slice_from_buf(&packed),
                                     timeout_ms, on_answer, on_freed, query);
        buf_done(&packed);
    }
    buf_done(&bytes);
}
