#include "txn/locks/part_rows.h"

#include "base/containers/list.h"
#include "txn/evaluation.h"

#define PART_ROW_FORMAT_VERSION 3u
#define PART_ROW_FORMAT_SHORT 0x83U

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
    encode_u8(out, row->short_keys ? PART_ROW_FORMAT_SHORT : PART_ROW_FORMAT_VERSION);
    if (row->short_keys)
        txn_fold_field(out, row->record);
    else
        encode_bytes(out, row->record);
    for (uint32_t i = 0; i < row->lock_count; i++) {
        if (row->short_keys)
            txn_short_key_encode(out, row->locks[i].key);
        else
            txn_short_key_encode_long(out, row->locks[i].key);
        encode_bytes(out, row->locks[i].value);
    }
}

static bool is_empty(const struct txn_part_row *row) {
    return row->record.len == 0 && row->lock_count == 0;
}

static void append_lock(struct txn_part_row *row, struct arena *arena,
                        struct txn_packed_lock lock) {
    if (row->lock_count == row->lock_cap) {
        row->lock_cap = 4 * row->lock_cap + 4;
        struct txn_packed_lock *grown =
            ARENA_NEW_ARRAY(arena, struct txn_packed_lock, row->lock_cap);
        if (row->lock_count > 0) memcpy(grown, row->locks, row->lock_count * sizeof(*grown));
        row->locks = grown;
    }
    lock.hash = checksum64(lock.key.rest);
    row->locks[row->lock_count++] = lock;
}

enum status txn_part_row_decode(struct slice value, struct arena *arena,
                                struct txn_part_row *ret_row) {
    struct decoder in = decoder_make(value);
    uint8_t version = decode_u8(&in);
    if (in.failed) return STATUS_CORRUPTION;
    bool short_keys = version == PART_ROW_FORMAT_SHORT;
    if (version != PART_ROW_FORMAT_VERSION && !short_keys) return STATUS_UNSUPPORTED;
    *ret_row = (struct txn_part_row){.short_keys = short_keys, .stored = true};
    ret_row->record = short_keys ? txn_unfold_field(&in, arena) : decode_bytes(&in);
    while (!in.failed && decoder_left(&in) > 0) {
        struct txn_packed_lock lock = {.key = short_keys ? txn_short_key_decode(&in)
                                                         : txn_key_shorten(decode_bytes(&in))};
        lock.value = decode_bytes(&in);
        append_lock(ret_row, arena, lock);
    }
    return decoder_finished(&in) && !is_empty(ret_row) ? STATUS_OK : STATUS_CORRUPTION;
}

/* If it finds none, it leaves the row's key in apply->part_row. */
struct txn_part_row *txn_part_row_find(struct txn_apply *apply, struct slice part,
                                       const struct txn_id *id) {
    struct txn_part_row *last = apply->last_part_row;
    if (last && memcmp(&last->id, id, sizeof(*id)) == 0 && slice_equal(last->part, part))
        return last;
    buf_clear(&apply->part_row);
    txn_part_row_encode_key(&apply->part_row, part, id);
    struct bytesmap_node *node = bytesmap_get(&apply->part_rows, slice_from_buf(&apply->part_row));
    apply->last_part_row = node ? CONTAINER_OF(node, struct txn_part_row, node) : NULL;
    return apply->last_part_row;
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
        row->part = arena_copy(arena, part);
        row->id = *id;
        bytesmap_put(&apply->part_rows, &row->node, key);
    }
    *ret_row = row;
    return STATUS_OK;
}

/* An empty row forgets its form, as it does on a replica whose round ends here. */
static void note_change(struct txn_apply *apply, struct txn_part_row *row) {
    if (is_empty(row)) row->short_keys = false;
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
                           struct txn_packed_lock lock) {
    struct arena *arena = &apply->overlay.arena;
    lock.key.rest = arena_copy(arena, lock.key.rest);
    lock.value = arena_copy(arena, lock.value);
    append_lock(row, arena, lock);
    note_change(apply, row);
}

struct txn_packed_lock *txn_part_row_lock(struct txn_part_row *row, struct txn_short_key key) {
    uint64_t hash = checksum64(key.rest);
    for (uint32_t i = 0; i < row->lock_count; i++) {
        struct txn_packed_lock *lock = &row->locks[i];
        if (lock->hash == hash && txn_short_key_compare(lock->key, key) == 0) return lock;
    }
    return NULL;
}

void txn_part_row_remove_lock(struct txn_apply *apply, struct txn_part_row *row,
                              struct txn_packed_lock *lock) {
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
