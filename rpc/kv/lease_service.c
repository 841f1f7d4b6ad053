/* The methods of KeyValue for leases and holds, over leases/leases.h. */
#include "base/memory.h"
#include "base/prng.h"
#include "leases/leases.h"
#include "rpc/grpc/server/timing.h"
#include "rpc/kv/amounts.h"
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

#define SAME_STATE(name)                                                                       \
    _Static_assert((int)LEASE_HOLD_##name == (int)FLOTILLA__V1__HOLD_STATE__HOLD_STATE_##name, \
                   "states have the same numbers on the wire")
SAME_STATE(CONFIRMED);
SAME_STATE(RELEASED);
SAME_STATE(LAPSED);
SAME_STATE(OPEN);
SAME_STATE(GIVE_BACK_REFUSED);
SAME_STATE(UNKNOWN);

#define KIND_COUNT (LEASE_HOLD_EXTEND + 1U)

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

static char *give_back_refusal(struct arena *arena, const struct lease_info *info) {
    struct buf text = {0};
    buf_append(&text, info->refused_key);
    if (info->refused_key.len > 0)
        buf_printf(&text, ": %s", txn_result_text(info->refusal));
    else if (info->refusal == TXN_REFUSED_NOT_A_NUMBER)
        buf_printf(&text, "a key is deleted, or its value is not a number");
    else if (info->refusal != TXN_DONE)
        buf_printf(&text, "%s", txn_result_text(info->refusal));
    char *printable = kv_printable(arena, slice_from_buf(&text));
    buf_done(&text);
    return printable;
}

static Flotilla__V1__Lease *lease_to_proto(struct arena *arena, const struct lease_info *info) {
    Flotilla__V1__Lease *lease = KV_NEW(arena, Flotilla__V1__Lease, flotilla__v1__lease);
    lease->id = info->id;
    lease->ttl_ms = info->ttl_ms;
    lease->left_ms = info->left_ms;
    lease->refusal = give_back_refusal(arena, info);
    lease->refused_key = rpc_bytes_from_slice(info->refused_key);
    lease->n_give_back = info->add_count;
    lease->give_back = ARENA_NEW_ARRAY(arena, Flotilla__V1__GiveBack *, info->add_count);
    for (uint32_t i = 0; i < info->add_count; i++) {
        lease->give_back[i] = KV_NEW(arena, Flotilla__V1__GiveBack, flotilla__v1__give_back);
        lease->give_back[i]->key = rpc_bytes_from_slice(info->adds[i].key);
        lease->give_back[i]->if_exists = info->adds[i].give_back_if_exists;
        kv_amount_to_proto(arena, info->adds[i].delta, &lease->give_back[i]->delta,
                           &lease->give_back[i]->wide_delta);
    }
    lease->n_on_confirm = info->step_count;
    lease->on_confirm = kv_ops_to_proto(arena, info->steps, info->step_count);
    lease->n_on_release = info->on_release.count;
    lease->on_release = kv_ops_to_proto(arena, info->on_release.ops, info->on_release.count);
    lease->n_on_lapse = info->on_lapse.count;
    lease->on_lapse = kv_ops_to_proto(arena, info->on_lapse.ops, info->on_lapse.count);
    return lease;
}

static Flotilla__V1__LeaseResponse *response_of(struct arena *arena,
                                                const struct lease_reply *reply,
                                                Flotilla__V1__WriteResponse *write) {
    Flotilla__V1__LeaseResponse *out =
        KV_NEW(arena, Flotilla__V1__LeaseResponse, flotilla__v1__lease_response);
    out->result = (Flotilla__V1__LeaseResponse__Result)reply->result;
    out->lease = lease_to_proto(arena, &reply->lease);
    out->write = write;
    out->more = reply->more;
    out->resume_id = reply->resume_id;
    out->others_left_out = reply->others_left_out;
    out->state = (Flotilla__V1__HoldState)reply->state;
    out->steps_skipped = reply->steps_skipped;
    out->refused_key = rpc_bytes_from_slice(reply->refused_key);
    out->keys = ARENA_NEW_ARRAY(arena, ProtobufCBinaryData, reply->count);
    out->list = ARENA_NEW_ARRAY(arena, Flotilla__V1__Lease *, reply->count);
    for (uint32_t i = 0; i < reply->count; i++) {
        if (reply->keys) out->keys[out->n_keys++] = rpc_bytes_from_slice(reply->keys[i]);
        if (reply->list) out->list[out->n_list++] = lease_to_proto(arena, &reply->list[i]);
    }
    return out;
}

static void reply_to_proto(struct arena *arena, const struct lease_reply *reply,
                           Flotilla__V1__PipeReply *ret_reply) {
    const bool met_standby = reply->code == ROUTER_INVALID && reply->met_standby;
    const struct router_reply plain = {.code = reply->code,
                                       .reason = met_standby ? REASON_STANDBY : REASON_NONE,
                                       .text = reply->text,
                                       .retry_after_us = reply->retry_after_us,
                                       .outcome = reply->outcome,
                                       .once = &reply->once};
    *ret_reply = (Flotilla__V1__PipeReply)FLOTILLA__V1__PIPE_REPLY__INIT;
    if (reply->code != ROUTER_OK || reply->outcome)
        kv_reply_to_proto(arena, WRITE_CASE, &plain, ret_reply);
    if (ret_reply->code != RPC_OK) return;
    ret_reply->hold = response_of(arena, reply, ret_reply->write);
    ret_reply->response_case = FLOTILLA__V1__PIPE_REPLY__RESPONSE_HOLD;
}

static void on_done(void *ctx, const struct lease_reply *reply) {
    struct arena arena = {0};
    Flotilla__V1__PipeReply message;
    reply_to_proto(&arena, reply, &message);
    if (reply->result != LEASE_DONE) rpc_call_mark_refused(ctx);
    if (message.code == RPC_OK)
        rpc_call_reply_message(ctx, &message.hold->base);
    else
        kv_call_fail(ctx, &message);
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

struct lease_env kv_lease_env(const struct kv_backend *backend) {
    return (struct lease_env){backend->router,
                              backend->loop,
                              env_now_us,
                              env_random,
                              .has_users = rpc_loop_tls(backend->loop) != NULL,
                              .recent_holds = backend->recent_holds};
}

/* The user's keys are checked here, before the command may name reserved ones. */
static enum router_code read_command(const struct kv_caller *caller, enum lease_op op,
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
    if (op == LEASE_WRITE) /* it is audited with its lease */
        return kv_access_check_permissions(caller, command, error);
    return kv_access_check_write(caller, command, error);
}

/* The nodes check these permissions again, when the hold ends. */
static enum router_code read_steps(const struct kv_caller *caller,
                                   Flotilla__V1__Operation *const *from, size_t count,
                                   struct arena *arena, struct buf *error,
                                   struct lease_steps *ret_steps) {
    if (count == 0) return ROUTER_OK;
    if (count > LEASE_HOLD_STEPS_MAX) {
        buf_printf(error, "the hold has %zu steps; the limit is %u", count, LEASE_HOLD_STEPS_MAX);
        return ROUTER_INVALID;
    }
    struct txn_command steps = {.op_count = (uint32_t)count};
    steps.ops = kv_ops_from_proto(arena, from, count, error);
    if (!steps.ops) return ROUTER_INVALID;
    *ret_steps = (struct lease_steps){steps.op_count, steps.ops};
    return kv_access_check_write(caller, &steps, error);
}

static bool read_amounts(struct arena *arena, Flotilla__V1__Amount *const *from, size_t count,
                         struct lease_amounts *ret_amounts, struct buf *error) {
    struct lease_amount *items = ARENA_NEW_ARRAY(arena, struct lease_amount, count);
    for (size_t i = 0; i < count; i++) {
        items[i].key = rpc_slice_from_bytes(from[i]->key);
        if (!kv_amount_from_proto(from[i]->delta, from[i]->wide_delta, &items[i].delta, error))
            return false;
    }
    *ret_amounts = (struct lease_amounts){(uint32_t)count, items};
    return true;
}

/* Its amounts and steps. */
static enum router_code read_hold(const struct kv_caller *caller,
                                  const Flotilla__V1__LeaseRequest *from, struct arena *arena,
                                  struct buf *error, struct lease_request *request) {
    request->give_back_ignores_bounds = from->give_back_ignores_bounds;
    request->keeps_amount = from->keep_amount[0] != 0;
    if (!kv_amount_from_proto(0, from->keep_amount, &request->keep_amount, error) ||
        !read_amounts(arena, from->keep, from->n_keep, &request->keep, error) ||
        !read_amounts(arena, from->step_amounts, from->n_step_amounts, &request->step_amounts,
                      error))
        return ROUTER_INVALID;
    struct lease_steps on_confirm = {0};
    enum router_code code =
        read_steps(caller, from->on_confirm, from->n_on_confirm, arena, error, &on_confirm);
    request->step_count = on_confirm.count;
    request->steps = on_confirm.ops;
    if (code != ROUTER_OK) return code;
    code = read_steps(caller, from->on_release, from->n_on_release, arena, error,
                      &request->on_release);
    if (code != ROUTER_OK) return code;
    return read_steps(caller, from->on_lapse, from->n_on_lapse, arena, error, &request->on_lapse);
}

/* The answer tells whether other users have holds on the key, which is like reading it. */
static enum router_code check_listed_key(const struct kv_caller *caller, struct slice key,
                                         struct buf *error) {
    if (key.len == 0) return ROUTER_OK;
    if (key.len <= TXN_KEY_BYTES_MAX) return kv_access_check_read(caller, key, error);
    buf_printf(error, "the key has %zu bytes; the limit is %u", key.len, TXN_KEY_BYTES_MAX);
    return ROUTER_INVALID;
}

/* NULL: the method takes all that the message has. */
static const char *stray_field(enum lease_op op, const Flotilla__V1__LeaseRequest *message) {
    bool takes_ttl = op == LEASE_GRANT || op == LEASE_HOLD_RESERVE || op == LEASE_HOLD_EXTEND;
    if (message->write && !lease_op_takes_command(op)) return "write";
    if (op == LEASE_WRITE && message->write && kv_write_has_once(message->write))
        return "idempotency key";
    if (message->ttl_ms != 0 && !takes_ttl) return "ttl_ms";
    if (message->n_on_confirm > 0 && op != LEASE_HOLD_RESERVE) return "on_confirm";
    if (message->n_on_release > 0 && op != LEASE_HOLD_RESERVE) return "on_release";
    if (message->n_on_lapse > 0 && op != LEASE_HOLD_RESERVE) return "on_lapse";
    if (message->give_back_ignores_bounds && op != LEASE_HOLD_RESERVE)
        return "give_back_ignores_bounds";
    if (message->write && message->write->n_hold_ends > 0) return "hold_ends";
    if (message->keep_amount[0] != 0 && op != LEASE_HOLD_CONFIRM) return "keep_amount";
    if (message->key.len > 0 && op != LEASE_HOLD_LIST) return "key";
    if (message->n_keep > 0 && op != LEASE_HOLD_CONFIRM) return "keep";
    return message->n_step_amounts > 0 && op != LEASE_HOLD_CONFIRM ? "step_amounts" : NULL;
}

/* A unary call, or one of a Pipe. */
struct question {
    const struct kv_caller *caller;
    enum lease_op op;
    const Flotilla__V1__LeaseRequest *message;
    uint64_t timeout_us;
    lease_done_fn *done;
    void *ctx;
};

/* OK: the question will be answered. */
static enum router_code begin(const struct question *question, struct arena *arena,
                              struct buf *error) {
    const Flotilla__V1__LeaseRequest *message = question->message;
    const struct kv_caller caller = *question->caller;
    const struct kv_backend *backend = caller.backend;
    enum lease_op op = question->op;
    if (stray_field(op, message)) {
        buf_printf(error, "this method takes no %s", stray_field(op, message));
        return ROUTER_INVALID;
    }
    struct txn_command command = {0};
    enum router_code code = read_command(&caller, op, message->write, arena, error, &command);
    if (code != ROUTER_OK) return code;
    /* Its first attempt may have come in plaintext, and so under another request id. */
    if (op == LEASE_HOLD_RESERVE && caller.user.len > 0 && command.request_id.len > 0 &&
        rpc_tls_accepts_plaintext(rpc_loop_tls(backend->loop))) {
        buf_printf(error, "a user cannot reserve a hold while this server also accepts plaintext; "
                          "finish the move to TLS, or reserve as root");
        return ROUTER_INVALID;
    }
    uint64_t timeout_us = question->timeout_us;
    struct lease_request request = {
        .op = op,
        .deadline_us = timeout_us ? rpc_loop_now_us(backend->loop) + timeout_us : 0,
        .id = message->id,
        .ttl_ms = message->ttl_ms,
        .with_keys = message->with_keys,
        .key = rpc_slice_from_bytes(message->key),
        .command = &command,
        .once = message->write ? kv_once_from_proto(arena, message->write) : NULL};
    code = read_hold(&caller, message, arena, error, &request);
    if (code == ROUTER_OK) code = check_listed_key(&caller, request.key, error);
    if (code != ROUTER_OK) return code;
    if (op == LEASE_WRITE) return attach(&caller, request, arena, error);
    command.request_id = kv_request_ids_scope(&caller, command.request_id, arena);
    const struct lease_env env = kv_lease_env(backend);
    kv_access_submit_lease(&caller, &env, &request, question->done, question->ctx);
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
                                   &message) == STATUS_OK) {
        const struct kv_caller caller = kv_caller_of_call(method->service->backend, call);
        const struct question question = {
            &caller, method->op, (const void *)message, kv_call_timeout_us(call), on_done, call};
        code = begin(&question, &arena, &error);
    }
    if (code != ROUTER_OK)
        on_done(call, &(struct lease_reply){.code = code, .text = slice_from_buf(&error)});
    buf_done(&error);
    arena_done(&arena);
}

/* ---- in a Pipe ---- */

struct piped {
    kv_piped_fn *done;
    void *ctx;
};

static void on_piped_done(void *ctx, const struct lease_reply *reply) {
    struct piped *piped = ctx;
    struct arena arena = {0};
    Flotilla__V1__PipeReply message;
    reply_to_proto(&arena, reply, &message);
    piped->done(piped->ctx, &message);
    arena_done(&arena);
    memory_free(piped);
}

void kv_serve_piped_hold(const struct kv_caller *caller, const Flotilla__V1__PipeCall *call,
                         uint64_t timeout_us, kv_piped_fn *done, void *ctx) {
    bool reserves = call->request_case == FLOTILLA__V1__PIPE_CALL__REQUEST_RESERVE_HOLD;
    struct piped *piped = MEMORY_NEW(struct piped);
    *piped = (struct piped){done, ctx};
    const struct question question = {caller,
                                      reserves ? LEASE_HOLD_RESERVE : LEASE_HOLD_CONFIRM,
                                      reserves ? call->reserve_hold : call->confirm_hold,
                                      timeout_us,
                                      on_piped_done,
                                      piped};
    struct arena arena = {0};
    struct buf error = {0};
    enum router_code code = begin(&question, &arena, &error);
    if (code != ROUTER_OK)
        on_piped_done(piped, &(struct lease_reply){.code = code, .text = slice_from_buf(&error)});
    buf_done(&error);
    arena_done(&arena);
}

/* ---- the service ---- */

static enum rpc_call_kind kind_of(enum lease_op op) {
    if (op == LEASE_GRANT || op == LEASE_KEEP_ALIVE || op == LEASE_REVOKE) return RPC_KIND_LEASE;
    if (op == LEASE_TIME_TO_LIVE || op == LEASE_HOLD_GET) return RPC_KIND_READ;
    if (op == LEASE_LIST || op == LEASE_HOLD_LIST) return RPC_KIND_SCAN;
    return op == LEASE_WRITE ? RPC_KIND_WRITE : RPC_KIND_HOLD;
}

struct lease_service *lease_service_new(const struct kv_backend *backend, const bool *ready) {
    struct lease_service *service = MEMORY_NEW(struct lease_service);
    service->backend = backend;
    service->ready = ready;
    for (size_t i = 0; i < KIND_COUNT; i++) {
        struct method *method = &service->methods[i];
        *method = (struct method){service,
                                  (enum lease_op)i,
                                  {RPC_METHOD(kv_lease_method((enum lease_op)i), RPC_ROLE_USER),
                                   .unary = on_call, .kind = kind_of((enum lease_op)i)}};
        rpc_server_add(backend->server, &method->row, 1, method);
    }
    return service;
}

void lease_service_free(struct lease_service *service) {
    memory_free(service);
}
