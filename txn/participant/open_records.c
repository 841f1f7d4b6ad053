#include "txn/participant/open_records.h"

#include "storage/mvcc.h"
#include "txn/participant/phases.h"

/* `in` is at the detail of a PREWRITTEN record. A failure is the decoder's. */
static bool names_other_parts(struct decoder *in) {
    struct arena arena = {0};
    struct txn_prewritten prewritten = {0};
    if (txn_prewritten_decode(decode_fixed(in, decoder_left(in)), &arena, &prewritten) != STATUS_OK)
        in->failed = true;
    arena_done(&arena);
    return prewritten.other_count > 0;
}

static enum status visit_row(const struct storage_iterator *rows, enum storage_family family,
                             struct buf *user_key, struct arena *arena, txn_open_record_fn *found,
                             void *ctx) {
    struct slice key = storage_iterator_key(rows);
    struct txn_part_row row = {.record = storage_iterator_value(rows)};
    struct txn_open_record record;
    if (family == STORAGE_META) key = slice_make(key.data + 1, key.len - 1);
    enum status status = mvcc_decode_key(&key, user_key);
    if (status != STATUS_OK || !txn_part_row_decode_id(key, &record.id)) return status;
    if (family == STORAGE_LOCK) {
        status = txn_part_row_decode(storage_iterator_value(rows), arena, &row);
        if (status != STATUS_OK) return STATUS_CORRUPTION;
        if (row.record.len == 0) return STATUS_OK;
    }
    struct decoder in = decoder_make(row.record);
    (void)decode_u8(&in); /* every version begins alike */
    record.ts = decode_u64(&in);
    uint8_t state = decode_u8(&in);
    if (state == ENDED) return STATUS_OK;
    record.anchor = state == RELEASED_EARLY ? decode_bytes(&in) : SLICE_EMPTY;
    record.undecided = state == PREWRITTEN && names_other_parts(&in);
    if (in.failed) return STATUS_CORRUPTION;
    record.key = slice_from_buf(user_key);
    found(ctx, &record);
    return STATUS_OK;
}

enum status txn_open_records_scan(struct storage_engine *engine, enum storage_family family,
                                  struct buf *cursor, uint32_t rows_max, txn_open_record_fn *found,
                                  void *ctx) {
    struct buf begin = {0}, end = {0}, user_key = {0};
    mvcc_span_bounds(family, SLICE_EMPTY, SLICE_EMPTY, &begin, &end);
    struct storage_iterator *rows = storage_iterator_new(
        engine, NULL, family, slice_from_buf(cursor->len > 0 ? cursor : &begin),
        slice_from_buf(&end));
    struct arena arena = {0};
    enum status status = STATUS_OK;
    storage_iterator_seek_first(rows);
    for (; rows_max > 0 && status == STATUS_OK && storage_iterator_valid(rows); rows_max--) {
        status = visit_row(rows, family, &user_key, &arena, found, ctx);
        arena_reset(&arena);
        storage_iterator_next(rows);
    }
    if (status == STATUS_OK) status = storage_iterator_status(rows);
    buf_clear(cursor);
    if (storage_iterator_valid(rows)) buf_append(cursor, storage_iterator_key(rows));
    storage_iterator_free(rows);
    buf_done(&begin);
    buf_done(&end);
    buf_done(&user_key);
    arena_done(&arena);
    return status;
}
