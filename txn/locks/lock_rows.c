#include "txn/locks/lock_rows.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"

/* Its bytes lie in the round's arena. The changes of one row are puts and deletions in turn. */
struct txn_lock_change {
    struct slice key, row; /* empty row: deleted */
    size_t sequence;
};

static void add_change(struct txn_apply *apply, struct slice key, struct slice row) {
    struct arena *arena = &apply->overlay.arena;
    size_t at = apply->lock_change_count++;
    MEMORY_RESERVE(apply->lock_changes, apply->lock_change_cap, at + 1);
    apply->lock_changes[at] = (struct txn_lock_change){
        .key = arena_copy(arena, key), .row = arena_copy(arena, row), .sequence = at};
}

static int compare_changes(const void *a, const void *b) {
    const struct txn_lock_change *left = a, *right = b;
    int order = slice_compare(left->key, right->key);
    return order != 0 ? order
                      : (left->sequence > right->sequence) - (left->sequence < right->sequence);
}

/* A row that came and went within the round, as most held-back adds do, never reaches the engine.
 * The others reach it in order, which shortens its search for their places. */
void txn_apply_flush(struct txn_apply *apply) {
    struct txn_lock_change *changes = apply->lock_changes;
    size_t count = apply->lock_change_count;
    if (count == 0) return;
    qsort(changes, count, sizeof(*changes), compare_changes);
    for (size_t at = 0; at < count; at++) {
        bool was_stored = changes[at].row.len == 0;
        while (at + 1 < count && slice_equal(changes[at].key, changes[at + 1].key))
            at++;
        if (changes[at].row.len > 0)
            storage_batch_put(apply->batch, STORAGE_LOCK, changes[at].key, changes[at].row);
        else if (was_stored)
            storage_batch_delete(apply->batch, STORAGE_LOCK, changes[at].key);
    }
    apply->lock_change_count = 0;
}

static struct slice row_key(struct txn_apply *apply, const struct txn_lock *lock) {
    buf_clear(&apply->lock_key);
    txn_lock_encode_row_key(&apply->lock_key, lock);
    return slice_from_buf(&apply->lock_key);
}

static void tell_observer(const struct txn_overlay *overlay, const struct txn_lock *lock) {
    if (overlay->observer && lock->kind != TXN_LOCK_READ && lock->kind != TXN_LOCK_INTERVAL)
        overlay->observer->lock_changed(overlay->observer_ctx, lock->key);
}

/* Only the row of a PUT is ever read back, and only while the table has it. */
void txn_lock_put(struct txn_apply *apply, const struct txn_lock *lock) {
    buf_clear(&apply->lock_row);
    txn_lock_encode_row(&apply->lock_row, lock);
    struct slice key = row_key(apply, lock), row = slice_from_buf(&apply->lock_row);
    if (lock->kind == TXN_LOCK_PUT) txn_overlay_know_lock(&apply->overlay, key, row);
    add_change(apply, key, row);
    tell_observer(&apply->overlay, lock);
    txn_locks_add(apply->locks, lock);
}

void txn_lock_delete(struct txn_apply *apply, const struct txn_lock *lock) {
    struct slice key = row_key(apply, lock);
    if (lock->kind == TXN_LOCK_PUT) txn_row_cache_remove(&apply->overlay.open_locks, key);
    add_change(apply, key, SLICE_EMPTY);
    tell_observer(&apply->overlay, lock);
    txn_locks_remove(apply->locks, lock);
    apply->round_steps++;
}

enum status txn_lock_read_value(struct txn_apply *apply, struct txn_lock *lock) {
    struct slice row;
    struct txn_lock stored;
    enum status status = txn_overlay_read_lock(&apply->overlay, row_key(apply, lock), &row);
    if (status == STATUS_OK) status = txn_lock_decode_row(row, &stored);
    if (status != STATUS_OK) return status;
    lock->value = stored.value;
    apply->round_steps += row.len / TXN_STEP_BYTES;
    return STATUS_OK;
}

void txn_apply_split(struct txn_apply *apply, struct slice start, struct slice key) {
    struct txn_lock left;
    ASSERT(apply->batch);
    while (txn_locks_covering(apply->locks, start, key, true, &apply->overlay.arena, &left)) {
        struct txn_lock right = left;
        txn_lock_delete(apply, &left);
        left.end = right.key = key;
        txn_lock_put(apply, &left);
        txn_lock_put(apply, &right);
    }
}
