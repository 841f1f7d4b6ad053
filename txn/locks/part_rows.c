#include "txn/locks/part_rows.h"

#include "storage/clears/clears.h"
#include "storage/mvcc.h"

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

static void encode_lock(struct buf *out, const struct txn_lock *lock, bool short_keys,
                        struct buf *scratch) {
    buf_clear(scratch);
    txn_lock_encode_row_key(scratch, lock); /* the table has left out a prefix, so this does too */
    const struct txn_short_key key = {slice_from_buf(scratch), lock->key_prefixed};
    if (short_keys)
        txn_short_key_encode(out, key);
    else
        txn_short_key_encode_long(out, key);
    buf_clear(scratch);
    txn_lock_encode_row(scratch, lock);
    encode_bytes(out, slice_from_buf(scratch));
}

void txn_part_row_encode(struct buf *out, const struct txn_open_part *part, struct buf *scratch) {
    encode_u8(out, part->short_keys ? PART_ROW_FORMAT_SHORT : PART_ROW_FORMAT_VERSION);
    if (part->short_keys)
        txn_fold_field(out, slice_from_buf(&part->record));
    else
        encode_bytes(out, slice_from_buf(&part->record));
    for (size_t i = 0; i < part->lock_count; i++)
        encode_lock(out, part->locks[i], part->short_keys, scratch);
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
    row->locks[row->lock_count++] = lock;
}

enum status txn_part_row_decode(struct slice value, struct arena *arena,
                                struct txn_part_row *ret_row) {
    struct decoder in = decoder_make(value);
    uint8_t version = decode_u8(&in);
    if (in.failed) return STATUS_CORRUPTION;
    bool short_keys = version == PART_ROW_FORMAT_SHORT;
    if (version != PART_ROW_FORMAT_VERSION && !short_keys) return STATUS_UNSUPPORTED;
    *ret_row = (struct txn_part_row){.short_keys = short_keys};
    ret_row->record = short_keys ? txn_unfold_field(&in, arena) : decode_bytes(&in);
    while (!in.failed && decoder_left(&in) > 0) {
        struct txn_packed_lock lock = {.key = short_keys ? txn_short_key_decode(&in)
                                                         : txn_key_shorten(decode_bytes(&in))};
        lock.value = decode_bytes(&in);
        append_lock(ret_row, arena, lock);
    }
    bool is_empty = ret_row->record.len == 0 && ret_row->lock_count == 0;
    return decoder_finished(&in) && !is_empty ? STATUS_OK : STATUS_CORRUPTION;
}

/* ---- loading the table ---- */

/* `part` NULL: the lock has a row of its own. */
static enum status load_lock(struct txn_locks *locks, struct txn_open_part *part,
                             struct slice row_key, struct slice row, struct buf *key) {
    struct txn_lock lock;
    enum status status = mvcc_decode_key(&row_key, key);
    if (status == STATUS_OK) status = txn_lock_decode_row(row, &lock);
    if (status != STATUS_OK) return status;
    lock.key = slice_from_buf(key);
    if (part)
        txn_open_part_add(locks, part, &lock);
    else
        txn_locks_add(locks, &lock);
    return STATUS_OK;
}

/* `key` is the part's, and is overwritten. */
static enum status load_part(struct txn_locks *locks, const struct txn_id *id, struct slice value,
                             struct buf *key, struct arena *arena) {
    struct txn_part_row row;
    enum status status = txn_part_row_decode(value, arena, &row);
    if (status != STATUS_OK) return status;
    struct txn_open_part *part = txn_open_part_new(locks, slice_from_buf(key), id);
    buf_assign(&part->record, row.record);
    part->short_keys = row.short_keys;
    part->stored = true;
    for (uint32_t i = 0; status == STATUS_OK && i < row.lock_count; i++)
        status = load_lock(locks, part, txn_key_lengthen(arena, row.locks[i].key),
                           row.locks[i].value, key);
    txn_open_part_publish(locks, part, 0);
    return status;
}

static enum status load_row(struct txn_locks *locks, struct storage_engine *engine,
                            const struct storage_iterator *rows, struct buf *key,
                            struct arena *arena) {
    struct slice suffix = storage_iterator_key(rows), value = storage_iterator_value(rows);
    struct txn_id id;
    struct storage_clear clear;
    if (storage_clear_decode(suffix, value, &clear)) {
        if (clear.ts == 0) return STATUS_CORRUPTION;
        storage_clear_recall(engine, &clear);
        return STATUS_OK;
    }
    enum status status = mvcc_decode_key(&suffix, key);
    if (status != STATUS_OK) return status;
    arena_reset(arena);
    return txn_part_row_decode_id(suffix, &id)
               ? load_part(locks, &id, value, key, arena)
               : load_lock(locks, NULL, storage_iterator_key(rows), value, key);
}

enum status txn_locks_load(struct txn_locks *locks, struct storage_engine *engine,
                           struct slice start, struct slice end) {
    struct buf begin = {0}, limit = {0}, key = {0};
    struct arena arena = {0};
    mvcc_span_bounds(STORAGE_LOCK, start, end, &begin, &limit);
    struct storage_iterator *rows = storage_iterator_new(
        engine, NULL, STORAGE_LOCK, slice_from_buf(&begin), slice_from_buf(&limit));
    enum status status = STATUS_OK;
    txn_locks_clear(locks, start, end);
    storage_clears_forget(engine, start, end);
    storage_iterator_seek_first(rows);
    while (status == STATUS_OK && storage_iterator_valid(rows)) {
        status = load_row(locks, engine, rows, &key, &arena);
        storage_iterator_next(rows);
    }
    if (status == STATUS_OK) status = storage_iterator_status(rows);
    storage_iterator_free(rows);
    arena_done(&arena);
    buf_done(&begin);
    buf_done(&limit);
    buf_done(&key);
    return status;
}
