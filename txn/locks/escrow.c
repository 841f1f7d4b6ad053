/* Escrow (O'Neil, "The Escrow Transactional Method", 1986; tests/models/escrow.pml).
 *
 *   ESCROW --commit--> ADDED --nothing open below it--> a version
 *
 * A command of one range is committed when it is applied, so its add begins as ADDED.
 *
 * Invariants, per key:
 * 1. Every open add keeps its bounds, whichever of the other open ones commit before it.
 * 2. The lowest of its adds is open, and above its newest version. So versions are written in the
 *    order of their timestamps and never change, and who waits has a transaction to ask for. */
#include "txn/locks/escrow.h"

#include <stdlib.h>

#include "base/numbers.h"
#include "txn/journal/journal.h"
#include "txn/locks/lock_rows.h"
#include "txn/locks/member_writes.h"
#include "txn/locks/span_locks.h"

/* ---- which adds ---- */

static int compare_keys(const void *a, const void *b) {
    const struct txn_op *const *left = a, *const *right = b;
    return slice_compare((*left)->key, (*right)->key);
}

/* Operations on one key see each other, which takes its value. */
static void exclude_repeated_keys(struct txn_evaluation *eval) {
    const struct txn_op *ops = eval->command->ops;
    uint32_t count = eval->command->op_count;
    const struct txn_op **sorted = ARENA_NEW_ARRAY(eval->arena, const struct txn_op *, count);
    for (uint32_t i = 0; i < count; i++)
        sorted[i] = &ops[i];
    qsort(sorted, count, sizeof(const struct txn_op *), compare_keys);
    for (uint32_t i = 1; i < count; i++)
        if (slice_equal(sorted[i - 1]->key, sorted[i]->key))
            eval->escrows[sorted[i - 1] - ops] = eval->escrows[sorted[i] - ops] = false;
}

/* A command of one range writes at once, unless others are open. */
static void exclude_cleared_keys(const struct txn_evaluation *eval) {
    const struct txn_op *ops = eval->command->ops;
    for (uint32_t clear = 0; clear < eval->command->op_count; clear++)
        for (uint32_t i = 0; ops[clear].kind == TXN_OP_CLEAR && i < eval->command->op_count; i++)
            if (txn_op_writes(&ops[clear], ops[i].key)) eval->escrows[i] = false;
}

void txn_escrow_choose(struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    const struct txn_lock_filter any = {0};
    struct txn_lock lock;
    if (!txn_command_has_escrow(command)) return;
    eval->escrows = ARENA_NEW_ARRAY(eval->arena, bool, command->op_count);
    for (uint32_t i = 0; i < command->op_count; i++) {
        const struct txn_op *op = &command->ops[i];
        eval->escrows[i] = op->escrow && txn_escrow_takes(op->delta) && !txn_op_has_ttl(op) &&
                           (command->part || txn_span_locks_find(eval, op->key, &any, &lock));
    }
    exclude_repeated_keys(eval);
    exclude_cleared_keys(eval);
}

/* ---- accepting ---- */

static bool has_room(const struct txn_span *span, const struct txn_adds *sums) {
    if (span->rules.small_members) return sums->weight < TXN_SMALL_ESCROW_WEIGHT_MAX;
    return sums->count < TXN_ESCROWS_MAX && sums->weight < TXN_ESCROW_WEIGHT_MAX;
}

enum txn_result txn_escrow_judge(const struct txn_span *span, const struct txn_adds *sums,
                                 const struct txn_op *op, struct txn_value *value) {
    enum txn_result parsed = txn_value_parse(value, op);
    if (parsed != TXN_DONE) /* an add that is not a version yet may have made the key */
        return !value->exists && sums->count > 0 ? TXN_LOCKED : parsed;
    txn_amount sum, least, most;
    if (__builtin_add_overflow(value->number, sums->committed, &value->number) ||
        __builtin_add_overflow(value->number, op->delta, &sum) ||
        __builtin_add_overflow(sum, sums->down, &least) ||
        __builtin_add_overflow(sum, sums->up, &most))
        return sums->count > 0 ? TXN_LOCKED : TXN_REFUSED_OVERFLOW;
    if (least > op->maximum || most < op->minimum)
        return txn_add_takes(op, sum) ? TXN_REFUSED_BOUND : TXN_REFUSED_OVERFLOW;
    bool fits = least >= op->minimum && most <= op->maximum;
    bool others_fit = least >= sums->floor && most <= sums->ceiling;
    return fits && others_fit && has_room(span, sums) ? TXN_DONE : TXN_LOCKED;
}

void txn_escrow_take(const struct txn_evaluation *eval, struct txn_lock lock) {
    for (uint32_t i = 0; eval->escrows && i < eval->command->op_count; i++) {
        const struct txn_op *op = &eval->command->ops[i];
        if (!eval->escrows[i]) continue;
        lock.key = op->key;
        lock.delta = op->delta;
        lock.minimum = op->minimum;
        lock.maximum = op->maximum;
        lock.journals = op->journal;
        lock.entries = op->journal ? op->value : SLICE_EMPTY;
        txn_lock_put(eval->apply, &lock);
    }
}

/* ---- ending ---- */

static bool find_lowest(const struct txn_evaluation *eval, struct slice key,
                        struct txn_lock *ret_lock) {
    const struct txn_lock_filter writes = {.writes_only = true};
    return txn_span_locks_find(eval, key, &writes, ret_lock);
}

/* The sum fits by invariant 1. Under commit timestamps that no router of ours would say it may not:
 * then it wraps, on every replica alike. */
static enum status stage_add(struct txn_overlay *overlay, const struct txn_lock *lock) {
    struct txn_overlay_key *key = txn_overlay_key(overlay, lock->key);
    struct slice text;
    txn_amount sum = 0;
    enum status status = txn_overlay_load(overlay, key);
    if (status != STATUS_OK) return status;
    if (txn_overlay_value(key, &text) && !txn_amount_parse(text, &sum)) return STATUS_CORRUPTION;
    (void)__builtin_add_overflow(sum, lock->delta, &sum);
    txn_overlay_stage_number(overlay, key, sum);
    if (lock->journals) txn_journal_stage(overlay, key, lock->delta, sum, lock->entries);
    return STATUS_OK;
}

/* No other add lies within the block of a group, unless a router that is not ours says so. Then
 * the key's timestamps still grow. */
static void commit_add(struct txn_apply *apply, uint64_t commit_ts) {
    uint64_t newest_ts = apply->overlay.staged_first->newest.commit_ts;
    txn_journal_commit(apply, max_u64(commit_ts, newest_ts + 1));
}

static enum status fold_members(struct txn_evaluation *eval, struct txn_lock lock) {
    struct txn_member_request none;
    struct txn_member_write write;
    struct decoder writes = txn_member_writes_open(&lock, &none);
    while (txn_member_write_next(&writes, &write)) {
        lock.delta = write.delta;
        lock.journals = write.journal;
        lock.entries = write.note;
        enum status status = stage_add(&eval->apply->overlay, &lock);
        if (status != STATUS_OK) return status;
        commit_add(eval->apply, lock.ts + write.member);
        eval->steps++;
        eval->apply->round_steps++;
    }
    return STATUS_OK;
}

/* Restores invariant 2. Adds of one timestamp make one version. */
static enum status fold(struct txn_evaluation *eval, struct slice key) {
    struct txn_apply *apply = eval->apply;
    struct txn_lock lock;
    bool found = find_lowest(eval, key, &lock);
    while (found && lock.kind == TXN_LOCK_ADDED) {
        eval->steps++;
        uint64_t commit_ts = lock.ts;
        enum status status =
            lock.members.len > 0 ? fold_members(eval, lock) : stage_add(&apply->overlay, &lock);
        if (status != STATUS_OK) return status;
        txn_lock_delete(apply, &lock);
        found = find_lowest(eval, key, &lock);
        if (apply->overlay.staged_first && (!found || lock.ts > commit_ts))
            commit_add(apply, commit_ts);
    }
    return STATUS_OK;
}

/* A group's adds that are alone on their key become versions without passing through the table. */
enum status txn_escrow_end(struct txn_evaluation *eval, struct txn_lock lock, uint64_t commit_ts) {
    txn_lock_delete(eval->apply, &lock);
    if (commit_ts > 0) {
        lock.kind = TXN_LOCK_ADDED;
        lock.ts = commit_ts;
        lock.request = 0; /* its record speaks for it now */
        struct txn_lock lowest;
        bool alone = lock.members.len > 0 && !find_lowest(eval, lock.key, &lowest);
        if (alone) return fold_members(eval, lock);
        txn_lock_put(eval->apply, &lock);
    }
    return fold(eval, lock.key);
}
