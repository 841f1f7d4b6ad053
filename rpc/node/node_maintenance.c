#include "rpc/node/node_maintenance.h"

#include <inttypes.h>

#include "base/assert.h"
#include "flotilla/v1/node.pb-c.h"
#include "rpc/grpc/message.h"
#include "rpc/limits.h"
#include "rpc/node/node_internal.h"

#define METHOD "/flotilla.v1.Node/Maintain"

static enum status maintain(struct rpc_node *node, const struct rpc_call *call,
                            const Flotilla__V1__MaintainRequest *request, struct buf *reply) {
    struct range_store *store = atomic_load(&node->store);
    /* Such a command may not see all ranges. */
    const enum status status =
        rpc_handshake_check_version(rpc_call_version(call), CLUSTER_VERSION_OLDEST, reply);
    if (status != STATUS_OK) return status;
    if (store && request->cluster_id == node->identity.cluster_id &&
        request->node_id == node->identity.node_id)
        return range_store_maintain(store, rpc_slice_from_bytes(request->request), reply);
    buf_printf(reply, "%s", store ? "another node has its address" : "it is starting or stopping");
    return STATUS_UNAVAILABLE;
}

/* Questions are left out: commands repeat them while they wait. */
static void audit(const struct rpc_call *call, const Flotilla__V1__MaintainRequest *message,
                  enum status status) {
    static const char *const actions[] = {
        [RANGE_MAINTAIN_CHECKSUM] = "check",
        [RANGE_MAINTAIN_FENCE] = "unsafe-recover fence",
        [RANGE_MAINTAIN_RECOVER] = "unsafe-recover recover",
        [RANGE_MAINTAIN_CREATE] = "unsafe-recover create",
        [RANGE_MAINTAIN_DISCARD] = "unsafe-recover discard",
        [RANGE_MAINTAIN_ERASE_TIDY] = "erase logs",
        [RANGE_MAINTAIN_ERASE_PURGE] = "erase files",
        [RANGE_MAINTAIN_BAR_BOOKKEEPING] = NULL,
    };
    struct range_maintenance request;
    struct buf detail = {0};
    if (range_maintenance_decode(rpc_slice_from_bytes(message->request), &request)) return;
    ASSERT_CMP(request.kind, <, sizeof(actions) / sizeof(actions[0]));
    if (!actions[request.kind]) return;
    buf_printf(&detail, "range=%" PRIu64 " node=%" PRIu64, request.range_id, request.node_id);
    rpc_call_audit(call, &(struct audit_event){.kind = AUDIT_ADMIN,
                                               .action = actions[request.kind],
                                               .detail = slice_from_buf(&detail),
                                               .key = request.start,
                                               .succeeded = status == STATUS_OK});
    buf_done(&detail);
}

static void answer(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct arena arena;
    struct buf reply = {0};
    ProtobufCMessage *message = NULL;
    arena_init(&arena, 0);
    enum status status = rpc_message_unpack_request(
        &arena, &flotilla__v1__maintain_request__descriptor, bytes, &reply, &message);
    if (status == STATUS_OK) status = maintain(ctx, call, (const void *)message, &reply);
    if (message) audit(call, (const void *)message, status);
    if (status == STATUS_OK) {
        Flotilla__V1__MaintainResponse response = FLOTILLA__V1__MAINTAIN_RESPONSE__INIT;
        response.reply = rpc_bytes_from_slice(slice_from_buf(&reply));
        rpc_call_reply_message(call, &response.base);
    } else {
        rpc_call_fail(call, message ? RPC_FAILED_PRECONDITION : RPC_INVALID_ARGUMENT, "%.*s",
                      (int)reply.len, (const char *)reply.data);
    }
    buf_done(&reply);
    arena_done(&arena);
}

void rpc_node_serve_maintenance(struct rpc_node *node) {
    static const struct rpc_method method = {RPC_METHOD(METHOD, RPC_ROLE_ADMIN), .unary = answer,
                                             .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX};
    rpc_server_add(node->server, &method, 1, node);
}

struct question {
    bool answered;
    enum status status;
    struct buf *reply;
};

static void answered(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct question *question = ctx;
    struct arena arena;
    ProtobufCMessage *message = NULL;
    arena_init(&arena, 0);
    question->answered = true;
    if (status->code != RPC_OK) {
        buf_assign(question->reply, status->text);
        if (status->code == RPC_PERMISSION_DENIED || status->code == RPC_UNAUTHENTICATED)
            question->status = STATUS_INVALID;
    } else if (rpc_message_unpack_response(&arena, &flotilla__v1__maintain_response__descriptor,
                                           bytes, question->reply, &message) == STATUS_OK) {
        const Flotilla__V1__MaintainResponse *response = (const void *)message;
        buf_assign(question->reply, rpc_slice_from_bytes(response->reply));
        question->status = STATUS_OK;
    }
    arena_done(&arena);
}

enum status rpc_node_maintain(struct rpc_loop *loop, struct rpc_client *client,
                              const struct rpc_identity *whom,
                              const struct range_maintenance *request, uint64_t timeout_us,
                              struct buf *reply) {
    struct question question = {.status = STATUS_UNAVAILABLE, .reply = reply};
    struct buf bytes = {0};
    Flotilla__V1__MaintainRequest message = FLOTILLA__V1__MAINTAIN_REQUEST__INIT;
    range_maintenance_encode(&bytes, request);
    message.cluster_id = whom->cluster_id;
    message.node_id = whom->node_id;
    message.request = rpc_bytes_from_slice(slice_from_buf(&bytes));
    buf_clear(reply);
    struct rpc_call_options options = {
        .timeout_us = timeout_us, .retry_slow_connect = true, .tells_release = true};
    rpc_client_call_message(client, METHOD, &message.base, &options, answered, &question);
    rpc_loop_wait(loop, &question.answered);
    buf_done(&bytes);
    return question.status;
}
