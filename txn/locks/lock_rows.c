#include "txn/locks/lock_rows.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "storage/clears/clears.h"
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

/* ---- parts ---- */

/* An empty row forgets its form, as it does on a replica whose round ends here. */
static void note_change(struct txn_apply *apply, struct txn_open_part *part) {
    if (txn_open_part_is_empty(part)) part->short_keys = false;
    if (part->changed) return;
    part->changed = true;
    part->next_changed = apply->changed_parts;
    apply->changed_parts = part;
}

struct txn_open_part *txn_own_part(const struct txn_evaluation *eval) {
    const struct txn_part *header = eval->command->part;
    ASSERT(txn_overlay_reaches(&eval->apply->overlay, header->key));
    return txn_open_part_find(eval->apply->all_locks, header->key, &header->id,
                              &eval->apply->lock_key);
}

struct txn_open_part *txn_own_part_change(const struct txn_evaluation *eval) {
    const struct txn_part *header = eval->command->part;
    struct txn_open_part *part = txn_own_part(eval);
    if (!part) part = txn_open_part_new(eval->apply->all_locks, header->key, &header->id);
    note_change(eval->apply, part);
    return part;
}

void txn_packing_begin(const struct txn_evaluation *eval) {
    eval->apply->packing = txn_own_part_change(eval);
    eval->apply->packed_before = eval->apply->packing->lock_count;
}

void txn_packing_end(struct txn_apply *apply) {
    if (apply->packing)
        txn_open_part_publish(apply->all_locks, apply->packing, apply->packed_before);
    apply->packing = NULL;
}

static void flush_part(struct txn_apply *apply, struct txn_open_part *part) {
    bool is_empty = txn_open_part_is_empty(part);
    if (!is_empty || part->stored) {
        buf_clear(&apply->lock_key);
        txn_part_row_encode_key(&apply->lock_key, txn_key_whole(part->key, &apply->whole_key),
                                &part->id);
    }
    if (!is_empty) {
        buf_clear(&apply->part_row);
        txn_part_row_encode(&apply->part_row, part, &apply->lock_row);
        storage_batch_put(apply->batch, STORAGE_LOCK, slice_from_buf(&apply->lock_key),
                          slice_from_buf(&apply->part_row));
    } else if (part->stored) {
        storage_batch_delete(apply->batch, STORAGE_LOCK, slice_from_buf(&apply->lock_key));
    }
    part->stored = true;
    part->changed = false;
    if (is_empty) txn_open_part_free(apply->all_locks, part);
}

/* ---- locks ---- */

/* A row that came and went within the round, as most held-back adds do, never reaches the engine.
 * The others reach it in order, which shortens its search for their places. */
void txn_apply_flush(struct txn_apply *apply) {
    struct txn_lock_change *changes = apply->lock_changes;
    size_t count = apply->lock_change_count;
    for (struct txn_open_part *part; (part = apply->changed_parts);) {
        apply->changed_parts = part->next_changed;
        flush_part(apply, part);
    }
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

static void tell_observer(const struct txn_overlay *overlay, const struct txn_lock *lock) {
    if (!overlay->observer || lock->kind == TXN_LOCK_INTERVAL) return;
    if (lock->kind == TXN_LOCK_CLEAR)
        overlay->observer->span_changed(overlay->observer_ctx, lock->key, lock->end, 0);
    else if (lock->kind == TXN_LOCK_READ)
        overlay->observer->read_lock_changed(overlay->observer_ctx, lock->key);
    else
        overlay->observer->lock_changed(overlay->observer_ctx, lock->key);
    if (lock->journals) overlay->observer->head_changed(overlay->observer_ctx, lock->key, lock->ts);
}

/* Only the row of a PUT is ever read back, and only while the table has it. */
static void put_own_row(struct txn_apply *apply, const struct txn_lock *lock) {
    buf_clear(&apply->lock_row);
    txn_lock_encode_row(&apply->lock_row, lock);
    struct slice key = txn_lock_row_key(apply, lock), row = slice_from_buf(&apply->lock_row);
    if (lock->kind == TXN_LOCK_PUT) txn_overlay_know_lock(&apply->overlay, key, row);
    add_change(apply, key, row);
}

void txn_lock_put(struct txn_apply *apply, const struct txn_lock *lock) {
    ASSERT(txn_overlay_reaches(&apply->overlay, lock->key));
    tell_observer(&apply->overlay, lock);
    apply->round_locks++;
    if (apply->packing) {
        txn_open_part_add(apply->all_locks, apply->packing, lock);
        return;
    }
    put_own_row(apply, lock);
    txn_locks_add(apply->all_locks, lock);
}

void txn_lock_delete(struct txn_apply *apply, const struct txn_lock *lock) {
    ASSERT(txn_overlay_reaches(&apply->overlay, lock->key));
    tell_observer(&apply->overlay, lock);
    struct txn_open_part *part = txn_locks_remove(apply->all_locks, lock);
    apply->round_steps++;
    apply->round_locks++;
    if (part) {
        note_change(apply, part);
        return;
    }
    struct slice key = txn_lock_row_key(apply, lock);
    if (lock->kind == TXN_LOCK_PUT) txn_row_cache_remove(&apply->overlay.open_locks, key);
    add_change(apply, key, SLICE_EMPTY);
}

static enum status read_own_row(struct txn_apply *apply, struct txn_lock *lock) {
    struct slice row;
    struct txn_lock stored;
    enum status status =
        txn_overlay_read_lock(&apply->overlay, txn_lock_row_key(apply, lock), &row);
    if (status == STATUS_OK) status = txn_lock_decode_row(row, &stored);
    if (status == STATUS_OK) lock->value = stored.value;
    return status;
}

enum status txn_lock_read_value(struct txn_apply *apply, struct txn_lock *lock) {
    bool is_known = txn_locks_fetch_value(apply->all_locks, &apply->overlay.arena, lock);
    enum status status =
        is_known || lock->kind != TXN_LOCK_PUT ? STATUS_OK : read_own_row(apply, lock);
    apply->round_steps += (lock->value.len + lock->entries.len) / TXN_STEP_BYTES;
    return status;
}

/* ---- splits ---- */

static void unpack_part(struct txn_apply *apply, struct txn_open_part *part) {
    if (part->lock_count == 0) return;
    for (size_t i = 0; i < part->lock_count; i++) {
        struct txn_lock lock = *part->locks[i];
        lock.key =
            txn_key_whole((struct txn_short_key){lock.key, lock.key_prefixed}, &apply->whole_key);
        put_own_row(apply, &lock);
    }
    txn_open_part_unpack(apply->all_locks, part);
    note_change(apply, part);
}

static void unpack_span(struct txn_apply *apply, const struct txn_span *span) {
    struct buf list = {0};
    txn_open_parts_list(apply->all_locks, span->start, span->end, &list);
    struct txn_open_part **parts = (struct txn_open_part **)list.data;
    for (size_t i = 0; i < list.len / sizeof(struct txn_open_part *); i++)
        unpack_part(apply, parts[i]);
    buf_done(&list);
}

void txn_apply_split(struct txn_apply *apply, const struct txn_span *span, struct slice key) {
    struct txn_lock left;
    ASSERT(apply->batch);
    apply->overlay.span = span;
    unpack_span(apply, span);
    while (txn_locks_covering(apply->all_locks, span->start, key, true, &apply->overlay.arena,
                              &left) ||
           txn_locks_clear_across(apply->all_locks, key, &apply->overlay.arena, &left)) {
        struct txn_lock right = left;
        txn_lock_delete(apply, &left);
        left.end = right.key = key;
        txn_lock_put(apply, &left);
        txn_lock_put(apply, &right);
    }
    storage_clears_split(apply->overlay.reader.engine, apply->batch, key);
    apply->overlay.span = NULL;
}
