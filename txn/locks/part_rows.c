#include "txn/locks/part_rows.h"

#include "base/containers/list.h"
#include "txn/evaluation.h"

#define PART_ROW_FORMAT_VERSION 3u

void txn_part_row_encode_key(struct buf *out, struct slice part, const struct txn_id *id) {
    mvcc_encode_key(out, part);
    encode_u8(out, MVCC_TAG_TRANSACTION);
    buf_append(out, slice_make(id->bytes, sizeof(id->bytes)));
}

bool txn_part_row_decode_id(struct slice suffix, struct txn_id *ret_id) {
    if (suffix.len != 1 + sizeof(ret_id->bytes) || suffix.data[0] != MVCC_TAG_TRANSACTION)
        return false;
    memcpy(ret_id->bytes, suffix.data + 1, sizeof(ret_id->bytes));
    return true;
}

static void encode(struct buf *out, const struct txn_part_row *row) {
    encode_u8(out, PART_ROW_FORMAT_VERSION);
    encode_bytes(out, row->record);
    for (uint32_t i = 0; i < row->lock_count; i++) {
        encode_bytes(out, row->locks[i].key);
        encode_bytes(out, row->locks[i].value);
    }
}

static bool is_empty(const struct txn_part_row *row) {
    return row->record.len == 0 && row->lock_count == 0;
}

static void append_lock(struct txn_part_row *row, struct arena *arena, struct txn_lock_row lock) {
    if (row->lock_count == row->lock_cap) {
        row->lock_cap = 4 * row->lock_cap + 4;
        struct txn_lock_row *grown = ARENA_NEW_ARRAY(arena, struct txn_lock_row, row->lock_cap);
        if (row->lock_count > 0) memcpy(grown, row->locks, row->lock_count * sizeof(*grown));
        row->locks = grown;
    }
    row->locks[row->lock_count++] = lock;
}

enum status txn_part_row_decode(struct slice value, struct arena *arena,
                                struct txn_part_row *ret_row) {
    struct decoder in = decoder_make(value);
    uint8_t version = decode_u8(&in);
    if (in.failed) return STATUS_CORRUPTION;
    if (version != PART_ROW_FORMAT_VERSION) return STATUS_UNSUPPORTED;
    *ret_row = (struct txn_part_row){.record = decode_bytes(&in), .stored = true};
    while (!in.failed && decoder_left(&in) > 0) {
        struct txn_lock_row lock = {.key = decode_bytes(&in)};
        lock.value = decode_bytes(&in);
        if (arena)
            append_lock(ret_row, arena, lock);
        else
            ret_row->lock_count++;
    }
    return decoder_finished(&in) && !is_empty(ret_row) ? STATUS_OK : STATUS_CORRUPTION;
}

/* Leaves the row's key in apply->part_row. */
struct txn_part_row *txn_part_row_find(struct txn_apply *apply, struct slice part,
                                       const struct txn_id *id) {
    buf_clear(&apply->part_row);
    txn_part_row_encode_key(&apply->part_row, part, id);
    struct bytesmap_node *node = bytesmap_get(&apply->part_rows, slice_from_buf(&apply->part_row));
    return node ? CONTAINER_OF(node, struct txn_part_row, node) : NULL;
}

enum status txn_part_row_load(struct txn_apply *apply, struct slice part, const struct txn_id *id,
                              struct txn_part_row **ret_row) {
    struct arena *arena = &apply->overlay.arena;
    struct txn_part_row *row = txn_part_row_find(apply, part, id);
    if (!row) {
        struct slice key = arena_copy(arena, slice_from_buf(&apply->part_row)), value;
        row = arena_alloc(arena, sizeof(*row));
        *row = (struct txn_part_row){0};
        enum status status = txn_overlay_read_lock(&apply->overlay, key, &value);
        if (status == STATUS_OK && value.len > 0) status = txn_part_row_decode(value, arena, row);
        if (status != STATUS_OK) return status;
        bytesmap_put(&apply->part_rows, &row->node, key);
    }
    *ret_row = row;
    return STATUS_OK;
}

static void note_change(struct txn_apply *apply, struct txn_part_row *row) {
    if (row->changed) return;
    row->changed = true;
    row->next_changed = apply->changed_part_rows;
    apply->changed_part_rows = row;
}

void txn_part_row_set_record(struct txn_apply *apply, struct txn_part_row *row,
                             struct slice record) {
    row->record = arena_copy(&apply->overlay.arena, record);
    note_change(apply, row);
}

void txn_part_row_add_lock(struct txn_apply *apply, struct txn_part_row *row,
                           struct txn_lock_row lock) {
    struct arena *arena = &apply->overlay.arena;
    append_lock(row, arena,
                (struct txn_lock_row){arena_copy(arena, lock.key), arena_copy(arena, lock.value)});
    note_change(apply, row);
}

struct txn_lock_row *txn_part_row_lock(struct txn_part_row *row, struct slice lock_key) {
    for (uint32_t i = 0; i < row->lock_count; i++)
        if (slice_equal(row->locks[i].key, lock_key)) return &row->locks[i];
    return NULL;
}

void txn_part_row_remove_lock(struct txn_apply *apply, struct txn_part_row *row,
                              struct txn_lock_row *lock) {
    *lock = row->locks[--row->lock_count];
    note_change(apply, row);
}

void txn_part_rows_flush(struct txn_apply *apply) {
    for (struct txn_part_row *row = apply->changed_part_rows; row; row = row->next_changed) {
        struct slice key = row->node.key;
        if (!is_empty(row)) {
            buf_clear(&apply->part_row);
            encode(&apply->part_row, row);
            storage_batch_put(apply->batch, STORAGE_LOCK, key, slice_from_buf(&apply->part_row));
            txn_row_cache_put(&apply->overlay.open_locks, key, slice_from_buf(&apply->part_row));
        } else if (row->stored) {
            storage_batch_delete(apply->batch, STORAGE_LOCK, key);
            txn_row_cache_remove(&apply->overlay.open_locks, key);
        }
        row->stored = !is_empty(row);
        row->changed = false;
    }
    apply->changed_part_rows = NULL;
}
