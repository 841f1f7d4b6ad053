/* What the phases of a transaction read beside a plain command's rows (txn/wants.h). */
#include "txn/locks/lock_rows.h"
#include "txn/locks/member_writes.h"
#include "txn/locks/part_rows.h"
#include "txn/participant/phases.h"

static bool want(const struct txn_wants *wants, enum txn_want_kind kind, struct slice key) {
    return wants->each(wants->ctx, &(struct txn_want){.kind = kind, .key = key});
}

/* A row that the round knows spares other wants. `ret_row`: NULL if it does not. */
static bool want_part_row(const struct txn_wants *wants, struct slice part,
                          struct txn_part_row **ret_row) {
    struct txn_apply *apply = wants->eval->apply;
    const struct txn_id *id = &wants->eval->command->part->id;
    *ret_row = txn_part_row_find(apply, part, id);
    if (*ret_row) return true;
    if (!want(wants, TXN_WANT_LOCK, slice_from_buf(&apply->part_row))) return false;
    /* A row that cannot be decoded is the evaluation's to report. */
    if (wants->are_read && txn_part_row_load(apply, part, id, ret_row) != STATUS_OK)
        *ret_row = NULL;
    return true;
}

/* As txn_record_read. */
static bool want_record(const struct txn_wants *wants) {
    struct txn_part_row *row;
    if (!want_part_row(wants, wants->eval->command->part->key, &row)) return false;
    return (row && row->record.len > 0) || want(wants, TXN_WANT_PART, txn_record_key(wants->eval));
}

/* As remove_lock in release.c. */
static bool want_for_lock(const struct txn_wants *wants, const struct txn_lock *lock) {
    const struct txn_evaluation *eval = wants->eval;
    struct txn_part_row *row = NULL;
    bool commits = eval->command->part->commit_ts > 0;
    if (txn_span_contains(eval->span, lock->part) && !want_part_row(wants, lock->part, &row))
        return false;
    if (lock->kind == TXN_LOCK_ESCROW || (commits && lock->kind == TXN_LOCK_DELETE))
        return want(wants, TXN_WANT_NEWEST, lock->key);
    if (lock->members.len > 0)
        return txn_members_only_put(lock) || want(wants, TXN_WANT_NEWEST, lock->key);
    if (!commits || lock->kind != TXN_LOCK_PUT) return true;
    struct slice key = txn_lock_row_key(eval->apply, lock);
    return (row && txn_part_row_lock(row, txn_key_shorten(key))) || want(wants, TXN_WANT_LOCK, key);
}

/* A key that the transaction has guarded may have its escrow, too. */
static bool want_behind_guard(const struct txn_wants *wants, const struct txn_lock *first) {
    const struct txn_evaluation *eval = wants->eval;
    const struct txn_lock_filter writes = {.writes_only = true};
    struct txn_lock lock;
    if (first->kind != TXN_LOCK_READ && first->kind != TXN_LOCK_INTERVAL) return true;
    return !txn_locks_find(eval->apply->locks, first->key, &writes, eval->arena, &lock) ||
           want_for_lock(wants, &lock);
}

/* The first `keys_max` keys from `start` on that the transaction has locked. */
static bool want_for_locks(const struct txn_wants *wants, struct slice start, uint64_t keys_max) {
    const struct txn_evaluation *eval = wants->eval;
    struct txn_apply *apply = eval->apply;
    struct txn_lock lock;
    for (uint64_t keys = 0; keys < keys_max; keys++) {
        arena_reset(&apply->walked_lock);
        if (!txn_locks_first_unread_of(eval->apply->locks, start, eval->span->end,
                                       eval->command->part, &apply->walked_lock, &lock))
            break;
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
    if (!part->budgeted) return want_for_locks(wants, eval->span->start, UINT64_MAX);
    uint64_t keys_max = eval->apply->steps_max / TXN_RELEASE_SHARE + 1;
    return want_for_locks(wants, eval->span->start, keys_max) &&
           (part->phase != TXN_FINISH || want_for_locks(wants, part->anchor, 1));
}

bool txn_part_wants(const struct txn_wants *wants) {
    const struct txn_evaluation *eval = wants->eval;
    const struct txn_part *part = eval->command->part;
    struct txn_part_row *row;
    switch (part->phase) {
    case TXN_HEARTBEAT:
    case TXN_HEARTBEATS:
        return true;
    case TXN_PUSH:
        return want(wants, TXN_WANT_PART, txn_heartbeat_key(eval)) && want_record(wants);
    case TXN_FINISH:
        return want_record(wants) && want_for_removal(wants);
    case TXN_RELEASE:
        if (txn_span_contains(eval->span, part->key) && !want_part_row(wants, part->key, &row))
            return false;
        return want_for_removal(wants);
    default:
        return want_record(wants);
    }
}
