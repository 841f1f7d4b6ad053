/* RELEASE: the locks of a decided transaction become versions, or go. */
#include "txn/clear/clear.h"
#include "txn/group/members.h"
#include "txn/journal/journal.h"
#include "txn/locks/escrow.h"
#include "txn/locks/lock_rows.h"
#include "txn/participant/phases.h"

static enum status write_version(struct txn_evaluation *eval, struct txn_lock *lock,
                                 uint64_t commit_ts) {
    struct txn_apply *apply = eval->apply;
    struct txn_overlay *overlay = &apply->overlay;
    struct txn_overlay_key *key = txn_overlay_key(overlay, lock->key);
    bool puts = lock->kind == TXN_LOCK_PUT;
    enum status status = puts || lock->journals ? txn_lock_read_value(apply, lock) : STATUS_OK;
    /* Deleting what is not there leaves no trace, on every replica alike. */
    if (status == STATUS_OK && (!puts || lock->journals)) status = txn_overlay_load(overlay, key);
    if (status != STATUS_OK) return status;
    txn_overlay_stage(overlay, key, puts ? MVCC_PUT : MVCC_DELETE, lock->value);
    key->staged_meta = lock->meta;
    key->staged_lifetime.deadline_ms = txn_evaluation_deadline(eval, lock->lifetime, commit_ts);
    if (eval->noted_ts > 0 && slice_equal(lock->key, eval->command->part->anchor))
        txn_evaluation_stage_record(eval);
    status = txn_journal_unpack(overlay, key, lock->entries);
    if (status == STATUS_OK) txn_journal_commit(apply, commit_ts);
    return status;
}

static enum status remove_lock(struct txn_evaluation *eval, struct txn_lock *lock,
                               uint64_t commit_ts) {
    if (commit_ts > 0 && lock->members.len > 0) return txn_group_commit_lock(eval, lock, commit_ts);
    if (lock->kind == TXN_LOCK_ESCROW) return txn_escrow_end(eval, *lock, commit_ts);
    bool writes = commit_ts > 0 && lock->kind < TXN_LOCK_READ;
    enum status status = writes ? write_version(eval, lock, commit_ts) : STATUS_OK;
    if (commit_ts > 0 && lock->kind == TXN_LOCK_CLEAR)
        status = txn_clear_commit(eval, lock, commit_ts);
    txn_lock_delete(eval->apply, lock);
    return status;
}

/* No router of ours commits below a lock. One that knows no groups sends no decision. */
static bool can_remove(const struct txn_evaluation *eval, const struct txn_lock *lock,
                       uint64_t commit_ts) {
    if (commit_ts == 0) return true;
    return lock->members.len > 0 ? txn_group_can_commit(eval, lock, commit_ts)
                                 : commit_ts >= lock->ts;
}

/* Whatever the budget says: from now on the request's record speaks for the attempt. */
static enum status unlock_anchor(struct txn_evaluation *eval, uint64_t commit_ts) {
    const struct txn_part *part = eval->command->part;
    struct txn_lock lock;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && txn_span_locks_first_of(eval, part->anchor, eval->arena, &lock) &&
           slice_equal(lock.key, part->anchor) && lock.kind != TXN_LOCK_CLEAR &&
           can_remove(eval, &lock, commit_ts))
        status = remove_lock(eval, &lock, commit_ts);
    return status;
}

static bool is_budget_spent(const struct txn_evaluation *eval) {
    return eval->command->part->budgeted &&
           eval->steps > eval->apply->steps_max / TXN_RELEASE_SHARE;
}

/* A merge may have brought the locks of another part, whose record an early release leaves alone.
 */
static bool is_of_another_part(const struct txn_part *part, const struct txn_lock *lock) {
    return part->early && part->phase == TXN_RELEASE && !slice_equal(lock->part, part->key);
}

/* A clear goes after the transaction's other locks in its span, so that no key is first deleted
 * and then written at one timestamp. */
static void prefer_inner(struct txn_evaluation *eval, struct arena *arena, struct txn_lock *lock) {
    if (lock->kind != TXN_LOCK_CLEAR) return;
    struct txn_lock inner;
    uint8_t *behind = arena_alloc(arena, lock->key.len + 1);
    memcpy(behind, lock->key.data, lock->key.len);
    behind[lock->key.len] = 0;
    if (txn_span_locks_first_of(eval, slice_make(behind, lock->key.len + 1), arena, &inner) &&
        txn_lock_covers(lock, inner.key) && slice_equal(inner.part, lock->part))
        *lock = inner;
}

/* The locks that the transaction has in this range become versions of `commit_ts`; 0: they go. In
 * key order, as far as the budget goes. An excerpt of a decision is for its own part alone. */
enum status txn_remove_locks(struct txn_evaluation *eval, uint64_t commit_ts) {
    const struct txn_part *part = eval->command->part;
    struct arena *walked = &eval->apply->walked_lock;
    struct buf *passed = &eval->apply->walked_key;
    struct slice start = eval->decision.excerpt ? part->from : eval->span->start;
    struct txn_lock lock;
    enum status status = STATUS_OK;
    arena_reset(walked);
    while (status == STATUS_OK && txn_span_locks_first_of(eval, start, walked, &lock)) {
        bool is_passed = eval->decision.excerpt && !slice_equal(lock.part, part->key);
        if (!is_passed && !can_remove(eval, &lock, commit_ts)) break;
        if (is_budget_spent(eval) || is_of_another_part(part, &lock)) {
            eval->unreleased = arena_copy(eval->arena, lock.key);
            return part->phase == TXN_FINISH ? unlock_anchor(eval, commit_ts) : STATUS_OK;
        }
        if (is_passed) {
            buf_assign(passed, lock.key);
            buf_append_byte(passed, 0); /* the smallest key behind it */
            start = slice_from_buf(passed);
        } else {
            prefer_inner(eval, walked, &lock);
            status = remove_lock(eval, &lock, commit_ts);
        }
        eval->steps += 1 + (lock.value.len + lock.members.len + lock.entries.len) / TXN_STEP_BYTES;
        arena_reset(walked);
    }
    return status;
}

static void mark_released_early(const struct txn_evaluation *eval,
                                const struct part_record *record) {
    struct buf detail = {0};
    encode_bytes(&detail, eval->command->part->anchor);
    buf_append(&detail, record->detail);
    txn_record_write(eval, RELEASED_EARLY, record->ts, slice_from_buf(&detail));
    buf_done(&detail);
}

/* Locks go only in one step with the change of their record. Where that is not in its part's row
 * here, nothing happens, the answer names no span, and the plain RELEASE does it all. */
static enum status release_early(struct txn_evaluation *eval) {
    const struct txn_part *part = eval->command->part;
    struct part_record record;
    txn_answer(eval, TXN_DONE, part->commit_ts);
    if (!txn_span_contains(eval->span, part->key) || !txn_record_is_open(eval)) return STATUS_OK;
    enum status status = txn_record_read(eval, &record);
    if (status != STATUS_OK || record.state != PREWRITTEN) return status;
    mark_released_early(eval, &record);
    status = txn_remove_locks(eval, part->commit_ts);
    txn_answer_span(eval);
    return status;
}

enum status txn_release(struct txn_evaluation *eval) {
    const struct txn_part *part = eval->command->part;
    if (part->early) return release_early(eval);
    txn_group_take_decision(eval, part->decision, part->commit_ts);
    enum status status = txn_remove_locks(eval, part->commit_ts);
    if (status != STATUS_OK) return status;
    /* The record at the anchor is FINISH's and FORGET's. */
    if (!slice_equal(part->key, part->anchor) && txn_span_contains(eval->span, part->key))
        txn_record_end(eval);
    txn_answer(eval, TXN_DONE, part->commit_ts);
    txn_answer_span(eval);
    return STATUS_OK;
}
