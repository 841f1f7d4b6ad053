#include "txn/version_guards.h"

#include "base/assert.h"
#include "txn/last_writes.h"
#include "txn/reserved.h"
#include "txn/safeguards.h"

/* The observer is asked about further intervals until it has looked at so many writes. */
#define RECALLED_WRITES_MAX 65536U
#define RECALLED_WRITES_PER_STEP 64U

struct planning {
    struct txn_evaluation *eval;
    struct txn_walk_plan plan;
    struct txn_walked_guard *guards; /* the plan's; NULL: it has none yet */
    uint32_t intervals;              /* so far */
    uint64_t recalled_writes;
};

/* A key may have come and gone since then without a trace. */
static bool is_before_history(const struct txn_span *span, uint64_t version) {
    return version < span->safe_point || version < span->history_ts;
}

static bool deleted_are_free(const struct txn_evaluation *eval, uint32_t ordinal) {
    return !eval->span->rules.charges_guards ||
           (eval->command->marks_plain && ordinal < TXN_FREE_INTERVALS);
}

bool txn_is_known_unchanged(const struct txn_evaluation *eval, const struct txn_guard *guard) {
    const struct txn_span *span = eval->span;
    if (guard->kind != TXN_GUARD_UNCHANGED || span->horizon_ts == 0 ||
        guard->version < span->horizon_ts || is_before_history(span, guard->version))
        return false;
    const struct txn_last_writes *writes = txn_cache_last_writes(eval->apply->overlay.cache);
    return txn_last_writes_ts(writes, bytesmap_hash(guard->key)) <= guard->version;
}

struct txn_guard txn_interval_to_read(const struct txn_evaluation *eval, struct txn_guard guard,
                                      uint32_t ordinal) {
    struct txn_dead_spans *dead = &eval->apply->overlay.dead;
    if (!deleted_are_free(eval, ordinal)) return guard;
    guard.key = txn_dead_spans_skip(dead, guard.key, guard.version);
    guard.end = txn_dead_spans_skip_back(dead, guard.end, guard.version);
    return guard;
}

/* ---- from memory ---- */

static void audit(const struct txn_evaluation *eval, const struct txn_guard *guard) {
    const struct txn_overlay *overlay = &eval->apply->overlay;
    if (overlay->audit) overlay->audit->unchanged(overlay->audit_ctx, guard);
}

enum status txn_judge_unchanged_key(struct txn_evaluation *eval, const struct txn_guard *guard,
                                    enum txn_result *ret_result) {
    struct txn_overlay *overlay = &eval->apply->overlay;
    struct txn_overlay_key *key = txn_overlay_key(overlay, guard->key);
    struct mvcc_version newest = {.kind = MVCC_DELETE};
    if (txn_is_known_unchanged(eval, guard)) {
        audit(eval, guard);
        *ret_result = TXN_DONE;
        return STATUS_OK;
    }
    if (txn_overlay_load_cached(overlay, key)) {
        newest = key->newest;
    } else {
        enum status status =
            mvcc_get(&overlay->reader, guard->key, MVCC_TS_MAX, &overlay->scratch, &newest);
        if (status != STATUS_OK && status != STATUS_NOT_FOUND) return status;
        overlay->round_seeks++;
        eval->apply->round_steps += newest.value.len / TXN_STEP_BYTES;
    }
    *ret_result = txn_version_guard_result(eval->span, guard, &newest);
    return STATUS_OK;
}

static void leave_to_walk(struct planning *planning, struct txn_walked_guard walked) {
    const struct txn_evaluation *eval = planning->eval;
    if (!planning->guards)
        planning->plan.guards = planning->guards =
            ARENA_NEW_ARRAY(eval->arena, struct txn_walked_guard,
                            eval->command->guard_count + eval->command->op_count);
    planning->guards[planning->plan.count++] = walked;
}

static enum txn_result plan_key(struct planning *planning, uint32_t index) {
    const struct txn_evaluation *eval = planning->eval;
    const struct txn_guard *guard = &eval->command->guards[index];
    struct txn_overlay *overlay = &eval->apply->overlay;
    ASSERT(txn_overlay_reaches(overlay, guard->key));
    if (txn_is_known_unchanged(eval, guard)) {
        audit(eval, guard);
        return TXN_DONE;
    }
    struct txn_overlay_key *key = txn_overlay_key(overlay, guard->key);
    if (!txn_overlay_load_cached(overlay, key)) {
        leave_to_walk(planning, (struct txn_walked_guard){.index = index, .guard = *guard});
        return TXN_DONE;
    }
    txn_overlay_cache(overlay, key);
    return txn_version_guard_result(eval->span, guard, &key->newest);
}

/* Takes from the front of the interval what the observer knows to be unchanged. */
static void pass_unwritten(struct planning *planning, struct txn_guard *guard) {
    const struct txn_span *span = planning->eval->span;
    if (span->rules.charges_guards || !span->observer ||
        planning->recalled_writes >= RECALLED_WRITES_MAX)
        return;
    struct txn_guard passed = *guard;
    guard->key = passed.end =
        span->observer->first_written(span->observer_ctx, guard, &planning->recalled_writes);
    if (slice_compare(passed.key, passed.end) < 0) audit(planning->eval, &passed);
}

static enum txn_result plan_interval(struct planning *planning, uint32_t index) {
    const struct txn_evaluation *eval = planning->eval;
    const uint32_t ordinal = planning->intervals++;
    struct txn_walked_guard walked = {.index = index,
                                      .guard = eval->command->guards[index],
                                      .deleted_are_free = deleted_are_free(eval, ordinal)};
    ASSERT(txn_overlay_reaches_all(&eval->apply->overlay, walked.guard.key, walked.guard.end));
    if (is_before_history(eval->span, walked.guard.version)) return TXN_REFUSED_TOO_OLD;
    pass_unwritten(planning, &walked.guard);
    walked.guard = txn_interval_to_read(eval, walked.guard, ordinal);
    if (slice_compare(walked.guard.key, walked.guard.end) < 0) leave_to_walk(planning, walked);
    return TXN_DONE;
}

static void plan_clear(struct planning *planning, uint32_t index) {
    struct txn_walked_guard walked = {
        .index = index,
        .guard = {.kind = TXN_GUARD_UNCHANGED, .version = MVCC_TS_MAX},
        .is_protected = true};
    if (txn_clear_lacks_consent(&planning->eval->command->ops[index], &walked.guard.key,
                                &walked.guard.end))
        leave_to_walk(planning, walked);
}

/* It ends at the first guard that is known to refuse. */
static struct txn_walk_plan make_plan(struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    struct planning planning = {
        .eval = eval,
        .plan = {.span = eval->span,
                 .commit_ts = command->commit_ts,
                 .steps_max = command->unbounded ? UINT64_MAX : eval->apply->steps_max,
                 .otherwise.result = TXN_DONE}};
    struct txn_verdict *known = &planning.plan.otherwise;
    for (uint32_t i = 0; i < command->guard_count && known->result == TXN_DONE; i++) {
        if (!txn_is_version_guard(eval->span, &command->guards[i])) continue;
        known->index = i;
        known->result =
            command->guards[i].end.len > 0 ? plan_interval(&planning, i) : plan_key(&planning, i);
    }
    for (uint32_t i = 0; i < command->op_count && known->result == TXN_DONE; i++)
        plan_clear(&planning, i);
    eval->apply->round_steps += planning.recalled_writes / RECALLED_WRITES_PER_STEP;
    return planning.plan;
}

/* ---- by a walk ---- */

/* NULL: the command has begun none. */
static struct txn_walk *take_walk(const struct txn_evaluation *eval) {
    if (!eval->span->walk) return NULL;
    struct txn_walk *walk = *eval->span->walk;
    *eval->span->walk = NULL;
    if (walk && txn_walk_commit_ts(walk) == eval->command->commit_ts) return walk;
    txn_walk_free(walk); /* its command has met a neighbour's lock since (`unconfined`) */
    return NULL;
}

static enum status go_on(const struct txn_evaluation *eval, struct txn_walk *walk) {
    struct txn_apply *apply = eval->apply;
    const bool may_wait = eval->span->walk != NULL;
    struct storage_engine *view = may_wait ? eval->span->cached : apply->overlay.reader.engine;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && !txn_walk_is_over(walk)) {
        status = txn_walk_in_round(walk, &apply->overlay, view, &apply->round_steps);
        if (status == STATUS_OK && may_wait && !txn_walk_is_over(walk)) status = STATUS_BUSY;
    }
    return status;
}

static struct txn_guards_judged conclude(const struct txn_evaluation *eval,
                                         const struct txn_walk *walk) {
    struct txn_guards_judged judged = {.verdict = txn_walk_verdict(walk)};
    const bool names_key =
        !eval->span->rules.charges_guards && !txn_key_is_reserved(judged.verdict.key);
    judged.verdict.key = names_key ? arena_copy(eval->arena, judged.verdict.key) : SLICE_EMPTY;
    if (eval->span->rules.charges_guards) {
        judged.steps = ARENA_NEW_ARRAY(eval->arena, uint64_t, eval->command->guard_count);
        memset(judged.steps, 0, eval->command->guard_count * sizeof(*judged.steps));
        txn_walk_tell_steps(walk, judged.steps);
    }
    txn_walk_note_dead(walk, &eval->apply->overlay.dead);
    return judged;
}

enum status txn_judge_version_guards(struct txn_evaluation *eval,
                                     struct txn_guards_judged *ret_judged) {
    struct txn_walk *walk = take_walk(eval);
    if (!walk) {
        const struct txn_walk_plan plan = make_plan(eval);
        if (plan.count == 0) {
            *ret_judged = (struct txn_guards_judged){.verdict = plan.otherwise};
            return STATUS_OK;
        }
        walk = txn_walk_new(&plan);
    }
    enum status status = go_on(eval, walk);
    if (status == STATUS_OK) *ret_judged = conclude(eval, walk);
    if (status == STATUS_BUSY && eval->span->walk)
        *eval->span->walk = walk;
    else
        txn_walk_free(walk);
    return status;
}
