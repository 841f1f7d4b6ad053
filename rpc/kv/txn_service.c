/* A stream is one transaction of router/interactive/interactive.h, and each of its messages
 * one step.
 *
 *   NEW ──begin──▶ IDLE ◀──▶ BUSY        the router has a read or the commit; the stream is held
 *                    └─────────┴──▶ OVER  the outcome is sent; the stream ends when that has left
 *
 * A timer ends every state but BUSY, which the router's deadline ends.
 *
 * The session renews the locks for update while its client's connection shows life. A silent client
 * loses them, but may only be late: its transaction stays open, and the locks are claimed again
 * when it is heard. The commit's guards decide whether that was in time.
 *
 * An operator, or the bound on idle locks, may end any state but BUSY with the commit. */
#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "leases/write.h"
#include "router/interactive/interactive.h"
#include "rpc/activity/table.h"
#include "rpc/grpc/server/silence.h"
#include "rpc/grpc/server/timing.h"
#include "rpc/kv/call_series.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/service_internal.h"
#include "rpc/limits.h"

/* For a client to begin, and to read its outcome. */
#define PATIENCE_US 30000000u
/* The connection was pinged, and the answer is overdue. */
#define SILENCE_US ((RPC_KEEPALIVE_TIME_MS + RPC_KEEPALIVE_TIMEOUT_MS) * UINT64_C(1000))
#define QUEUE_BYTES_MAX (8u << 20)
#define STEP(name) FLOTILLA__V1__TRANSACT_REQUEST__STEP_##name
#define SAME(name) ((int)FLOTILLA__V1__OUTCOME__STATE__##name == (int)ROUTER_TXN_##name)

_Static_assert(SAME(OPEN) && SAME(COMMITTED) && SAME(UNKNOWN) && SAME(CONFLICT) &&
                   SAME(UNAVAILABLE) && SAME(ABORTED) && SAME(REFUSED) && SAME(DEADLINE) &&
                   SAME(TOO_LARGE) && SAME(INVALID) && SAME(DENIED),
               "outcomes have the same numbers inside and outside");
_Static_assert(SILENCE_US + RANGE_CLAIM_RENEW_US < 5000000, "the manual promises five seconds");

struct txn_service {
    const struct rpc_server *server;
    struct kv_backend backend;
    struct rpc_method methods[2];
    struct arena request_arena, reply_arena;
    bool ready;
    uint32_t count; /* of sessions */
};

struct session {
    struct txn_service *service;
    struct rpc_stream *stream; /* open as long as this lives */
    struct kv_caller caller;
    struct router_port port; /* of the caller */
    enum { NEW, IDLE, BUSY, OVER } state;
    struct router_txn *txn; /* IDLE, BUSY */
    struct rpc_timer timer;
    struct rpc_timer renewal; /* runs from its first lock on, or with heartbeats from its begin */
    bool locks;
    bool awaits_lock;             /* BUSY with a read for update */
    bool commits;                 /* BUSY with the commit */
    bool released;                /* its locks, because the client is silent */
    uint64_t heard_us;            /* the client's last message */
    uint64_t answered_us;         /* its last step */
    struct rpc_activity activity; /* IDLE, BUSY */
    struct rpc_silence silence;
    struct rpc_timing timing; /* of the step that awaits its answer; else UNTIMED */
    kv_request_case read_case;
    size_t bytes; /* charged to ACCOUNT_STATE */
};

/* ---- answers ---- */

static void recharge(struct session *session) {
    account_recharge(rpc_stream_account(session->stream), ACCOUNT_STATE, &session->bytes,
                     session->txn ? router_txn_view(session->txn).memory_bytes : 0);
}

static Flotilla__V1__Outcome *write_outcome(struct arena *arena,
                                            const struct router_txn_outcome *outcome) {
    Flotilla__V1__Outcome *message = KV_NEW(arena, Flotilla__V1__Outcome, flotilla__v1__outcome);
    message->state = (Flotilla__V1__Outcome__State)outcome->state;
    message->version = outcome->commit_ts;
    message->replayed = outcome->replayed;
    message->refusal = (Flotilla__V1__Refusal)outcome->refusal;
    message->key = rpc_bytes_from_slice(outcome->key);
    message->text = kv_printable(arena, outcome->text);
    message->result = rpc_bytes_from_slice(outcome->result);
    message->steps_differed = outcome->steps_differed;
    message->lease_ended = outcome->lease_ended;
    message->standby = outcome->met_standby;
    message->ended = (Flotilla__V1__Reason)outcome->ended;
    return message;
}

static void wait_for_client(struct session *session) {
    struct rpc_loop *loop = session->service->backend.loop;
    rpc_timer_start(loop, &session->timer,
                    session->txn ? router_txn_view(session->txn).deadline_us
                                 : rpc_loop_now_us(loop) + PATIENCE_US);
}

static enum rpc_outcome outcome_of_state(enum router_txn_state state) {
    if (state == ROUTER_TXN_OPEN || state == ROUTER_TXN_COMMITTED) return RPC_OUTCOME_OK;
    if (state == ROUTER_TXN_DEADLINE) return RPC_OUTCOME_TIMEOUT;
    if (state == ROUTER_TXN_UNKNOWN || state == ROUTER_TXN_UNAVAILABLE) return RPC_OUTCOME_FAILED;
    return RPC_OUTCOME_REFUSED;
}

static void end_timing(struct session *session, enum rpc_outcome outcome) {
    rpc_timing_end(&session->timing, outcome, rpc_stream_account(session->stream),
                   rpc_loop_now_us(session->service->backend.loop));
}

/* `outcome` NULL: the transaction's own. `read` NULL: the step was none. */
static void answer(struct session *session, const struct router_txn_outcome *outcome,
                   const struct router_reply *read) {
    struct arena *arena = &session->service->reply_arena;
    struct router_txn_view view = {0};
    Flotilla__V1__TransactResponse response = FLOTILLA__V1__TRANSACT_RESPONSE__INIT;
    Flotilla__V1__PipeReply reply;
    if (session->txn) view = router_txn_view(session->txn);
    if (!outcome) outcome = &view.outcome;
    arena_reset(arena);
    response.outcome = write_outcome(arena, outcome);
    response.request_id = rpc_bytes_from_slice(view.request_id);
    response.anchor = rpc_bytes_from_slice(view.anchor);
    response.savepoint = view.savepoint;
    response.sends_heartbeats = rpc_stream_peer(session->stream)->heartbeats != RPC_HEARTBEATS_NONE;
    if (read) {
        kv_reply_to_proto(arena, session->read_case, read, &reply);
        response.read = &reply;
    }
    if (read && outcome->state == ROUTER_TXN_OPEN)
        end_timing(session, rpc_outcome_from_code((enum rpc_code)reply.code));
    else
        end_timing(session, outcome_of_state(outcome->state));
    bool sent = rpc_stream_send_message(session->stream, &response.base) == STATUS_OK;
    if (!sent) /* or the stream is over already */
        rpc_stream_close(session->stream, RPC_CANCELLED, "the client does not read its answers");
    session->awaits_lock = false;
    session->state = sent && outcome->state == ROUTER_TXN_OPEN ? IDLE : OVER;
    session->answered_us = rpc_loop_now_us(session->service->backend.loop);
    if (session->state == OVER) {
        rpc_activity_leave(&session->activity);
        router_txn_free(session->txn);
        session->txn = NULL;
    }
    recharge(session);
    wait_for_client(session);
    rpc_stream_hold(session->stream, false);
}

static void end(struct session *session, enum router_txn_state state, struct slice text) {
    /* So no commit was sent. */
    ASSERT(session->state == NEW || session->state == IDLE || session->awaits_lock);
    const struct router_txn_outcome outcome = {.state = state, .text = text};
    answer(session, &outcome, NULL);
}

static void on_read(void *ctx, const struct router_reply *reply) {
    answer(ctx, NULL, reply);
}

static void on_committed(void *ctx, const struct router_txn_outcome *outcome) {
    answer(ctx, outcome, NULL);
}

/* ---- operators ---- */

static void look(const struct rpc_activity *activity, struct rpc_activity_view *view) {
    const struct session *session = CONTAINER_OF(activity, struct session, activity);
    const struct router_txn_view txn = router_txn_view(session->txn);
    if (session->commits)
        view->state = RPC_ACTIVITY_COMMITTING;
    else if (session->state == BUSY)
        view->state = session->awaits_lock ? RPC_ACTIVITY_WAITING : RPC_ACTIVITY_ACTIVE;
    view->idle_since_us = session->answered_us;
    for (uint32_t i = 0; i < min_u64(txn.lock_count, RPC_ACTIVITY_KEYS_MAX); i++)
        view->keys[i].start = txn.lock_keys[i];
    view->key_count = txn.lock_count;
}

static void end_for(struct session *session, enum reason reason) {
    ASSERT(session->txn && !session->commits);
    const struct router_txn_outcome outcome = {
        .state = ROUTER_TXN_INVALID,
        .text = slice_from_text(rpc_activity_end_text(RPC_ACTIVITY_TRANSACTION, reason)),
        .ended = reason};
    answer(session, &outcome, NULL);
}

static void end_for_operator(struct rpc_activity *activity) {
    end_for(CONTAINER_OF(activity, struct session, activity), REASON_ENDED);
}

static const struct rpc_activity_type activity_type = {RPC_ACTIVITY_TRANSACTION, .look = look,
                                                       .end = end_for_operator};

static bool is_idle_for_too_long(const struct session *session) {
    struct rpc_loop *loop = session->service->backend.loop;
    const uint64_t timeout_us = rpc_activity_idle_timeout_us(loop);
    return timeout_us > 0 && session->state == IDLE &&
           router_txn_view(session->txn).lock_count > 0 &&
           rpc_loop_now_us(loop) >= session->answered_us + timeout_us;
}

/* ---- steps ---- */

static void wait_for_router(struct session *session) {
    session->state = BUSY;
    rpc_timer_stop(session->service->backend.loop, &session->timer);
    rpc_stream_hold(session->stream, true);
}

static void renew_later(struct session *session) {
    struct rpc_loop *loop = session->service->backend.loop;
    rpc_timer_start(loop, &session->renewal, rpc_loop_now_us(loop) + RANGE_CLAIM_RENEW_US);
}

static void begin(struct session *session, const Flotilla__V1__Begin *message) {
    char fresh[33];
    struct router_txn_options options = {.request_id = rpc_slice_from_bytes(message->request_id),
                                         .timeout_us = message->timeout_us,
                                         .call_timeout_us = message->step_timeout_us,
                                         .snapshot_isolation = message->snapshot_isolation,
                                         .priority = (enum txn_priority)message->priority,
                                         .read_only = message->read_only,
                                         .at = message->at};
    options.idempotency_key = rpc_slice_from_bytes(message->idempotency_key);
    options.fingerprint = rpc_slice_from_bytes(message->fingerprint);
    options.same_steps = message->same_steps;
    if (options.request_id.len == 0) {
        snprintf(fresh, sizeof(fresh), "%016" PRIx64 "%016" PRIx64, prng_seed_from_system(),
                 prng_seed_from_system());
        options.request_id = slice_from_text(fresh);
        options.fresh_id = true;
    }
    options.age = session->heard_us;
    session->txn = router_txn_new(&session->port, &options);
    rpc_activity_enter(&session->activity, &activity_type,
                       kv_activity_id_of_attempt(&session->caller, options.request_id, options.age),
                       session->service->backend.loop, session->stream);
    if (rpc_stream_peer(session->stream)->heartbeats == RPC_HEARTBEATS_ALWAYS) renew_later(session);
    answer(session, NULL, NULL);
}

/* A read or write as it would come through a pipe. */
static Flotilla__V1__PipeCall call_of(const Flotilla__V1__TransactRequest *step) {
    Flotilla__V1__PipeCall call = FLOTILLA__V1__PIPE_CALL__INIT;
    call.get = step->get; /* whichever it is */
    if (step->step_case == STEP(GET)) call.request_case = FLOTILLA__V1__PIPE_CALL__REQUEST_GET;
    if (step->step_case == STEP(SCAN)) call.request_case = FLOTILLA__V1__PIPE_CALL__REQUEST_SCAN;
    if (step->step_case == STEP(WRITE)) call.request_case = FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE;
    if (step->step_case == STEP(BATCH_GET))
        call.request_case = FLOTILLA__V1__PIPE_CALL__REQUEST_BATCH_GET;
    return call;
}

static bool is_silent(struct session *session) {
    const struct txn_service *service = session->service;
    return rpc_loop_now_us(service->backend.loop) >= session->heard_us + SILENCE_US &&
           rpc_silence_us(&session->silence, service->server, session->stream) >= SILENCE_US;
}

/* Their time to live would keep the waiters for three more seconds. */
static void release_locks(struct session *session) {
    struct router_request request = router_txn_renewal(session->txn);
    if (session->released || request.key_count == 0) return;
    struct range_claim claim = *request.claim;
    claim.action = RANGE_CLAIM_RELEASE;
    request.claim = &claim;
    session->released = true;
    router_txn_notify(&session->port, request);
}

/* A step may take all of the transaction's time, so no time-out reveals a frozen server. */
static void send_heartbeat(struct session *session) {
    Flotilla__V1__TransactResponse message = FLOTILLA__V1__TRANSACT_RESPONSE__INIT;
    message.heartbeat = true;
    if (session->state != BUSY ||
        rpc_stream_peer(session->stream)->heartbeats == RPC_HEARTBEATS_NONE ||
        rpc_stream_queued_bytes(session->stream) > 0)
        return;
    enum status status = rpc_stream_send_message(session->stream, &message.base);
    ASSERT(status == STATUS_OK || status == STATUS_UNAVAILABLE); /* it may be closing */
}

/* A commit needs no client, so it keeps its locks. A silent waiter must leave the queue: each of a
 * frozen process's many waiters would otherwise hold the key in turn. */
static void on_renewal(struct rpc_timer *timer) {
    struct session *session = CONTAINER_OF(timer, struct session, renewal);
    if (!session->txn) return;
    renew_later(session);
    if (!session->locks) {
        send_heartbeat(session);
    } else if (is_idle_for_too_long(session)) {
        rpc_activity_log_end(&session->activity, REASON_IDLE);
        end_for(session, REASON_IDLE);
    } else if (session->commits || !is_silent(session)) {
        session->released = false;
        send_heartbeat(session);
        router_txn_notify(&session->port, router_txn_renewal(session->txn));
    } else if (session->awaits_lock) {
        end(session, ROUTER_TXN_UNAVAILABLE,
            SLICE_LITERAL("the client answered no ping while it waited for a lock; run the "
                          "transaction again"));
    } else {
        release_locks(session);
    }
}

static void take_writes(struct session *session, const struct txn_command *command, int64_t lease,
                        struct buf *error) {
    bool attached = false;
    for (uint32_t i = 0; i < command->op_count; i++) {
        const struct txn_op *op = &command->ops[i];
        bool attaches = lease != 0 && txn_op_traits(op->kind)->operand == TXN_OPERAND_VALUE;
        if (attaches)
            router_txn_write_with_lease(session->txn, op, lease);
        else
            router_txn_write(session->txn, op);
        attached |= attaches;
    }
    if (lease != 0 && !attached)
        buf_printf(error, "a write with a lease needs a put or an insert");
    else
        answer(session, NULL, NULL);
}

static void read_or_write(struct session *session, const Flotilla__V1__TransactRequest *step,
                          struct buf *error) {
    Flotilla__V1__PipeCall call = call_of(step);
    struct router_request request;
    if (kv_request_from_proto(&session->service->request_arena, &call, &request, error) !=
        STATUS_OK)
        return;
    const struct txn_command *command = request.command;
    if (request.op == ROUTER_SCAN && step->scan->page_token.len > 0)
        request.read_mode = RANGE_READ_LINEARIZABLE; /* the token names the snapshot */
    if (request.read_mode != RANGE_READ_LINEARIZABLE || request.follower || request.per_range ||
        request.claim) {
        buf_printf(error,
                   "a transaction reads its snapshot: leave out mode, at, per_range and claim");
    } else if (request.op != ROUTER_WRITE) {
        session->read_case = call.request_case;
        wait_for_router(session);
        if (step->for_update && request.op == ROUTER_GET) {
            if (!session->locks) renew_later(session);
            session->locks = true;
            session->awaits_lock = true;
            router_txn_lock(session->txn, &request, on_read, session);
        } else {
            router_txn_read(session->txn, &request, step->for_update, on_read, session);
        }
        recharge(session);
    } else if (command->guard_count > 0 || command->request_id.len > 0 || request.once ||
               step->for_update) {
        buf_printf(error,
                   "a write in a transaction takes only operations: read instead of using guards");
    } else {
        for (uint32_t i = 0; request.hold_ends && i < request.hold_ends->count; i++)
            router_txn_end_hold(session->txn, &request.hold_ends->items[i]);
        take_writes(session, command, step->lease, error);
    }
}

static enum rpc_call_kind kind_of(const Flotilla__V1__TransactRequest *step) {
    if (step->step_case == STEP(GET) || step->step_case == STEP(BATCH_GET))
        return step->for_update ? RPC_KIND_LOCKING_READ : RPC_KIND_READ;
    if (step->step_case == STEP(SCAN)) return RPC_KIND_SCAN;
    return step->step_case == STEP(COMMIT) ? RPC_KIND_COMMIT : RPC_KIND_STEP;
}

/* It is answered, now or later, unless `error` is written to. */
static void take_step(struct session *session, const Flotilla__V1__TransactRequest *step,
                      size_t step_bytes, struct buf *error) {
    session->timing.kind = kind_of(step);
    if ((session->state == NEW) != (step->step_case == STEP(BEGIN))) {
        buf_printf(error, "begin must be the first step of a transaction, and only the first");
    } else if (step->lease != 0 && step->step_case != STEP(WRITE)) {
        buf_printf(error, "only a write takes a lease");
    } else if (step->step_case == STEP(BEGIN)) {
        begin(session, step->begin);
    } else if (step->step_case == STEP(COMMIT)) {
        if (step->commit->result.len > 0)
            router_txn_set_result(session->txn, rpc_slice_from_bytes(step->commit->result));
        wait_for_router(session);
        session->commits = true;
        router_txn_commit(session->txn, on_committed, session);
    } else if (step->step_case == STEP(ROLL_BACK_TO)) {
        router_txn_roll_back_to(session->txn, step->roll_back_to);
        answer(session, NULL, NULL);
    } else if (!account_admits(rpc_stream_account(session->stream), ACCOUNT_STATE,
                               session->bytes + step_bytes)) {
        end(session, ROUTER_TXN_UNAVAILABLE,
            SLICE_LITERAL("this router's open transactions hold too much memory; run the "
                          "transaction again under the same request id, after a pause or through "
                          "another router"));
    } else {
        read_or_write(session, step, error);
    }
}

/* ---- the stream ---- */

static void on_message(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct session *session = ctx;
    struct arena *arena = &session->service->request_arena;
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    ASSERT(session->state != BUSY);
    if (session->state == OVER) return;
    session->heard_us = rpc_loop_now_us(session->service->backend.loop);
    session->timing = (struct rpc_timing){RPC_KIND_STEP, "Transact", session->heard_us};
    arena_reset(arena);
    if (rpc_message_unpack_request(arena, &flotilla__v1__transact_request__descriptor, bytes,
                                   &error, &message) == STATUS_OK)
        take_step(session, (const Flotilla__V1__TransactRequest *)(void *)message, bytes.len,
                  &error);
    if (error.len > 0) end(session, ROUTER_TXN_INVALID, slice_from_buf(&error));
    buf_done(&error);
}

static void on_half_close(void *ctx, struct rpc_stream *stream) {
    struct session *session = ctx;
    if (session->state != OVER) end(session, ROUTER_TXN_ABORTED, SLICE_LITERAL("rolled back"));
}

static void on_drained(void *ctx, struct rpc_stream *stream) {
    struct session *session = ctx;
    if (session->state == OVER && rpc_stream_queued_bytes(stream) == 0)
        rpc_stream_close(stream, RPC_OK, "%s", "");
}

static void on_timer(struct rpc_timer *timer) {
    struct session *session = CONTAINER_OF(timer, struct session, timer);
    if (session->state == OVER)
        rpc_stream_close(session->stream, RPC_CANCELLED, "the client does not read its answers");
    else if (session->state == NEW)
        end(session, ROUTER_TXN_DEADLINE,
            SLICE_LITERAL("no begin came within 30 seconds; open a stream when it is needed"));
    else
        end(session, ROUTER_TXN_DEADLINE,
            SLICE_LITERAL(
                "the transaction's deadline passed; begin can set one of up to 5 minutes"));
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct session *session = ctx;
    end_timing(session, RPC_OUTCOME_FAILED);
    rpc_timer_stop(session->service->backend.loop, &session->timer);
    rpc_timer_stop(session->service->backend.loop, &session->renewal);
    rpc_activity_leave(&session->activity);
    router_txn_free(session->txn);
    session->service->count--;
    account_release(rpc_stream_account(stream), ACCOUNT_STATE, session->bytes);
    memory_free(session);
}

static void submit_attached(void *caller, const struct router_request *request,
                            router_done_fn *done, void *ctx) {
    struct arena arena = {0};
    const struct router_request attached = lease_attach_request(request, &arena);
    kv_access_submit(caller, &attached, done, ctx);
    arena_done(&arena);
}

static void on_open(void *ctx, struct rpc_stream *stream) {
    static const struct rpc_stream_events events = {.on_message = on_message,
                                                    .on_half_close = on_half_close,
                                                    .on_drained = on_drained,
                                                    .on_close = on_close};
    struct txn_service *service = ctx;
    if (!service->ready) {
        rpc_stream_refuse(stream, RPC_UNAVAILABLE, "%s", KV_NOT_READY);
        return;
    }
    struct session *session = MEMORY_NEW(struct session);
    *session = (struct session){
        .service = service, .stream = stream, .timer.fire = on_timer, .renewal.fire = on_renewal};
    session->caller = kv_caller_of_stream(&service->backend, stream);
    session->port = kv_access_port(&session->caller);
    session->port.submit = submit_attached;
    service->count++;
    wait_for_client(session);
    rpc_stream_accept(stream, &events, session);
}

/* ---- Status ---- */

static void on_settled(void *ctx, const struct router_txn_outcome *outcome) {
    struct kv_caller *caller = ctx;
    struct arena arena = {0};
    rpc_call_reply_message(caller->call, &write_outcome(&arena, outcome)->base);
    arena_done(&arena);
    access_policy_unref(caller->policy);
    memory_free(caller);
}

static void on_status(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct txn_service *service = ctx;
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    arena_reset(&service->request_arena);
    if (!service->ready) {
        rpc_call_fail(call, RPC_UNAVAILABLE, "%s", KV_NOT_READY);
    } else if (rpc_message_unpack_request(&service->request_arena,
                                          &flotilla__v1__outcome_request__descriptor, bytes, &error,
                                          &message) != STATUS_OK) {
        rpc_call_fail(call, RPC_INVALID_ARGUMENT, "%.*s", (int)error.len, (const char *)error.data);
    } else {
        const Flotilla__V1__OutcomeRequest *request = (const void *)message;
        struct kv_caller *caller = MEMORY_NEW(struct kv_caller);
        *caller = kv_caller_of_call(&service->backend, call);
        access_policy_ref(caller->policy);
        const struct router_port port = kv_access_port(caller);
        uint64_t timeout_us = kv_call_timeout_us(call);
        uint64_t deadline_us = timeout_us > 0 ? port.now_us(port.ctx) + timeout_us : 0;
        router_txn_status(&port, rpc_slice_from_bytes(request->request_id),
                          rpc_slice_from_bytes(request->anchor), deadline_us, on_settled, caller);
    }
    buf_done(&error);
}

/* ---- the service ---- */

struct txn_service *txn_service_new(struct rpc_loop *loop, struct rpc_server *server,
                                    struct router *router) {
    struct txn_service *service = MEMORY_NEW(struct txn_service);
    *service = (struct txn_service){
        .backend = {loop, server, router},
        .ready = true,
        .methods = {{RPC_METHOD(KV_METHOD("Transact"), RPC_ROLE_USER), .open = on_open,
                     .stream = {.place = ACCOUNT_TRANSACTION,
                                .hold_back = true,
                                .queue_bytes_max = QUEUE_BYTES_MAX}},
                    {RPC_METHOD(KV_METHOD("Status"), RPC_ROLE_USER), .unary = on_status,
                     .kind = RPC_KIND_READ}}};
    service->server = server;
    rpc_server_add(server, service->methods, 2, service);
    return service;
}

void txn_service_set_ready(struct txn_service *service, bool ready) {
    service->ready = ready;
}

void txn_service_free(struct txn_service *service) {
    ASSERT_CMP(service->count, ==, 0); /* the server was freed first */
    arena_done(&service->request_arena);
    arena_done(&service->reply_arena);
    memory_free(service);
}
