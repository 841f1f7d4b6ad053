/* KeyValue.LookUp: asks the router about an idempotency key, in the caller's name. */
#include "base/access/access.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/service_internal.h"

static void on_reply(void *ctx, const struct router_reply *reply) {
    struct rpc_call *call = ctx;
    struct arena arena = {0};
    Flotilla__V1__PipeReply told = FLOTILLA__V1__PIPE_REPLY__INIT;
    Flotilla__V1__LookUpResponse response = FLOTILLA__V1__LOOK_UP_RESPONSE__INIT;
    if (reply->code != ROUTER_OK || reply->outcome)
        kv_reply_to_proto(&arena, FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE, reply, &told);
    if (told.code == RPC_OK) {
        response.found = reply->outcome != NULL;
        response.outcome = told.write;
        rpc_call_reply_message(call, &response.base);
    } else {
        kv_call_fail(call, &told);
    }
    arena_done(&arena);
}

/* A removed user may have left keys, so only a look-up that finds nothing is refused. */
static void on_reply_for_no_user(void *ctx, const struct router_reply *reply) {
    if (reply->code == ROUTER_OK && !reply->outcome)
        rpc_call_fail(ctx, RPC_INVALID_ARGUMENT,
                      "the owner is not a user of this cluster, and has left no such idempotency "
                      "key; `flotilla admin user list` shows the users");
    else
        on_reply(ctx, reply);
}

static void look_up(const struct kv_caller *caller, const struct router_once *once) {
    const bool is_own = once->owner.len == 0 || slice_equal(once->owner, caller->user);
    struct buf error = {0};
    enum router_code code =
        is_own ? ROUTER_OK
               : kv_access_check_span(caller, ACCESS_ADMIN, SLICE_EMPTY, SLICE_EMPTY, &error);
    if (code != ROUTER_OK) {
        on_reply(caller->call,
                 &(struct router_reply){.code = code, .text = slice_from_buf(&error)});
        buf_done(&error);
        return;
    }
    struct router_request request = {.op = ROUTER_GET, .once = once};
    uint64_t timeout_us = kv_call_timeout_us(caller->call);
    if (timeout_us > 0) request.deadline_us = rpc_loop_now_us(caller->backend->loop) + timeout_us;
    const bool is_no_user =
        !is_own && caller->policy && !access_has_user(caller->policy, once->owner);
    kv_access_submit(caller, &request, is_no_user ? on_reply_for_no_user : on_reply, caller->call);
}

void kv_serve_look_up(const struct kv_backend *backend, struct rpc_call *call, struct slice bytes) {
    struct arena arena = {0};
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_request(&arena, &flotilla__v1__look_up_request__descriptor, bytes,
                                   &error, &message) == STATUS_OK) {
        const Flotilla__V1__LookUpRequest *asked = (const void *)message;
        const struct kv_caller caller = kv_caller_of_call(backend, call);
        const struct router_once once = {.key = rpc_slice_from_bytes(asked->idempotency_key),
                                         .scope = rpc_slice_from_bytes(asked->scope),
                                         .owner = slice_from_text(asked->owner)};
        look_up(&caller, &once);
    } else {
        rpc_call_fail(call, RPC_INVALID_ARGUMENT, "%s", buf_text(&error));
    }
    buf_done(&error);
    arena_done(&arena);
}
