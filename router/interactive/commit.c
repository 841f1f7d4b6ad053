/* The commit of an interactive transaction: one guarded write, and what its answer means. */
#include <inttypes.h>

#include "base/log.h"
#include "router/interactive/floating.h"
#include "router/interactive/reads.h"
#include "router/interactive/turns.h"
#include "router/reply_text.h"
#include "txn/locks/fence.h"
#include "txn/reserved.h"

/* ---- the outcome ---- */

static bool has_lease_ended(const struct router_txn *txn, const struct txn_outcome *outcome) {
    return outcome->result == TXN_REFUSED_GUARD && outcome->index >= txn->command.guard_count &&
           txn_command_uses_meta(&txn->command);
}

/* The first guard is the anchor's, so an index of 0 names no key. */
static void describe_conflict(struct router_txn *txn, const struct txn_outcome *outcome,
                              struct buf *text) {
    const char *again = router_txn_has_key(txn) ? RUN_AGAIN_UNDER_KEY : RUN_AGAIN;
    if (outcome->index == 0 || outcome->index >= txn->command.guard_count) {
        buf_printf(text, "this run, or another at the same time, had a conflict; %s", again);
        return;
    }
    const struct txn_guard *guard = &txn->command.guards[outcome->index];
    const char *why = "it was written after the snapshot";
    txn->outcome.key = guard->key;
    if (outcome->result == TXN_REFUSED_TOO_OLD)
        why = "the snapshot is older than the cluster's retention";
    else if (guard->end.len > 0 && outcome->detail.len > 0)
        txn->outcome.key = arena_copy(&txn->arena, outcome->detail);
    else if (guard->end.len > 0)
        why = "it, or a key in an interval that starts at it, was written after the snapshot";
    if (outcome->result == TXN_REFUSED_GUARD && bytesmap_get(&txn->writes.by_key, txn->outcome.key))
        router_txn_note_contended(txn, txn->outcome.key);
    buf_printf(text, "conflict at key %s: %s; %s", log_bytes(txn->outcome.key), why, again);
}

static void end_refused(struct router_txn *txn, const struct router_reply *reply) {
    const struct txn_outcome *outcome = reply->outcome;
    const struct txn_command *command = &txn->command;
    enum router_txn_state state = ROUTER_TXN_REFUSED;
    struct buf text = {0};
    bool conflict = outcome->result == TXN_REFUSED_GUARD || outcome->result == TXN_REFUSED_TOO_OLD;
    /* The record of a conflict does not say whose it is; that of an only attempt is its own. */
    if (outcome->other_attempt && !(conflict && txn->options.fresh_id)) {
        if (conflict) state = ROUTER_TXN_CONFLICT;
        buf_printf(&text, "an attempt under this request id was not committed: %s",
                   conflict ? "a conflict; " RUN_AGAIN : txn_result_text(outcome->result));
    } else if (has_lease_ended(txn, outcome)) {
        state = ROUTER_TXN_ABORTED;
        txn->outcome.lease_ended = true;
        buf_printf(&text, "a lease that a write names has ended, or never existed; nothing was "
                          "written. Grant a new lease");
    } else if (conflict) {
        state = ROUTER_TXN_CONFLICT;
        describe_conflict(txn, outcome, &text);
    } else if (outcome->result == TXN_REFUSED_WORK) {
        state = ROUTER_TXN_TOO_LARGE;
        buf_printf(&text, "%s", txn_result_text(outcome->result));
    } else if (outcome->result == TXN_REFUSED_REQUEST_ID_REUSED) {
        buf_printf(
            &text,
            "the request id is used up, by a status query or by another write, which may be done");
    } else if (outcome->result == TXN_REFUSED_HOLD_ENDED &&
               outcome->index < router_txn_hold_end_count(txn)) {
        buf_printf(&text, "hold %016" PRIx64 " is not open; nothing was written",
                   (uint64_t)txn->hold_ends->list.items[outcome->index].id);
    } else if (outcome->index >= command->op_count && router_txn_hold_end_count(txn) > 0) {
        buf_printf(&text, "a step or the give-back of a hold: %s",
                   txn_result_text(outcome->result));
        if (reply->hold_key.len > 0) buf_printf(&text, " (key %s)", log_bytes(reply->hold_key));
    } else {
        if (outcome->index < command->op_count) txn->outcome.key = command->ops[outcome->index].key;
        buf_printf(&text, "key %s: %s", log_bytes(txn->outcome.key),
                   txn_result_text(outcome->result));
    }
    if (conflict) txn->outcome.replayed = false;
    if (state == ROUTER_TXN_REFUSED) txn->outcome.refusal = outcome->result;
    router_txn_end(txn, state, slice_from_buf(&text));
    buf_done(&text);
}

static void end_committed(struct router_txn *txn, uint64_t commit_ts) {
    txn->outcome.commit_ts = commit_ts;
    router_txn_end(txn, ROUTER_TXN_COMMITTED, SLICE_EMPTY);
}

static bool is_validated(const struct router_txn *txn) {
    return txn->writes.count > 0 || txn->validates || router_txn_hold_end_count(txn) > 0;
}

static void end_decided(struct router_txn *txn, const struct router_reply *reply) {
    const struct txn_outcome *outcome = reply->outcome;
    /* Attempts that have read nothing may be the same command. */
    bool replayed = outcome->other_attempt ||
                    (outcome->replayed && txn->start_ts == 0 && !txn->options.fresh_id);
    txn->outcome = (struct router_txn_outcome){.replayed = replayed};
    if (outcome->result != TXN_DONE)
        end_refused(txn, reply);
    else
        end_committed(txn, replayed || is_validated(txn) ? outcome->commit_ts : txn->start_ts);
}

/* The key's record may tell of a write whose guard has failed. That is no conflict. */
static void end_under_key(struct router_txn *txn, const struct router_reply *reply) {
    const struct txn_outcome *outcome = reply->outcome;
    const struct router_once_reply told =
        reply->once ? *reply->once : (struct router_once_reply){0};
    struct buf text = {0};
    txn->outcome = (struct router_txn_outcome){.replayed = outcome->other_attempt,
                                               .result = arena_copy(&txn->arena, told.result),
                                               .steps_differed = told.steps_differed};
    if (outcome->result == TXN_REFUSED_REQUEST_ID_REUSED)
        buf_printf(&text,
                   "the idempotency key was used for another kind of request, which may be done");
    else if (outcome->result == TXN_REFUSED_MISMATCH)
        buf_append(&text, router_refusal_text(reply));
    else if (outcome->other_attempt)
        buf_printf(&text, "an earlier run under this idempotency key was refused: %s",
                   txn_result_text(outcome->result));
    if (outcome->result == TXN_DONE) {
        end_committed(txn, outcome->commit_ts);
    } else if (text.len == 0) {
        end_refused(txn, reply);
    } else {
        txn->outcome.refusal = outcome->result;
        router_txn_end(txn, ROUTER_TXN_REFUSED, slice_from_buf(&text));
    }
    buf_done(&text);
}

/* A commit that was sent again may have found its own record (router/once/scoped.c, rule 5). */
static void end_after_doubt_under_key(struct router_txn *txn, const struct router_reply *reply) {
    struct txn_outcome outcome = *reply->outcome;
    struct router_reply own = *reply;
    if (reply->once && reply->once->may_be_own) outcome.replayed = outcome.other_attempt = false;
    own.outcome = &outcome;
    end_under_key(txn, &own);
}

/* The router releases the keys that were written. A renewal that comes behind that would lock them
 * again, so a transaction that is old enough for one releases them once more. */
static bool is_all_released(const struct router_txn *txn, const struct router_reply *reply) {
    uint64_t begun_us = txn->deadline_us - txn->options.timeout_us;
    return reply->released && txn->intervals.count == 0 &&
           txn->locks.count == txn->writes.by_key.count &&
           txn->port.now_us(txn->port.ctx) < begun_us + RANGE_CLAIM_RENEW_US;
}

static void send_commit(struct router_txn *txn);

/* What is UNKNOWN stays so until it is decided. */
static void on_commit(void *ctx, const struct router_reply *reply) {
    struct router_txn *txn = ctx;
    enum router_code code = reply->code;
    if (!router_txn_take_answer(txn)) return;
    if (router_txn_is_server_end(reply->reason))
        router_txn_note_ended(txn, reply->reason, reply->text);
    txn->outcome.met_standby = reply->reason == REASON_STANDBY;
    router_txn_end_turns(txn);
    if (is_all_released(txn, reply)) router_lock_set_clear(&txn->locks);
    if (code == ROUTER_OK && router_txn_has_key(txn) && txn->outcome.state == ROUTER_TXN_UNKNOWN)
        end_after_doubt_under_key(txn, reply);
    else if (code == ROUTER_OK && router_txn_has_key(txn))
        end_under_key(txn, reply);
    else if (code == ROUTER_OK)
        end_decided(txn, reply);
    else if (code == ROUTER_UNKNOWN && router_txn_is_open(txn))
        router_txn_end(txn, ROUTER_TXN_UNKNOWN, reply->text);
    else if (router_txn_goes_on(txn))
        router_txn_end(txn, router_txn_state_of_failure(code), reply->text);
    txn->commit_done(txn->ctx, &txn->outcome);
}

/* ---- the write ---- */

static void guard_cleared(struct router_txn *txn, const struct txn_op *clear) {
    const struct slice end = txn_key_is_reserved(clear->value) ? SLICE_EMPTY : clear->value;
    router_read_set_cover(&txn->reads, (struct router_interval){clear->key, end}, +1);
}

/* A transaction that has read nothing has no snapshot: it begins when it commits. */
static void guard_writes(struct router_txn *txn) {
    if (txn->start_ts == 0) return;
    for (const struct router_buffered *write = txn->writes.last; write; write = write->previous) {
        if (write->op.kind == TXN_OP_CLEAR)
            guard_cleared(txn, &write->op);
        else
            router_txn_guard_key(txn, write->op.key);
    }
}

/* The pass names a key that the user may read. */
static void guard_locked_intervals(struct router_txn *txn) {
    struct txn_command *command = &txn->command;
    for (uint32_t i = 0; i < txn->intervals.count; i++) {
        const struct router_locked_interval *locked = &txn->intervals.items[i];
        if (locked->read_ts > 0)
            router_guard_interval(command, (struct router_interval){locked->start, locked->end},
                                  locked->since_ts, &txn->arena);
    }
    struct slice key = txn->intervals.items->start;
    if (key.len > TXN_KEY_BYTES_MAX) key.len = TXN_KEY_BYTES_MAX;
    command->guards[command->guard_count++] =
        txn_fence_pass(key.len > 0 ? key : SLICE_LITERAL("\0"));
}

static bool make_command(struct router_txn *txn) {
    if (txn->options.snapshot_isolation) guard_writes(txn);
    const uint32_t guards_max =
        2 + router_read_set_guards_max(&txn->reads) + 2 * txn->intervals.count;
    uint32_t op_count = txn->writes.count;
    struct txn_command *command = &txn->command;
    *command =
        (struct txn_command){.request_id = txn->options.request_id,
                             .guard_count = 1,
                             .op_count = op_count,
                             .guards = ARENA_NEW_ARRAY(&txn->arena, struct txn_guard, guards_max),
                             .ops = ARENA_NEW_ARRAY(&txn->arena, struct txn_op, op_count + 1)};
    command->guards[0] =
        (struct txn_guard){.kind = TXN_GUARD_ANCHOR,
                           .key = txn->options.request_id,
                           .version = txn->start_ts > 0 ? txn->start_ts : UINT64_MAX};
    if (router_txn_is_open(txn) && is_validated(txn) &&
        !router_read_set_add_guards(&txn->reads, txn->start_ts, &txn->arena, command))
        router_txn_end(
            txn, ROUTER_TXN_INVALID,
            SLICE_LITERAL("each `unread` interval must lie within the `guarded` of a page of its "
                          "own"));
    if (txn->intervals.count > 0) guard_locked_intervals(txn);
    ASSERT_CMP(command->guard_count, <=, guards_max);
    for (const struct router_buffered *write = txn->writes.last; write; write = write->previous)
        command->ops[--op_count] = write->op;
    return router_txn_is_open(txn) && router_txn_check_command(txn, command);
}

/* One without writes may have seen those of an earlier attempt, or that one may still be under way.
 */
static bool needs_anchor(const struct router_txn *txn) {
    return is_validated(txn) || router_txn_has_key(txn) ||
           !(txn->options.fresh_id || txn->options.read_only);
}

static void send_commit(struct router_txn *txn) {
    bool again = txn->outcome.state == ROUTER_TXN_UNKNOWN &&
                 txn->port.now_us(txn->port.ctx) < txn->deadline_us;
    if (!again && (!router_txn_is_open(txn) || !make_command(txn))) {
        txn->commit_done(txn->ctx, &txn->outcome);
        return;
    }
    /* A leader cannot tell by a scope whose locks these are. */
    const bool names_locks = txn->has_shortcuts || txn->locks_for_turns ||
                             txn->intervals.count > 0 ||
                             (txn->once.scope.len > 0 && txn->locks.held > 0);
    const struct router_request request = {
        .op = ROUTER_WRITE,
        .command = &txn->command,
        .once = router_txn_has_key(txn) ? &txn->once : NULL,
        .hold_ends = router_txn_hold_end_count(txn) > 0 ? &txn->hold_ends->list : NULL,
        .claim_age = names_locks && !again ? txn->options.age : 0};
    router_txn_submit(txn, request, on_commit);
}

/* Who holds locks must not wait for others as a write does: no deadlock would be seen there. */
static void lock_writes(struct router_txn *txn) {
    for (const struct router_buffered *write = txn->writes.last; write; write = write->previous)
        if (write->op.kind != TXN_OP_CLEAR) router_txn_want_lock(txn, write->op.key);
}

static void commit_fixed(struct router_txn *txn, const struct router_reply *failure) {
    if (failure && router_txn_goes_on(txn))
        router_txn_end(txn, router_txn_state_of_failure(failure->code), failure->text);
    if (router_txn_goes_on(txn) && !needs_anchor(txn)) end_committed(txn, txn->start_ts);
    if (txn->turns.held > 0 && txn->locks.held == 0) txn->locks_for_turns = txn->writes.count > 0;
    if ((txn->locks.held > 0 || txn->locks_for_turns) && txn->intervals.count == 0)
        lock_writes(txn);
    txn->after_locks = send_commit;
    router_txn_acquire(txn);
}

/* One that only reads takes effect at its snapshot, which its caller is told. */
void router_txn_commit(struct router_txn *txn, router_txn_done_fn *done, void *ctx) {
    txn->commit_done = done;
    txn->ctx = ctx;
    if (router_txn_goes_on(txn) && !is_validated(txn) && !router_txn_has_key(txn))
        router_txn_fix_snapshot(txn, commit_fixed);
    else
        commit_fixed(txn, NULL);
}
