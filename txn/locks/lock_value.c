#include "txn/locks/lock_value.h"

#include "txn/locks/part_rows.h"

static enum status take_value(struct txn_part_row *row, struct arena *arena,
                              struct txn_lock *lock) {
    struct buf key = {0};
    struct txn_lock stored;
    txn_lock_encode_row_key(&key, lock);
    const struct txn_packed_lock *packed =
        txn_part_row_lock(row, txn_key_shorten(slice_from_buf(&key)));
    buf_done(&key);
    enum status status = packed ? txn_lock_decode_row(packed->value, &stored) : STATUS_NOT_FOUND;
    if (status != STATUS_OK) return status;
    lock->value = arena_copy(arena, stored.value);
    lock->meta = stored.meta;
    return STATUS_OK;
}

enum status txn_lock_fetch_value(struct storage_engine *engine, struct arena *arena,
                                 struct txn_lock *lock) {
    struct buf key = {0};
    struct buf value = {0};
    struct txn_part_row row = {0};
    txn_part_row_encode_key(&key, lock->part, &lock->id);
    enum status status = storage_get(engine, NULL, STORAGE_LOCK, slice_from_buf(&key), &value);
    if (status == STATUS_OK) status = txn_part_row_decode(slice_from_buf(&value), arena, &row);
    if (status == STATUS_OK) status = take_value(&row, arena, lock);
    buf_done(&key);
    buf_done(&value);
    return status;
}
