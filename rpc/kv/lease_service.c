/* The methods of KeyValue for leases and holds, over range/leases/leases.h. */
#include "base/memory.h"
#include "base/prng.h"
#include "range/leases/leases.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/kv_service.h"
#include "rpc/kv/lease_client.h"
#include "rpc/kv/service_internal.h"
#include "rpc/security/tls/tls.h"

#define WRITE_CASE FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE

_Static_assert((int)LEASE_NOT_FOUND == (int)FLOTILLA__V1__LEASE_RESPONSE__RESULT__NOT_FOUND &&
                   (int)LEASE_EXISTS == (int)FLOTILLA__V1__LEASE_RESPONSE__RESULT__EXISTS &&
                   (int)LEASE_REFUSED == (int)FLOTILLA__V1__LEASE_RESPONSE__RESULT__REFUSED,
               "results have the same numbers on the wire");

#define KIND_COUNT (LEASE_HOLD_LIST + 1U)

struct lease_service {
    const struct kv_backend *backend;
    const bool *ready;
    struct method {
        struct lease_service *service;
        enum lease_op op;
        struct rpc_method row;
    } methods[KIND_COUNT];
};

/* ---- replies ---- */

static const char *give_back_refusal(enum txn_result result) {
    if (result == TXN_REFUSED_NOT_A_NUMBER) return "a key is deleted, or its value is not a number";
    return result == TXN_DONE ? "" : txn_result_text(result);
}

static Flotilla__V1__Lease *lease_to_proto(struct arena *arena, const struct lease_info *info) {
    Flotilla__V1__Lease *lease = KV_NEW(arena, Flotilla__V1__Lease, flotilla__v1__lease);
    lease->id = info->id;
    lease->ttl_ms = info->ttl_ms;
    lease->left_ms = info->left_ms;
    lease->refusal = kv_printable(arena, slice_from_text(give_back_refusal(info->refusal)));
    lease->n_give_back = info->add_count;
    lease->give_back = ARENA_NEW_ARRAY(arena, Flotilla__V1__GiveBack *, info->add_count);
    for (uint32_t i = 0; i < info->add_count; i++) {
        lease->give_back[i] = KV_NEW(arena, Flotilla__V1__GiveBack, flotilla__v1__give_back);
        lease->give_back[i]->key = rpc_bytes_from_slice(info->adds[i].key);
        lease->give_back[i]->delta = info->adds[i].delta;
    }
    return lease;
}

static void answer(struct rpc_call *call, struct arena *arena, const struct lease_reply *reply,
                   Flotilla__V1__WriteResponse *write) {
    Flotilla__V1__LeaseResponse response = FLOTILLA__V1__LEASE_RESPONSE__INIT;
    response.result = (Flotilla__V1__LeaseResponse__Result)reply->result;
    response.lease = lease_to_proto(arena, &reply->lease);
    response.write = write;
    response.more = reply->more;
    response.keys = ARENA_NEW_ARRAY(arena, ProtobufCBinaryData, reply->count);
    response.list = ARENA_NEW_ARRAY(arena, Flotilla__V1__Lease *, reply->count);
    for (uint32_t i = 0; i < reply->count; i++) {
        if (reply->keys) response.keys[response.n_keys++] = rpc_bytes_from_slice(reply->keys[i]);
        if (reply->list) response.list[response.n_list++] = lease_to_proto(arena, &reply->list[i]);
    }
    rpc_call_reply_message(call, &response.base);
}

static void on_done(void *ctx, const struct lease_reply *reply) {
    struct arena arena = {0};
    Flotilla__V1__PipeReply written = FLOTILLA__V1__PIPE_REPLY__INIT;
    const struct router_reply plain = {.code = reply->code,
                                       .text = reply->text,
                                       .retry_after_us = reply->retry_after_us,
                                       .outcome = reply->outcome};
    if (reply->code != ROUTER_OK || reply->outcome)
        kv_reply_to_proto(&arena, WRITE_CASE, &plain, &written);
    if (written.code == RPC_OK)
        answer(ctx, &arena, reply, written.write);
    else
        kv_call_fail(ctx, &written);
    arena_done(&arena);
}

/* ---- a write with a lease ---- */

struct attaching {
    struct rpc_call *call;
    int64_t id;
    uint32_t own_guard_count; /* the guard behind these is the lease's */
};

static void on_attached(void *ctx, const struct router_reply *written) {
    struct attaching *attaching = ctx;
    struct lease_reply reply = lease_write_reply(written, attaching->own_guard_count);
    reply.lease.id = attaching->id;
    on_done(attaching->call, &reply);
    memory_free(attaching);
}

static enum router_code attach(const struct kv_caller *caller, struct lease_request request,
                               struct arena *arena, struct buf *error) {
    struct txn_command command = *request.command;
    if (!lease_write_prepare(&command, request.id, arena, error)) return ROUTER_INVALID;
    struct attaching *attaching = MEMORY_NEW(struct attaching);
    *attaching = (struct attaching){caller->call, request.id, request.command->guard_count};
    const struct router_request write = {
        .op = ROUTER_WRITE, .command = &command, .deadline_us = request.deadline_us};
    kv_access_submit(caller, &write, on_attached, attaching);
    return ROUTER_OK;
}

/* ---- requests ---- */

static uint64_t env_now_us(void *ctx) {
    return rpc_loop_now_us(ctx);
}

static uint64_t env_random(void *ctx) {
    return prng_seed_from_system();
}

/* The user's keys are checked here, before the command may name reserved ones. */
static enum router_code read_command(const struct kv_caller *caller,
                                     Flotilla__V1__WriteRequest *write, struct arena *arena,
                                     struct buf *error, struct txn_command *command) {
    if (!write) return ROUTER_OK;
    command->request_id = rpc_slice_from_bytes(write->request_id);
    if (write->n_guards + write->n_operations == 0) return ROUTER_OK;
    Flotilla__V1__PipeCall whole = FLOTILLA__V1__PIPE_CALL__INIT;
    whole.request_case = WRITE_CASE;
    whole.write = write;
    struct router_request request;
    if (kv_request_from_proto(arena, &whole, &request, error) != STATUS_OK ||
        txn_command_check(request.command, error) != STATUS_OK)
        return ROUTER_INVALID;
    *command = *request.command;
    if (txn_command_is_attempt(command) || write->claim_age != 0 || write->priority != 0) {
        buf_printf(error, "this method takes no anchor guard, claim_age or priority");
        return ROUTER_INVALID;
    }
    return kv_access_check_write(caller, command, error);
}

/* OK: the call will be answered. */
static enum router_code begin(const struct method *method, struct rpc_call *call,
                              const Flotilla__V1__LeaseRequest *message, struct arena *arena,
                              struct buf *error) {
    const struct kv_backend *backend = method->service->backend;
    enum lease_op op = method->op;
    bool stray_write = message->write && !lease_op_takes_command(op);
    if (stray_write || (message->ttl_ms != 0 && op != LEASE_GRANT && op != LEASE_HOLD_RESERVE)) {
        buf_printf(error, "this method takes no %s", stray_write ? "write" : "ttl_ms");
        return ROUTER_INVALID;
    }
    const struct kv_caller caller = kv_caller_of_call(backend, call);
    struct txn_command command = {0};
    enum router_code code = read_command(&caller, message->write, arena, error, &command);
    if (code != ROUTER_OK) return code;
    /* Its first attempt may have come in plaintext, and so under another request id. */
    if (op == LEASE_HOLD_RESERVE && caller.user.len > 0 && command.request_id.len > 0 &&
        rpc_tls_accepts_plaintext(rpc_loop_tls(backend->loop))) {
        buf_printf(error, "a user cannot reserve a hold while this server also accepts plaintext; "
                          "finish the move to TLS, or reserve as root");
        return ROUTER_INVALID;
    }
    uint64_t timeout_us = kv_call_timeout_us(call);
    const struct lease_request request = {
        .op = op,
        .user = caller.user,
        .admin =
            caller.user.len > 0 && caller.policy &&
            access_allows_span(caller.policy, caller.user, ACCESS_ADMIN, SLICE_EMPTY, SLICE_EMPTY),
        .account = rpc_call_account(call),
        .deadline_us = timeout_us ? rpc_loop_now_us(backend->loop) + timeout_us : 0,
        .id = message->id,
        .ttl_ms = message->ttl_ms,
        .with_keys = message->with_keys,
        .command = &command};
    if (op == LEASE_WRITE) return attach(&caller, request, arena, error);
    command.request_id = kv_request_ids_scope(&caller, command.request_id, arena);
    const struct lease_env env = {backend->router, backend->loop, env_now_us, env_random};
    lease_submit(&env, &request, on_done, call);
    return ROUTER_OK;
}

static void on_call(void *ctx, struct rpc_call *call, struct slice bytes) {
    const struct method *method = ctx;
    if (!*method->service->ready) {
        rpc_call_fail_status(call, &kv_not_ready);
        return;
    }
    struct arena arena = {0};
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    enum router_code code = ROUTER_INVALID;
    if (rpc_message_unpack_request(&arena, &flotilla__v1__lease_request__descriptor, bytes, &error,
                                   &message) == STATUS_OK)
        code = begin(method, call, (const void *)message, &arena, &error);
    if (code != ROUTER_OK)
        on_done(call, &(struct lease_reply){.code = code, .text = slice_from_buf(&error)});
    buf_done(&error);
    arena_done(&arena);
}

struct lease_service *lease_service_new(const struct kv_backend *backend, const bool *ready) {
    struct lease_service *service = MEMORY_NEW(struct lease_service);
    service->backend = backend;
    service->ready = ready;
    for (size_t i = 0; i < KIND_COUNT; i++) {
        struct method *method = &service->methods[i];
        *method = (struct method){
            service,
            (enum lease_op)i,
            {RPC_METHOD(kv_lease_method((enum lease_op)i), RPC_ROLE_USER), .unary = on_call}};
        rpc_server_add(backend->server, &method->row, 1, method);
    }
    return service;
}

void lease_service_free(struct lease_service *service) {
    memory_free(service);
}
