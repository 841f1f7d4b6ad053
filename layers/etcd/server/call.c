#include "layers/etcd/server/call.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "rpc/grpc/message_limits.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/kv_service.h"

/* Clients only check that all their endpoints tell the same. */
#define CLUSTER_ID 0xf107111aU

/* An element of two bytes takes a hundred once it is unpacked. A compare with an operation in
 * each branch is five elements. */
static bool is_too_large(const struct gateway *gateway, const ProtobufCMessageDescriptor *type,
                         struct slice bytes) {
    uint32_t elements = (uint32_t)max_u64(1U << 14, UINT64_C(6) * gateway->config.txn_ops_max);
    const struct rpc_message_limits limits = {.bytes_max = GATEWAY_REQUEST_BYTES_MAX,
                                              .elements_max = elements,
                                              .fields_max = 8 * elements};
    if (bytes.len <= limits.elements_max) return false;
    struct buf error = {0};
    enum status status = rpc_message_check(&limits, type, bytes, &error);
    buf_done(&error);
    return status == STATUS_TOO_LARGE;
}

void gateway_call_free(struct gateway_call *call) {
    access_policy_unref(call->caller.policy);
    arena_done(&call->arena);
    memory_free(call);
}

struct gateway_call *gateway_call_new(struct gateway *gateway, struct rpc_call *rpc,
                                      const ProtobufCMessageDescriptor *type, struct slice bytes) {
    ASSERT(gateway->backend.server); /* A call may outlive the server, but not begin without it. */
    if (is_too_large(gateway, type, bytes)) {
        rpc_call_fail(rpc, RPC_INVALID_ARGUMENT, "etcdserver: request is too large");
        return NULL;
    }
    struct gateway_call *call = MEMORY_NEW(struct gateway_call);
    call->gateway = gateway;
    call->caller = kv_caller_of_call(&gateway->backend, rpc);
    access_policy_ref(call->caller.policy);
    uint64_t timeout_us = kv_call_timeout_us(rpc);
    if (timeout_us == 0) timeout_us = GATEWAY_TIMEOUT_US_DEFAULT;
    call->deadline_us =
        rpc_loop_now_us(gateway->backend.loop) + min_u64(timeout_us, GATEWAY_TIMEOUT_US_MAX);
    struct buf error = {0};
    ProtobufCMessage *request = NULL;
    if (rpc_message_unpack_response(&call->arena, type, bytes, &error, &request) == STATUS_OK) {
        call->request = request;
    } else {
        gateway_fail(call, RPC_INVALID_ARGUMENT, buf_text(&error));
        call = NULL;
    }
    buf_done(&error);
    return call;
}

void gateway_reply(struct gateway_call *call, const ProtobufCMessage *response) {
    rpc_call_reply_message(call->caller.call, response);
    gateway_call_free(call);
}

void gateway_fail(struct gateway_call *call, enum rpc_code code, const char *text) {
    rpc_call_fail(call->caller.call, code, "%s", text);
    gateway_call_free(call);
}

void gateway_fail_router(struct gateway_call *call, enum router_code code, struct slice text) {
    const struct gateway_error error = gateway_error_from_router(&call->arena, code, text);
    gateway_fail(call, error.code, error.text);
}

struct gateway_error gateway_error_from_router(struct arena *arena, enum router_code code,
                                               struct slice text) {
    switch (code) {
    case ROUTER_BUSY:
        return (struct gateway_error){RPC_RESOURCE_EXHAUSTED, "etcdserver: too many requests"};
    case ROUTER_TIMEOUT:
    case ROUTER_UNKNOWN:
        return (struct gateway_error){RPC_UNAVAILABLE, "etcdserver: request timed out"};
    case ROUTER_DENIED:
        return (struct gateway_error){RPC_PERMISSION_DENIED, "etcdserver: permission denied"};
    default:
        return (struct gateway_error){kv_code_from_router(code), kv_printable(arena, text)};
    }
}

Etcdserverpb__ResponseHeader gateway_header(const struct gateway *gateway, int64_t revision) {
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    header.cluster_id = CLUSTER_ID;
    header.member_id = gateway->member_id;
    header.revision = revision;
    header.raft_term = 1; /* Each range has its own, and clients distrust a term that falls. */
    return header;
}

struct etcd_caller gateway_caller(struct gateway *gateway, const struct etcd_io *io, void *ctx) {
    return (struct etcd_caller){io, ctx, gateway->backend.router, &gateway->prng,
                                gateway_header(gateway, 0)};
}
