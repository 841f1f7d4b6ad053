#include "txn/locks/lock_rows.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "txn/locks/part_rows.h"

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
    txn_part_rows_flush(apply);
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

struct slice txn_lock_row_key(struct txn_apply *apply, const struct txn_lock *lock) {
    buf_clear(&apply->lock_key);
    txn_lock_encode_row_key(&apply->lock_key, lock);
    return slice_from_buf(&apply->lock_key);
}

/* The short form of txn_lock_row_key, without ever writing a reserved key's prefix. */
static struct txn_short_key short_row_key(struct txn_apply *apply, const struct txn_lock *lock) {
    const struct txn_short_key key = txn_key_shorten(lock->key);
    const struct txn_lock rest = {
        .key = key.rest, .locked_ts = lock->locked_ts, .kind = lock->kind};
    return (struct txn_short_key){txn_lock_row_key(apply, &rest), key.prefixed};
}

static void tell_observer(const struct txn_overlay *overlay, const struct txn_lock *lock) {
    if (!overlay->observer || lock->kind == TXN_LOCK_INTERVAL) return;
    if (lock->kind == TXN_LOCK_READ)
        overlay->observer->read_lock_changed(overlay->observer_ctx, lock->key);
    else
        overlay->observer->lock_changed(overlay->observer_ctx, lock->key);
}

/* Only the row of a PUT is ever read back, and only while the table has it. */
static void put_own_row(struct txn_apply *apply, enum txn_lock_kind kind, struct txn_lock_row row) {
    if (kind == TXN_LOCK_PUT) txn_overlay_know_lock(&apply->overlay, row.key, row.value);
    add_change(apply, row.key, row.value);
}

void txn_lock_put(struct txn_apply *apply, const struct txn_lock *lock) {
    buf_clear(&apply->lock_row);
    txn_lock_encode_row(&apply->lock_row, lock);
    struct slice row = slice_from_buf(&apply->lock_row);
    if (apply->packing)
        txn_part_row_add_lock(
            apply, apply->packing,
            (struct txn_packed_lock){.key = short_row_key(apply, lock), .value = row});
    else
        put_own_row(apply, lock->kind, (struct txn_lock_row){txn_lock_row_key(apply, lock), row});
    tell_observer(&apply->overlay, lock);
    txn_locks_add(apply->locks, lock);
}

enum status txn_lock_locate(struct txn_apply *apply, const struct txn_span *span,
                            const struct txn_lock *lock) {
    struct txn_part_row *row;
    if (!txn_span_contains(span, lock->part)) return STATUS_OK;
    return txn_part_row_load(apply, lock->part, &lock->id, &row);
}

/* NULL: the lock has a row of its own. */
static struct txn_packed_lock *find_packed(struct txn_apply *apply, const struct txn_lock *lock,
                                           struct txn_part_row **ret_row) {
    if (lock->kind == TXN_LOCK_ADDED) return NULL;
    *ret_row = txn_part_row_find(apply, lock->part, &lock->id);
    return *ret_row ? txn_part_row_lock(*ret_row, short_row_key(apply, lock)) : NULL;
}

void txn_lock_delete(struct txn_apply *apply, const struct txn_lock *lock) {
    struct txn_part_row *part_row = NULL;
    struct txn_packed_lock *packed = find_packed(apply, lock, &part_row);
    if (packed) {
        txn_part_row_remove_lock(apply, part_row, packed);
    } else {
        struct slice key = txn_lock_row_key(apply, lock);
        if (lock->kind == TXN_LOCK_PUT) txn_row_cache_remove(&apply->overlay.open_locks, key);
        add_change(apply, key, SLICE_EMPTY);
    }
    tell_observer(&apply->overlay, lock);
    txn_locks_remove(apply->locks, lock);
    apply->round_steps++;
}

enum status txn_lock_read_value(struct txn_apply *apply, struct txn_lock *lock) {
    struct txn_part_row *part_row = NULL;
    const struct txn_packed_lock *packed = find_packed(apply, lock, &part_row);
    struct slice row = packed ? packed->value : SLICE_EMPTY;
    struct txn_lock stored;
    enum status status =
        packed ? STATUS_OK
               : txn_overlay_read_lock(&apply->overlay, txn_lock_row_key(apply, lock), &row);
    if (status == STATUS_OK) status = txn_lock_decode_row(row, &stored);
    if (status != STATUS_OK) return status;
    lock->value = stored.value;
    lock->meta = stored.meta;
    apply->round_steps += row.len / TXN_STEP_BYTES;
    return STATUS_OK;
}

/* ---- splits ---- */

static enum status unpack_part(struct txn_apply *apply, struct slice part,
                               const struct txn_id *id) {
    struct txn_part_row *row;
    struct txn_lock lock;
    enum status status = txn_part_row_load(apply, part, id, &row);
    while (status == STATUS_OK && row->lock_count > 0) {
        status = txn_lock_decode_row(row->locks[0].value, &lock);
        if (status != STATUS_OK) break;
        struct slice key = txn_key_lengthen(&apply->overlay.arena, row->locks[0].key);
        put_own_row(apply, lock.kind, (struct txn_lock_row){key, row->locks[0].value});
        txn_part_row_remove_lock(apply, row, &row->locks[0]);
    }
    return status;
}

/* After merges, a range may have several parts of one transaction. They share no key. */
static enum status unpack_transaction(struct txn_apply *apply, const struct txn_span *span,
                                      const struct txn_id *id) {
    struct buf from = buf_from_slice(span->start);
    struct arena arena = {0};
    struct txn_lock lock;
    enum status status = STATUS_OK;
    while (status == STATUS_OK &&
           txn_locks_first_of(apply->locks, slice_from_buf(&from), span->end, id, &arena, &lock)) {
        if (txn_span_contains(span, lock.part)) status = unpack_part(apply, lock.part, id);
        buf_assign(&from, lock.key);
        buf_append_byte(&from, 0); /* the smallest key behind it */
        arena_reset(&arena);
    }
    arena_done(&arena);
    buf_done(&from);
    return status;
}

static void note_holder(void *ctx, const struct txn_lock *lock) {
    buf_append(ctx, slice_make(&lock->id, sizeof(lock->id)));
}

static enum status unpack_span(struct txn_apply *apply, const struct txn_span *span) {
    struct buf ids = {0};
    enum status status = STATUS_OK;
    txn_locks_each_holder(apply->locks, span->start, span->end, UINT64_MAX, note_holder, &ids);
    for (size_t at = 0; status == STATUS_OK && at < ids.len; at += sizeof(struct txn_id))
        status = unpack_transaction(apply, span, (const struct txn_id *)(ids.data + at));
    buf_done(&ids);
    return status;
}

enum status txn_apply_split(struct txn_apply *apply, const struct txn_span *span,
                            struct slice key) {
    struct txn_lock left;
    ASSERT(apply->batch);
    enum status status = unpack_span(apply, span);
    while (status == STATUS_OK &&
           txn_locks_covering(apply->locks, span->start, key, true, &apply->overlay.arena, &left)) {
        struct txn_lock right = left;
        txn_lock_delete(apply, &left);
        left.end = right.key = key;
        txn_lock_put(apply, &left);
        txn_lock_put(apply, &right);
    }
    return status;
}
