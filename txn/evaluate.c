/* One command against the state that the commands before it left.
 *
 *   1. A key outside the range: refused, nothing is recorded (by now the request belongs
 *      elsewhere).
 *   2. A request record that is still live: its outcome is the answer, or, for a different command
 *      under the same id, a refusal that leaves the record alone. (Attempts differ: attempt.h.)
 *   3. A key that a transaction over several ranges has locked: nothing is evaluated, nor recorded;
 *      whoever asked tries again. Likewise for a key that has to expire first (ttl/overdue.h).
 *   4. Guards, in order; the first that does not hold refuses. Only here may a command have to wait
 *      for a walk (version_guards.h), so a copy or a locked command never begins one.
 *   5. Operations, in order, staged in the overlay; the first that cannot be done refuses. Guards
 *      and operations spend steps (limits.h); the one that wants more than are left refuses.
 *   6. Only now the effects go to the batch, all at commit_ts, with the request record.
 *
 * Everything here depends on the command and the replicated state alone. */
#include "txn/evaluate.h"

#include "base/assert.h"
#include "base/memory.h"
#include "txn/attempt.h"
#include "txn/clear/clear.h"
#include "txn/evaluation.h"
#include "txn/journal/journal.h"
#include "txn/load.h"
#include "txn/locks/escrow.h"
#include "txn/ttl/overdue.h"

struct txn_apply *txn_apply_new(struct storage_engine *engine, struct txn_locks *locks,
                                struct txn_cache *cache) {
    struct txn_apply *apply = MEMORY_NEW(struct txn_apply);
    apply->all_locks = locks;
    apply->steps_max = TXN_COMMAND_STEPS_MAX;
    txn_overlay_init(&apply->overlay, engine, cache);
    return apply;
}

void txn_apply_set_audit(struct txn_apply *apply, const struct txn_audit *audit, void *ctx) {
    apply->overlay.audit = audit;
    apply->overlay.audit_ctx = ctx;
}

void txn_apply_set_steps_max(struct txn_apply *apply, uint64_t steps_max) {
    apply->steps_max = steps_max;
}

uint64_t txn_apply_round_steps(const struct txn_apply *apply) {
    return apply->round_steps;
}

uint32_t txn_apply_round_seeks(const struct txn_apply *apply) {
    return apply->overlay.round_seeks;
}

uint32_t txn_apply_round_hits(const struct txn_apply *apply) {
    return apply->overlay.round_hits;
}

uint32_t txn_apply_round_misses(const struct txn_apply *apply) {
    return apply->overlay.round_misses;
}

uint32_t txn_apply_round_locks(const struct txn_apply *apply) {
    return apply->round_locks;
}

bool txn_apply_is_outdated(const struct txn_apply *apply) {
    return apply->is_outdated;
}

uint64_t txn_apply_deletions(const struct txn_apply *apply) {
    return apply->overlay.deletions;
}

void txn_apply_free(struct txn_apply *apply) {
    if (!apply) return;
    txn_overlay_done(&apply->overlay);
    buf_done(&apply->record_key);
    buf_done(&apply->record_value);
    buf_done(&apply->note);
    buf_done(&apply->part_key);
    buf_done(&apply->part_value);
    buf_done(&apply->lock_key);
    buf_done(&apply->lock_row);
    buf_done(&apply->part_row);
    buf_done(&apply->members);
    buf_done(&apply->entry);
    arena_done(&apply->walked_lock);
    buf_done(&apply->walked_key);
    buf_done(&apply->whole_key);
    memory_free(apply->lock_changes);
    memory_free(apply);
}

void txn_apply_begin(struct txn_apply *apply, struct storage_batch *batch) {
    ASSERT(!apply->batch);
    ASSERT(batch);
    apply->batch = batch;
    apply->round_steps = 0;
    apply->round_locks = 0;
    apply->is_outdated = false;
    apply->overlay.round_seeks = 0;
    apply->overlay.round_hits = 0;
    apply->overlay.round_misses = 0;
}

void txn_apply_end(struct txn_apply *apply) {
    ASSERT(apply->batch && !apply->table);
    ASSERT_CMP(apply->lock_change_count, ==, 0); /* txn_apply_flush */
    ASSERT(!apply->changed_parts);
    txn_overlay_reset(&apply->overlay);
    apply->batch = NULL;
}

struct txn_dead_spans *txn_apply_dead_spans(struct txn_apply *apply) {
    return &apply->overlay.dead;
}

void txn_apply_forget(struct txn_apply *apply) {
    txn_overlay_clear_caches(&apply->overlay);
}

/* Adds beside open escrows: committed now, versions later. */
static __attribute__((noinline)) void hold_back(const struct txn_evaluation *eval) {
    struct slice anchor = txn_command_anchor(eval->command);
    uint64_t ts = eval->command->commit_ts;
    txn_escrow_take(eval, (struct txn_lock){.kind = TXN_LOCK_ADDED,
                                            .ts = ts,
                                            .locked_ts = ts,
                                            .anchor = anchor,
                                            .part = anchor,
                                            .short_row = eval->command->short_keys});
}

/* Guards, operations and effects. After it nothing is staged. */
static enum status decide(struct txn_evaluation *eval) {
    struct txn_apply *apply = eval->apply;
    struct txn_outcome *outcome = eval->outcome;
    enum status status = txn_evaluation_stage(eval);
    if (status == STATUS_OK && outcome->result == TXN_DONE) {
        outcome->commit_ts = eval->command->commit_ts;
        if (eval->escrows) hold_back(eval);
        if (txn_is_idempotent(eval->command) && txn_command_inserts(eval->command))
            txn_evaluation_stage_record(eval);
        struct txn_lock *clears = NULL;
        const uint32_t clear_count = txn_clear_locks(eval, (struct txn_lock){0}, &clears);
        txn_journal_commit(apply, outcome->commit_ts);
        for (uint32_t i = 0; i < clear_count && status == STATUS_OK; i++)
            status = txn_clear_commit(eval, &clears[i], outcome->commit_ts);
    } else {
        txn_evaluation_drop(eval);
    }
    return status;
}

static bool has_locks(const struct txn_apply *apply) {
    return apply->all_locks && txn_locks_count(apply->all_locks) > 0;
}

/* The record is looked up before the other keys are checked: a command that was done before a split
 * came between its keys has been done, and its retry, which finds the anchor here, must hear so. */
enum status txn_evaluate(struct txn_apply *apply, const struct txn_span *span, struct slice encoded,
                         const struct txn_command *command, struct arena *arena,
                         struct txn_outcome *ret_outcome) {
    ASSERT(apply->batch && !apply->is_outdated);
    ASSERT_CMP(command->commit_ts, >, 0);
    struct txn_outcome outcome = {.result = TXN_DONE};
    struct txn_evaluation eval = {
        .apply = apply, .span = span, .command = command, .arena = arena, .outcome = &outcome};
    bool idempotent = txn_is_idempotent(command);
    if (idempotent)
        eval.fingerprint =
            command->part ? command->part->fingerprint : txn_command_fingerprint(encoded);
    enum status status = STATUS_OK;
    /* The round keeps its keys at their full length, which the size of the entry does not show. */
    if (command->short_keys) apply->round_steps += txn_command_long_bytes(command) / TXN_STEP_BYTES;
    apply->overlay.span = span;
    apply->overlay.command_ts = command->commit_ts;
    apply->overlay.observer = span->observer;
    apply->overlay.observer_ctx = span->observer_ctx;

    if (!txn_span_contains(span, txn_command_anchor(command))) {
        outcome.result = TXN_REFUSED_WRONG_RANGE;
        goto out;
    }
    if (command->part) {
        ASSERT(apply->all_locks);
        status = txn_transaction_evaluate(&eval);
        goto out;
    }
    bool replayed = false;
    if (idempotent) status = txn_evaluation_replay(&eval, &replayed);
    if (status != STATUS_OK || replayed) goto out;
    if (!txn_command_within(command, span->start, span->end)) {
        outcome.result = TXN_REFUSED_WRONG_RANGE;
        goto out;
    }
    if (txn_command_expires_keys(command)) {
        status = txn_overdue_expire(&eval);
        goto out;
    }
    if (!span->unlocked && has_locks(apply)) txn_evaluation_meet_locks(&eval);
    if (outcome.result == TXN_LOCKED) goto out;
    if (!txn_load_commit(&eval)) status = decide(&eval);
    if (outcome.result == TXN_LOCKED) goto out; /* by overdue keys, or by undecided escrows */
    if (status == STATUS_OK && idempotent && !txn_refusal_is_unrecorded(command, &outcome))
        txn_evaluation_remember(&eval, txn_marks_record_plain(command));
out:
    apply->overlay.span = NULL;
    apply->overlay.observer = NULL;
    if (status == STATUS_OK) *ret_outcome = outcome;
    return status;
}
