/* What the phases of a transaction read beside a plain command's rows (txn/wants.h). */
#include "base/memory.h"
#include "txn/locks/lock_rows.h"
#include "txn/locks/member_writes.h"
#include "txn/participant/phases.h"

#define LOCKS_AHEAD 2U
#define PREFETCHED_LOCK_BYTES 640U /* about all that the table has of one */

static bool want(const struct txn_wants *wants, enum txn_want_kind kind, struct slice key) {
    return wants->each(wants->ctx, &(struct txn_want){.kind = kind, .key = key});
}

/* As txn_record_read. */
static bool want_record(const struct txn_wants *wants) {
    return txn_record_is_open(wants->eval) ||
           want(wants, TXN_WANT_PART, txn_record_key(wants->eval));
}

/* As remove_lock in release.c. */
static bool want_for_lock(const struct txn_wants *wants, struct txn_lock *lock) {
    struct txn_apply *apply = wants->eval->apply;
    bool commits = wants->eval->command->part->commit_ts > 0;
    if (commits && lock->journals && !want(wants, TXN_WANT_NEWEST, lock->key)) return false;
    if (lock->kind == TXN_LOCK_ESCROW || (commits && lock->kind == TXN_LOCK_DELETE))
        return want(wants, TXN_WANT_NEWEST, lock->key);
    if (lock->members.len > 0)
        return txn_members_only_put(lock) || want(wants, TXN_WANT_NEWEST, lock->key);
    return !commits || lock->kind != TXN_LOCK_PUT ||
           txn_span_locks_fetch_value(wants->eval, &apply->walked_lock, lock) ||
           want(wants, TXN_WANT_LOCK, txn_lock_row_key(apply, lock));
}

/* The command's own part, if the locks in its row are a group's. */
static const struct txn_open_part *own_group(const struct txn_evaluation *eval) {
    if (!txn_span_contains(eval->span, eval->command->part->key)) return NULL;
    const struct txn_open_part *part = txn_own_part(eval);
    return part && part->lock_count > 0 && part->locks[0]->members.len > 0 ? part : NULL;
}

static bool want_for_group(const struct txn_wants *wants) {
    const struct txn_open_part *group = own_group(wants->eval);
    for (size_t i = 0; group && i < group->lock_count; i++) {
        if (i + LOCKS_AHEAD < group->lock_count)
            memory_prefetch(group->locks[i + LOCKS_AHEAD], PREFETCHED_LOCK_BYTES);
        const struct txn_lock *lock = group->locks[i];
        const struct txn_short_key key = {lock->key, lock->key_prefixed};
        if (!txn_members_only_put(lock) &&
            !want(wants, TXN_WANT_NEWEST, txn_key_whole(key, &wants->eval->apply->whole_key)))
            return false;
    }
    return true;
}

/* A key that the transaction has guarded may have its escrow, too. */
static bool want_behind_guard(const struct txn_wants *wants, const struct txn_lock *first) {
    const struct txn_evaluation *eval = wants->eval;
    const struct txn_lock_filter writes = {.writes_only = true};
    struct txn_lock lock;
    if (first->kind != TXN_LOCK_READ && first->kind != TXN_LOCK_INTERVAL) return true;
    return !txn_span_locks_find(eval, first->key, &writes, &lock) || want_for_lock(wants, &lock);
}

/* The first `keys_max` keys from `start` on that the transaction has locked. */
static bool want_for_locks(const struct txn_wants *wants, struct slice start, uint64_t keys_max) {
    const struct txn_evaluation *eval = wants->eval;
    struct txn_apply *apply = eval->apply;
    const struct txn_open_part *group = own_group(eval);
    struct txn_lock lock;
    for (uint64_t keys = 0; keys < keys_max; keys++) {
        arena_reset(&apply->walked_lock);
        if (!txn_span_locks_first_beside(eval, start, group, &apply->walked_lock, &lock)) break;
        if (!want_for_lock(wants, &lock) || !want_behind_guard(wants, &lock)) return false;
        buf_assign(&apply->walked_key, lock.key);
        buf_append_byte(&apply->walked_key, 0);
        start = slice_from_buf(&apply->walked_key);
    }
    return true;
}

static bool want_for_removal(const struct txn_wants *wants) {
    const struct txn_evaluation *eval = wants->eval;
    const struct txn_part *part = eval->command->part;
    if (!want_for_group(wants)) return false;
    struct slice start = txn_decision_is_excerpt(part->decision) ? part->from : eval->span->start;
    if (!part->budgeted) return want_for_locks(wants, start, UINT64_MAX);
    uint64_t keys_max = eval->apply->steps_max / TXN_RELEASE_SHARE + 1;
    return want_for_locks(wants, start, keys_max) &&
           (part->phase != TXN_FINISH || want_for_locks(wants, part->anchor, 1));
}

bool txn_part_wants(const struct txn_wants *wants) {
    const struct txn_evaluation *eval = wants->eval;
    const struct txn_part *part = eval->command->part;
    switch (part->phase) {
    case TXN_HEARTBEAT:
    case TXN_HEARTBEATS:
        return true;
    case TXN_PUSH:
        return want(wants, TXN_WANT_PART, txn_heartbeat_key(eval)) && want_record(wants);
    case TXN_FINISH:
        return want_record(wants) && want_for_removal(wants);
    case TXN_RELEASE:
        return want_for_removal(wants);
    default:
        return want_record(wants);
    }
}
