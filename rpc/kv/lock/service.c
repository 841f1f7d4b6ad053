/* KeyValue.Lock, over leases/lock/queue.h. Clients see a unary call. It is served as a
 * stream, because only a stream learns that its client has gone. */
#include "base/codec.h"
#include "base/memory.h"
#include "base/prng.h"
#include "leases/lock/queue.h"
#include "rpc/activity/series.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/kv_service.h"
#include "rpc/kv/service_internal.h"

#define REQUEST_BYTES_MAX (2U << 20)
#define WATCH_BYTES 20480U /* the copies of its two reserved bounds, above all */
/* A client cancels at its deadline, which is earlier than the server's by the request's journey. */
#define DEADLINE_MARGIN_US 250000U

struct lock_service {
    const struct kv_backend *backend;
    const bool *ready;
    struct rpc_method method;
};

struct lock_call {
    const struct kv_backend *backend;
    struct rpc_stream *stream; /* open as long as this lives */
    struct lease_lock *lock;   /* NULL until the request has come */
    struct rpc_timer timer;
    bool keeps_place;
    uint64_t wait_end_us;
    bool is_stopping; /* the server has ended it, so the client will ask another */
    bool was_ended;   /* by an operator, so it leaves the line */
    struct buf key;
    struct rpc_activity activity;
};

/* ---- answers ---- */

static void fail(const struct lock_call *call, enum router_code code, struct slice text) {
    struct arena arena = {0};
    rpc_stream_close(call->stream, kv_code_from_router(code), "%s", kv_printable(&arena, text));
    arena_done(&arena);
}

static void on_done(void *ctx, const struct lease_reply *reply) {
    const struct lock_call *call = ctx;
    if (reply->code != ROUTER_OK) {
        fail(call, reply->code, reply->text);
        return;
    }
    struct arena arena = {0};
    Flotilla__V1__PipeReply written = FLOTILLA__V1__PIPE_REPLY__INIT;
    if (reply->outcome)
        kv_reply_to_proto(&arena, FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE,
                          &(struct router_reply){.outcome = reply->outcome}, &written);
    Flotilla__V1__LeaseResponse response = FLOTILLA__V1__LEASE_RESPONSE__INIT;
    response.result = (Flotilla__V1__LeaseResponse__Result)reply->result;
    response.lease = KV_NEW(&arena, Flotilla__V1__Lease, flotilla__v1__lease);
    response.lease->id = reply->lease.id;
    response.write = written.write;
    bool is_sent = rpc_stream_send_message(call->stream, &response.base) == STATUS_OK;
    rpc_stream_close(call->stream, is_sent ? RPC_OK : RPC_UNAVAILABLE, "%s",
                     is_sent ? "" : "the answer could not be sent; repeat the call");
    arena_done(&arena);
}

/* ---- operators ---- */

static void look(const struct rpc_activity *activity, struct rpc_activity_view *view) {
    const struct lock_call *call = CONTAINER_OF(activity, struct lock_call, activity);
    view->state = RPC_ACTIVITY_WAITING;
    rpc_activity_view_add(view, (struct rpc_activity_key){slice_from_buf(&call->key)});
}

static void end_for_operator(struct rpc_activity *activity) {
    struct lock_call *call = CONTAINER_OF(activity, struct lock_call, activity);
    call->was_ended = true;
    rpc_activity_end_stream(activity, call->stream);
}

static const struct rpc_activity_type activity_type = {RPC_ACTIVITY_LOCK, .roams = true,
                                                       .look = look, .end = end_for_operator};

/* A client waits in rounds, so all calls of a waiter have one id, and an end holds for the next. */
static void enter(struct lock_call *call, const struct lease_lock_request *request) {
    struct rpc_loop *loop = call->backend->loop;
    const uint64_t id = checksum64_seeded(
        request->key, checksum64_seeded(request->waiter, (uint64_t)request->lease));
    buf_assign(&call->key, request->key);
    rpc_activity_enter(&call->activity, &activity_type, id, loop, call->stream);
    if (rpc_series_was_ended(loop, id, LEASE_LOCK_ROUND_MS * UINT64_C(1000)))
        end_for_operator(&call->activity);
}

/* ---- the request ---- */

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct lock_call *call = ctx;
    rpc_timer_start(call->backend->loop, &call->timer, at_us);
}

static void on_timer(struct rpc_timer *timer) {
    lease_lock_turn(CONTAINER_OF(timer, struct lock_call, timer)->lock);
}

static uint64_t env_now_us(void *loop) {
    return rpc_loop_now_us(loop);
}

static uint64_t env_random(void *loop) {
    return prng_seed_from_system();
}

static enum router_code authorize(const struct kv_caller *caller,
                                  const struct lease_lock_request *request, struct buf *error) {
    struct txn_guard absent = {.kind = TXN_GUARD_ABSENT, .key = request->key};
    struct txn_op put = {
        .kind = TXN_OP_PUT, .tracked = true, .key = request->key, .lease = request->lease};
    const struct txn_command command = {
        .guard_count = 1, .guards = &absent, .op_count = 1, .ops = &put};
    return kv_access_check_write(caller, &command, error);
}

static enum router_code begin(struct lock_call *call, const Flotilla__V1__LockRequest *message,
                              struct buf *error) {
    static const struct lease_lock_events events = {.done = on_done, .wake_at = on_wake_at};
    const struct kv_caller caller = kv_caller_of_stream(call->backend, call->stream);
    const struct lease_lock_request request = {.user = caller.user,
                                               .lease = message->lease,
                                               .key = rpc_slice_from_bytes(message->key),
                                               .value = rpc_slice_from_bytes(message->value),
                                               .waiter = rpc_slice_from_bytes(message->waiter),
                                               .wait_ms = message->wait_ms,
                                               .timeout_us = rpc_stream_timeout_us(call->stream),
                                               .keeps_place = message->keep_place};
    enum router_code code = authorize(&caller, &request, error);
    if (code != ROUTER_OK) return code;
    struct account *account = rpc_stream_account(call->stream);
    size_t bytes = WATCH_BYTES + request.key.len + request.value.len;
    if (!account_admits(account, ACCOUNT_STATE, bytes)) {
        buf_printf(error, "busy: this router has no memory for another waiter; retry after a "
                          "pause, or use another router");
        return ROUTER_BUSY;
    }
    account_charge(account, ACCOUNT_STATE, bytes); /* until the stream ends */
    const struct lease_env env = {call->backend->router, call->backend->loop, env_now_us,
                                  env_random};
    call->keeps_place = request.keeps_place;
    call->wait_end_us = rpc_loop_now_us(call->backend->loop) + request.wait_ms * UINT64_C(1000);
    call->lock = lease_lock_new(&env, &request, &events, call);
    enter(call, &request);
    if (!call->was_ended) lease_lock_turn(call->lock);
    return ROUTER_OK;
}

/* ---- the stream ---- */

static void on_message(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct lock_call *call = ctx;
    struct arena arena = {0};
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    enum router_code code = ROUTER_INVALID;
    if (call->lock)
        buf_printf(&error, "this method takes only one message");
    else if (rpc_message_unpack_request(&arena, &flotilla__v1__lock_request__descriptor, bytes,
                                        &error, &message) == STATUS_OK)
        code = begin(call, (const void *)message, &error);
    if (code != ROUTER_OK) fail(call, code, slice_from_buf(&error));
    buf_done(&error);
    arena_done(&arena);
}

static void on_half_close(void *ctx, struct rpc_stream *stream) {
    const struct lock_call *call = ctx;
    if (!call->lock) fail(call, ROUTER_INVALID, SLICE_LITERAL("no request was sent"));
}

static void on_stopping(void *ctx, struct rpc_stream *stream) {
    struct lock_call *call = ctx;
    call->is_stopping = true;
    rpc_stream_end_for_stop(NULL, stream);
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct lock_call *call = ctx;
    /* A client also cancels an overdue call when another server has answered in its place. */
    bool is_late = rpc_stream_timeout_us(stream) < DEADLINE_MARGIN_US ||
                   rpc_loop_now_us(call->backend->loop) >= call->wait_end_us;
    rpc_activity_leave(&call->activity);
    lease_lock_free(call->lock,
                    call->was_ended || (!call->is_stopping && !(call->keeps_place && is_late)));
    buf_done(&call->key);
    rpc_timer_stop(call->backend->loop, &call->timer);
    memory_free(call);
}

static void on_open(void *ctx, struct rpc_stream *stream) {
    static const struct rpc_stream_events events = {.on_message = on_message,
                                                    .on_half_close = on_half_close,
                                                    .on_stopping = on_stopping,
                                                    .on_close = on_close};
    const struct lock_service *service = ctx;
    if (!*service->ready) {
        rpc_stream_refuse_status(stream, &kv_not_ready);
        return;
    }
    struct lock_call *call = MEMORY_NEW(struct lock_call);
    *call = (struct lock_call){service->backend, stream, .timer.fire = on_timer};
    rpc_stream_accept(stream, &events, call);
}

struct lock_service *lock_service_new(const struct kv_backend *backend, const bool *ready) {
    struct lock_service *service = MEMORY_NEW(struct lock_service);
    /* Calls that wait must not take the places of those that end their wait. */
    *service = (struct lock_service){
        backend,
        ready,
        {RPC_METHOD(KV_METHOD("Lock"), RPC_ROLE_USER), .open = on_open,
         .stream = {.message_bytes_max = REQUEST_BYTES_MAX, .place = ACCOUNT_WATCH}}};
    rpc_server_add(backend->server, &service->method, 1, service);
    return service;
}

void lock_service_free(struct lock_service *service) {
    memory_free(service);
}
