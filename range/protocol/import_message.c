#include "range/protocol/import_message.h"

#include "base/numbers.h"
#include "storage/mvcc.h"

#define SEALS 1U
#define BEGINS_HISTORY 2U

void range_import_encode(struct buf *out, const struct range_import *import) {
    encode_u8(out, (import->seals ? SEALS : 0) | (import->begins_history ? BEGINS_HISTORY : 0));
    encode_u64(out, import->begun_ts);
    buf_append(out, import->rows);
}

static struct range_import decode_head(struct decoder *in) {
    uint8_t flags = decode_u8(in);
    struct range_import import = {.seals = flags & SEALS,
                                  .begins_history = flags == (SEALS | BEGINS_HISTORY),
                                  .begun_ts = decode_u64(in)};
    if (flags > SEALS && !import.begins_history) in->failed = true;
    if (import.begun_ts == 0 || import.begun_ts == MVCC_TS_MAX) in->failed = true;
    if (!in->failed) import.rows = decode_fixed(in, decoder_left(in));
    return import;
}

/* Other tags in `meta` belong to transactions, which no backup has. */
static bool is_importable(const struct range_export_row *row) {
    if (row->key.len == 0 || row->kind == RANGE_EXPORT_DELETION) return false;
    return row->kind != RANGE_EXPORT_RECORD || row->id.data[0] == MVCC_TAG_INSERTING ||
           row->id.data[0] == MVCC_TAG_OTHERS;
}

bool range_import_decode(struct slice bytes, struct range_import *ret_import) {
    struct decoder in = decoder_make(bytes);
    struct range_import import = decode_head(&in);
    if (in.failed || bytes.len > RANGE_IMPORT_BYTES_MAX) return false;
    struct decoder rows = decoder_make(import.rows);
    struct range_export_row row;
    while (range_export_row_decode(&rows, &row)) {
        if (!is_importable(&row) || slice_compare(row.key, import.last_key) < 0) return false;
        if (import.first_key.len == 0) import.first_key = row.key;
        import.last_key = row.key;
        import.newest_ts = max_u64(import.newest_ts, row.ts);
    }
    if (rows.failed || import.newest_ts >= import.begun_ts) return false;
    if (import.seals) import.newest_ts = import.begun_ts;
    *ret_import = import;
    return true;
}

size_t range_import_bytes_from(struct slice bytes, struct slice key) {
    struct decoder in = decoder_make(bytes);
    struct decoder rows = decoder_make(decode_head(&in).rows);
    struct range_export_row row;
    size_t left = decoder_left(&rows);
    while (range_export_row_decode(&rows, &row) && slice_compare(row.key, key) < 0)
        left = decoder_left(&rows);
    return left;
}
