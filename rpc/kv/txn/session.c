#include "rpc/kv/txn/session.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/control/features.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "leases/write.h"
#include "rpc/kv/call_series.h"
#include "rpc/limits.h"

/* The connection was pinged, and the answer is overdue. */
#define SILENCE_US ((RPC_KEEPALIVE_TIME_MS + RPC_KEEPALIVE_TIMEOUT_MS) * UINT64_C(1000))
#define STEP(name) FLOTILLA__V1__TRANSACT_REQUEST__STEP_##name
#define SAME(name) ((int)FLOTILLA__V1__OUTCOME__STATE__##name == (int)ROUTER_TXN_##name)

_Static_assert(SAME(OPEN) && SAME(COMMITTED) && SAME(UNKNOWN) && SAME(CONFLICT) &&
                   SAME(UNAVAILABLE) && SAME(ABORTED) && SAME(REFUSED) && SAME(DEADLINE) &&
                   SAME(TOO_LARGE) && SAME(INVALID) && SAME(DENIED),
               "outcomes have the same numbers inside and outside");
_Static_assert(SILENCE_US + RANGE_CLAIM_RENEW_US < 5000000, "the manual promises five seconds");

/* ---- answers ---- */

static uint64_t now_us(const struct txn_session *session) {
    return rpc_loop_now_us(session->all->backend.loop);
}

/* `step_bytes`: of a step that the transaction is about to take. */
static void recharge(struct txn_session *session, size_t step_bytes) {
    account_recharge(rpc_stream_account(session->stream), ACCOUNT_STATE, &session->bytes,
                     session->txn ? router_txn_view(session->txn).memory_bytes + step_bytes : 0);
}

Flotilla__V1__Outcome *txn_outcome_to_proto(struct arena *arena,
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

static enum rpc_outcome outcome_of_state(enum router_txn_state state) {
    if (state == ROUTER_TXN_OPEN || state == ROUTER_TXN_COMMITTED) return RPC_OUTCOME_OK;
    if (state == ROUTER_TXN_DEADLINE) return RPC_OUTCOME_TIMEOUT;
    if (state == ROUTER_TXN_UNKNOWN || state == ROUTER_TXN_UNAVAILABLE) return RPC_OUTCOME_FAILED;
    return RPC_OUTCOME_REFUSED;
}

static void end_timing(struct txn_session *session, enum rpc_outcome outcome) {
    rpc_timing_end(&session->timing, outcome, rpc_stream_account(session->stream), now_us(session));
}

static void let_go(struct txn_session *session) {
    struct rpc_loop *loop = session->all->backend.loop;
    session->state = TXN_SESSION_OVER;
    rpc_timer_stop(loop, &session->deadline);
    rpc_timer_stop(loop, &session->renewal);
    rpc_activity_leave(&session->activity);
    router_txn_free(session->txn);
    session->txn = NULL;
    recharge(session, 0);
}

static void finish(struct txn_session *session) {
    let_go(session);
    session->carrier->ended(session);
}

static Flotilla__V1__Interval *interval_to_proto(struct arena *arena, struct router_interval keys) {
    Flotilla__V1__Interval *message = KV_NEW(arena, Flotilla__V1__Interval, flotilla__v1__interval);
    message->start = rpc_bytes_from_slice(keys.start);
    message->end = rpc_bytes_from_slice(keys.end);
    return message;
}

/* A router of the last release would refuse them. */
static void tell_contended_keys(const struct txn_session *session,
                                const struct router_txn_view *view,
                                Flotilla__V1__Outcome *message) {
    if (!feature_is_on(FEATURE_TURNS, router_cluster_version(session->all->backend.router))) return;
    message->n_contended_keys = view->contended_count;
    message->contended_keys = ARENA_NEW_ARRAY(&session->all->reply_arena, ProtobufCBinaryData,
                                              (size_t)view->contended_count + 1);
    for (uint32_t i = 0; i < view->contended_count; i++)
        message->contended_keys[i] = rpc_bytes_from_slice(view->contended_keys[i]);
}

/* `outcome` NULL: the transaction's own. `read` NULL: the step was none. */
static void answer(struct txn_session *session, const struct router_txn_outcome *outcome,
                   const struct router_reply *read) {
    struct arena *arena = &session->all->reply_arena;
    struct router_txn_view view = {0};
    Flotilla__V1__TransactResponse response = FLOTILLA__V1__TRANSACT_RESPONSE__INIT;
    Flotilla__V1__PipeReply reply;
    if (session->txn) view = router_txn_view(session->txn);
    if (!outcome) outcome = &view.outcome;
    const bool is_open = outcome->state == ROUTER_TXN_OPEN;
    arena_reset(arena);
    response.outcome = txn_outcome_to_proto(arena, outcome);
    if (outcome->state == ROUTER_TXN_CONFLICT)
        tell_contended_keys(session, &view, response.outcome);
    response.request_id = rpc_bytes_from_slice(view.request_id);
    response.anchor = rpc_bytes_from_slice(view.anchor);
    response.savepoint = view.savepoint;
    response.snapshot = view.start_ts;
    response.sends_heartbeats = session->heartbeats != RPC_HEARTBEATS_NONE;
    if (read) {
        kv_reply_to_proto(arena, session->read_case, read, &reply);
        response.read = &reply;
        if (read->code == ROUTER_OK && read->more &&
            session->read_case == FLOTILLA__V1__PIPE_CALL__REQUEST_SCAN)
            kv_page_token_set_scan_id(arena, &reply.scan->next_page_token, view.scan_id);
        if (view.has_guarded) response.guarded = interval_to_proto(arena, view.guarded);
    }
    end_timing(session, read && is_open ? rpc_outcome_from_code((enum rpc_code)reply.code)
                                        : outcome_of_state(outcome->state));
    session->state = is_open ? TXN_SESSION_IDLE : TXN_SESSION_OVER;
    session->awaits_lock = false;
    session->answered_us = now_us(session);
    session->carrier->answer(session, &response);
    if (is_open) {
        recharge(session, 0);
        rpc_timer_start(session->all->backend.loop, &session->deadline, view.deadline_us);
    } else if (!session->is_telling) {
        finish(session);
    }
}

void txn_session_end(struct txn_session *session, enum router_txn_state state, struct slice text) {
    ASSERT(session->state != TXN_SESSION_OVER && !session->commits);
    const struct router_txn_outcome outcome = {.state = state, .text = text};
    answer(session, &outcome, NULL);
}

static void on_read(void *ctx, const struct router_reply *reply) {
    answer(ctx, NULL, reply);
}

static void on_committed(void *ctx, const struct router_txn_outcome *outcome) {
    answer(ctx, outcome, NULL);
}

static void on_deadline(struct rpc_timer *timer) {
    txn_session_end(
        CONTAINER_OF(timer, struct txn_session, deadline), ROUTER_TXN_DEADLINE,
        SLICE_LITERAL("the transaction's deadline passed; begin can set one of up to 5 minutes"));
}

/* ---- operators ---- */

static void look(const struct rpc_activity *activity, struct rpc_activity_view *view) {
    const struct txn_session *session = CONTAINER_OF(activity, struct txn_session, activity);
    const struct router_txn_view txn = router_txn_view(session->txn);
    if (session->commits)
        view->state = RPC_ACTIVITY_COMMITTING;
    else if (session->state == TXN_SESSION_BUSY)
        view->state =
            session->awaits_lock || txn.waits_for_turn ? RPC_ACTIVITY_WAITING : RPC_ACTIVITY_ACTIVE;
    view->idle_since_us = session->answered_us;
    for (uint32_t i = 0; i < txn.intervals.count; i++) {
        const struct router_locked_interval *locked = &txn.intervals.items[i];
        rpc_activity_view_add(view, (struct rpc_activity_key){locked->start, locked->end, true});
    }
    for (uint32_t i = 0; i < min_u64(txn.lock_count, RPC_ACTIVITY_KEYS_MAX); i++)
        rpc_activity_view_add(view, (struct rpc_activity_key){txn.lock_keys[i]});
    view->key_count = txn.intervals.count + txn.lock_count;
}

static void end_for(struct txn_session *session, enum reason reason) {
    ASSERT(session->txn && !session->commits);
    const struct router_txn_outcome outcome = {
        .state = ROUTER_TXN_INVALID,
        .text = slice_from_text(rpc_activity_end_text(RPC_ACTIVITY_TRANSACTION, reason)),
        .ended = reason};
    answer(session, &outcome, NULL);
}

static void end_for_operator(struct rpc_activity *activity) {
    end_for(CONTAINER_OF(activity, struct txn_session, activity), REASON_ENDED);
}

static const struct rpc_activity_type activity_type = {RPC_ACTIVITY_TRANSACTION, .look = look,
                                                       .end = end_for_operator};

static bool is_idle_for_too_long(const struct txn_session *session) {
    struct rpc_loop *loop = session->all->backend.loop;
    const uint64_t timeout_us = rpc_activity_idle_timeout_us(loop);
    const struct router_txn_view txn = router_txn_view(session->txn);
    return timeout_us > 0 && session->state == TXN_SESSION_IDLE &&
           txn.lock_count + txn.intervals.count > 0 &&
           rpc_loop_now_us(loop) >= session->answered_us + timeout_us;
}

/* ---- locks and heartbeats ---- */

static void renew_later(struct txn_session *session) {
    struct rpc_loop *loop = session->all->backend.loop;
    rpc_timer_start(loop, &session->renewal, rpc_loop_now_us(loop) + RANGE_CLAIM_RENEW_US);
}

static bool is_silent(struct txn_session *session) {
    return now_us(session) >= session->heard_us + SILENCE_US &&
           rpc_silence_us(&session->silence, session->all->backend.server, session->stream) >=
               SILENCE_US;
}

/* That takes several requests, so the transaction must outlast an answer that ends it meanwhile. */
static void tell_locks(struct txn_session *session, enum range_claim_action action) {
    session->is_telling = true;
    router_txn_tell_locks(session->txn, action);
    session->is_telling = false;
    if (session->state == TXN_SESSION_OVER) finish(session);
}

/* Their time to live would keep the waiters for three more seconds. */
static void release_locks(struct txn_session *session) {
    if (session->released) return;
    session->released = true;
    tell_locks(session, RANGE_CLAIM_RELEASE);
}

static void send_heartbeat(struct txn_session *session) {
    Flotilla__V1__TransactResponse message = FLOTILLA__V1__TRANSACT_RESPONSE__INIT;
    message.heartbeat = true;
    if (session->state == TXN_SESSION_BUSY && session->heartbeats != RPC_HEARTBEATS_NONE)
        session->carrier->beat(session, &message);
}

/* A commit needs no client, so it keeps its locks. A silent waiter must leave the queue: each of a
 * frozen process's many waiters would otherwise hold the key in turn. */
static void on_renewal(struct rpc_timer *timer) {
    struct txn_session *session = CONTAINER_OF(timer, struct txn_session, renewal);
    renew_later(session);
    const bool waits_for_turn = router_txn_view(session->txn).waits_for_turn;
    if (!session->locks && !waits_for_turn) {
        send_heartbeat(session);
    } else if (is_idle_for_too_long(session)) {
        rpc_activity_log_end(&session->activity, REASON_IDLE);
        end_for(session, REASON_IDLE);
    } else if (session->commits || !is_silent(session)) {
        session->released = false;
        send_heartbeat(session);
        tell_locks(session, RANGE_CLAIM_RENEW);
    } else if (session->awaits_lock || waits_for_turn) {
        txn_session_end(
            session, ROUTER_TXN_UNAVAILABLE,
            SLICE_LITERAL("the client answered no ping while it waited for a lock; run the "
                          "transaction again"));
    } else {
        release_locks(session);
    }
}

/* ---- steps ---- */

/* The router gets the step next, and its callback answers. */
static void wait_for_router(struct txn_session *session, size_t step_bytes) {
    session->state = TXN_SESSION_BUSY;
    rpc_timer_stop(session->all->backend.loop, &session->deadline);
    recharge(session, step_bytes);
}

static void begin(struct txn_session *session, const Flotilla__V1__Begin *message,
                  struct slice first_key) {
    char fresh[24 + 1];
    struct router_txn_options options = {.request_id = rpc_slice_from_bytes(message->request_id),
                                         .timeout_us = message->timeout_us,
                                         .call_timeout_us = message->step_timeout_us,
                                         .snapshot_isolation = message->snapshot_isolation,
                                         .priority = (enum txn_priority)message->priority,
                                         .read_only = message->read_only,
                                         .at = message->at};
    options.idempotency_key = rpc_slice_from_bytes(message->idempotency_key);
    options.fingerprint = rpc_slice_from_bytes(message->fingerprint);
    options.scope = rpc_slice_from_bytes(message->scope);
    options.same_steps = message->same_steps;
    if (options.request_id.len == 0) {
        snprintf(fresh, sizeof(fresh), "%016" PRIx64 "%08" PRIx32, prng_seed_from_system(),
                 (uint32_t)prng_seed_from_system());
        options.request_id = slice_from_text(fresh);
        options.fresh_id = options.is_first_attempt = true;
    }
    struct slice contended[ROUTER_TXN_CONTENDED_KEYS_MAX + 1]; /* one too many is refused */
    options.contended_keys = contended;
    options.contended_count =
        (uint32_t)min_u64(message->n_contended_keys, ROUTER_TXN_CONTENDED_KEYS_MAX + 1);
    for (uint32_t i = 0; i < options.contended_count; i++)
        contended[i] = rpc_slice_from_bytes(message->contended_keys[i]);
    options.age = session->heard_us;
    session->txn = router_txn_new(&session->port, &options);
    session->state = TXN_SESSION_IDLE;
    router_txn_anchor_at(session->txn, first_key);
    rpc_activity_enter(&session->activity, &activity_type,
                       kv_activity_id_of_attempt(&session->caller, options.request_id, options.age),
                       session->all->backend.loop, session->stream);
    if (session->heartbeats == RPC_HEARTBEATS_ALWAYS || options.contended_count > 0)
        renew_later(session);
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

static void take_writes(struct txn_session *session, const struct txn_command *command,
                        int64_t lease, struct buf *error) {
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
    if (lease != 0 && !attached) buf_printf(error, "a write with a lease needs a put or an insert");
}

/* False: there is a sentence in `error`. */
static bool request_of(struct txn_session *session, const Flotilla__V1__TransactRequest *step,
                       struct router_request *ret_request, struct buf *error) {
    const Flotilla__V1__PipeCall call = call_of(step);
    struct router_request request;
    if (kv_request_from_proto(&session->all->step_arena, &call, &request, error) != STATUS_OK)
        return false;
    if (request.op == ROUTER_SCAN && step->scan->page_token.len > 0)
        request.read_mode = RANGE_READ_LINEARIZABLE; /* the token names the snapshot */
    if (request.read_mode != RANGE_READ_LINEARIZABLE || request.follower || request.per_range ||
        request.is_dated || request.may_be_undated || request.claim) {
        buf_printf(error,
                   "a transaction reads its snapshot: leave out mode, at, per_range and claim");
        return false;
    }
    *ret_request = request;
    return true;
}

static void take_write(struct txn_session *session, const Flotilla__V1__TransactRequest *step,
                       struct buf *error) {
    struct router_request request;
    if (!request_of(session, step, &request, error)) return;
    const struct txn_command *command = request.command;
    if (command->guard_count > 0 || command->request_id.len > 0 || request.once ||
        step->for_update) {
        buf_printf(error,
                   "a write in a transaction takes only operations: read instead of using guards");
        return;
    }
    for (uint32_t i = 0; request.hold_ends && i < request.hold_ends->count; i++)
        router_txn_end_hold(session->txn, &request.hold_ends->items[i]);
    take_writes(session, command, step->lease, error);
}

static bool takes_lock(const Flotilla__V1__TransactRequest *step) {
    return step->step_case == STEP(SCAN) ? step->lock : step->for_update;
}

static void send_read(struct txn_session *session, const Flotilla__V1__TransactRequest *step,
                      const struct router_request *request) {
    session->read_case = call_of(step).request_case;
    if (step->step_case == STEP(SCAN))
        router_txn_continue_scan(session->txn, kv_page_token_scan_id(step->scan->page_token));
    if (takes_lock(step)) {
        if (!session->locks) renew_later(session);
        session->locks = true;
        session->awaits_lock = true;
        router_txn_lock(session->txn, request, on_read, session);
    } else if (step->snapshot) {
        router_txn_read_snapshot(session->txn, request, on_read, session);
    } else {
        router_txn_read(session->txn, request, step->for_update, on_read, session);
    }
}

static void send_commit(struct txn_session *session, const Flotilla__V1__Commit *commit) {
    for (size_t i = 0; i < commit->n_unread; i++)
        router_txn_unread(session->txn,
                          (struct router_interval){rpc_slice_from_bytes(commit->unread[i]->start),
                                                   rpc_slice_from_bytes(commit->unread[i]->end)});
    if (commit->result.len > 0)
        router_txn_set_result(session->txn, rpc_slice_from_bytes(commit->result));
    wait_for_router(session, 0);
    session->commits = true;
    router_txn_commit(session->txn, on_committed, session);
}

static enum rpc_call_kind kind_of(const Flotilla__V1__TransactRequest *step) {
    if (step->step_case == STEP(GET) || step->step_case == STEP(BATCH_GET))
        return step->for_update ? RPC_KIND_LOCKING_READ : RPC_KIND_READ;
    if (step->step_case == STEP(SCAN)) return RPC_KIND_SCAN;
    return step->step_case == STEP(COMMIT) ? RPC_KIND_COMMIT : RPC_KIND_STEP;
}

static bool is_read(const Flotilla__V1__TransactRequest *step) {
    return step->step_case == STEP(GET) || step->step_case == STEP(BATCH_GET) ||
           step->step_case == STEP(SCAN);
}

/* NULL: nothing is wrong with its place and its flags. */
static const char *check_step(const struct txn_session *session,
                              const Flotilla__V1__TransactRequest *step, bool is_last) {
    if ((session->state == TXN_SESSION_NEW) != (step->step_case == STEP(BEGIN)))
        return "begin must be the first step of a transaction, and only the first";
    if (step->lease != 0 && step->step_case != STEP(WRITE)) return "only a write takes a lease";
    if (!is_last && (is_read(step) || step->step_case == STEP(COMMIT)))
        return "only the last step of a call may be a read or the commit";
    if (step->snapshot && (!is_read(step) || step->for_update || step->lock))
        return "only a read can be a snapshot read, and then it takes no lock";
    if (step->lock && (step->step_case != STEP(SCAN) || step->for_update))
        return "only a scan takes `lock`, without `for_update`; a get is locked by `for_update`";
    return NULL;
}

enum step_end {
    STEP_DONE,     /* or it has failed, with a sentence in `error` */
    STEP_ANSWERED, /* now or later, so the session may be gone */
};

static enum step_end read_or_write(struct txn_session *session,
                                   const Flotilla__V1__TransactRequest *step, struct buf *error) {
    const size_t step_bytes = protobuf_c_message_get_packed_size(&step->base);
    struct router_request request;
    recharge(session, 0);
    if (!account_admits(rpc_stream_account(session->stream), ACCOUNT_STATE,
                        session->bytes + step_bytes)) {
        txn_session_end(
            session, ROUTER_TXN_UNAVAILABLE,
            SLICE_LITERAL("this router's open transactions hold too much memory; run the "
                          "transaction again under the same request id, after a pause or through "
                          "another router"));
        return STEP_ANSWERED;
    }
    if (!is_read(step)) {
        take_write(session, step, error);
        return STEP_DONE;
    }
    if (!request_of(session, step, &request, error)) return STEP_DONE;
    wait_for_router(session, step_bytes);
    send_read(session, step, &request);
    return STEP_ANSWERED;
}

/* Takes the first of the steps. */
static enum step_end take_step(struct txn_session *session,
                               Flotilla__V1__TransactRequest *const *steps, size_t count,
                               struct buf *error) {
    const Flotilla__V1__TransactRequest *step = steps[0];
    const char *wrong = check_step(session, step, count == 1);
    if (wrong) {
        buf_printf(error, "%s", wrong);
    } else if (step->step_case == STEP(BEGIN)) {
        begin(session, step->begin, txn_steps_first_key(steps, count));
    } else if (step->step_case == STEP(ROLL_BACK_TO)) {
        router_txn_roll_back_to(session->txn, step->roll_back_to);
    } else if (step->step_case == STEP(COMMIT)) {
        send_commit(session, step->commit);
        return STEP_ANSWERED;
    } else {
        return read_or_write(session, step, error);
    }
    return STEP_DONE;
}

void txn_session_take(struct txn_session *session, Flotilla__V1__TransactRequest *const *steps,
                      size_t count) {
    ASSERT(count > 0 && (session->state == TXN_SESSION_NEW || session->state == TXN_SESSION_IDLE));
    struct buf error = {0};
    session->heard_us = now_us(session);
    session->timing = (struct rpc_timing){kind_of(steps[count - 1]), "Transact", session->heard_us};
    arena_reset(&session->all->step_arena);
    for (size_t i = 0; i < count; i++) {
        if (take_step(session, steps + i, count - i, &error) == STEP_ANSWERED) return;
        if (error.len > 0 || router_txn_view(session->txn).outcome.state != ROUTER_TXN_OPEN) break;
    }
    if (error.len > 0)
        txn_session_end(session, ROUTER_TXN_INVALID, slice_from_buf(&error));
    else
        answer(session, NULL, NULL);
    buf_done(&error);
}

static struct slice first_key_of(const Flotilla__V1__TransactRequest *step) {
    if (step->step_case == STEP(GET)) return rpc_slice_from_bytes(step->get->key);
    if (step->step_case == STEP(SCAN)) return rpc_slice_from_bytes(step->scan->start);
    if (step->step_case == STEP(BATCH_GET) && step->batch_get->n_keys > 0)
        return rpc_slice_from_bytes(step->batch_get->keys[0]);
    if (step->step_case == STEP(WRITE) && step->write->n_operations > 0)
        return rpc_slice_from_bytes(step->write->operations[0]->key);
    return SLICE_EMPTY;
}

struct slice txn_steps_first_key(Flotilla__V1__TransactRequest *const *steps, size_t count) {
    struct slice key =
        count > 0 && is_read(steps[count - 1]) ? first_key_of(steps[count - 1]) : SLICE_EMPTY;
    for (size_t i = 0; i < count && key.len == 0; i++)
        key = first_key_of(steps[i]);
    return key;
}

/* ---- life ---- */

static void submit_attached(void *caller, const struct router_request *request,
                            router_done_fn *done, void *ctx) {
    struct arena arena = {0};
    const struct router_request attached = lease_attach_request(request, &arena);
    kv_access_submit(caller, &attached, done, ctx);
    arena_done(&arena);
}

void txn_session_init(struct txn_session *session, struct txn_sessions *all,
                      const struct txn_carrier *carrier, struct rpc_stream *stream,
                      enum rpc_heartbeats heartbeats) {
    *session = (struct txn_session){.all = all,
                                    .carrier = carrier,
                                    .stream = stream,
                                    .heartbeats = heartbeats,
                                    .caller = kv_caller_of_stream(&all->backend, stream),
                                    .deadline.fire = on_deadline,
                                    .renewal.fire = on_renewal};
    session->port = kv_access_port(&session->caller);
    session->port.submit = submit_attached;
    all->count++;
}

void txn_session_done(struct txn_session *session) {
    end_timing(session, RPC_OUTCOME_FAILED);
    let_go(session);
    session->all->count--;
}
