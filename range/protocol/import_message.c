#include "range/protocol/import_message.h"

#include "base/numbers.h"
#include "storage/mvcc.h"

#define SEALS 1U
#define BEGINS_HISTORY 2U
#define CLAIMANT 4U
#define TABLE 8U
#define INCREMENT 16U
#define REMOVES 32U

static void encode_table(struct buf *out, const struct range_import_table *table) {
    encode_u32(out, table->number);
    encode_varint(out, table->range_id);
    encode_varint(out, table->conf_version);
    encode_varint(out, table->bytes);
    encode_varint(out, table->offset);
    encode_u64(out, table->hash);
    encode_u64(out, table->newest_ts);
    encode_bytes(out, table->first_key);
    encode_bytes(out, table->last_key);
    encode_u8(out, table->is_plain);
}

void range_import_encode(struct buf *out, const struct range_import *import) {
    encode_u8(out, (import->seals ? SEALS : 0) | (import->begins_history ? BEGINS_HISTORY : 0) |
                       (import->claimant ? CLAIMANT : 0) | (import->table.number ? TABLE : 0) |
                       (import->is_increment ? INCREMENT : 0) | (import->removes ? REMOVES : 0));
    encode_u64(out, import->begun_ts);
    if (import->claimant) encode_u64(out, import->claimant);
    if (import->table.number) encode_table(out, &import->table);
    buf_append(out, import->rows);
}

static void decode_table(struct decoder *in, struct range_import_table *table) {
    table->number = decode_u32(in);
    table->range_id = decode_varint(in);
    table->conf_version = decode_varint(in);
    table->bytes = decode_varint(in);
    table->offset = decode_varint(in);
    table->hash = decode_u64(in);
    table->newest_ts = decode_u64(in);
    table->first_key = decode_bytes(in);
    table->last_key = decode_bytes(in);
    table->is_plain = decode_u8(in) != 0;
    if (table->number == 0 || table->first_key.len == 0 || table->offset >= table->bytes ||
        slice_compare(table->first_key, table->last_key) > 0)
        in->failed = true;
}

static struct range_import decode_head(struct decoder *in) {
    uint8_t flags = decode_u8(in);
    struct range_import import = {.seals = flags & SEALS,
                                  .begins_history = flags & BEGINS_HISTORY,
                                  .is_increment = flags & INCREMENT,
                                  .removes = flags & REMOVES,
                                  .begun_ts = decode_u64(in)};
    if (flags & CLAIMANT) import.claimant = decode_u64(in);
    if (flags & TABLE) decode_table(in, &import.table);
    import.first_key = import.table.first_key;
    import.last_key = import.table.last_key;
    import.newest_ts = import.table.newest_ts;
    uint8_t allowed = CLAIMANT | (import.seals ? SEALS | BEGINS_HISTORY : TABLE);
    if (import.is_increment) allowed = INCREMENT | SEALS | REMOVES;
    if (flags & ~allowed || (flags & CLAIMANT && import.claimant == 0)) in->failed = true;
    if (import.begun_ts == 0 || import.begun_ts == MVCC_TS_MAX) in->failed = true;
    if (!in->failed) import.rows = decode_fixed(in, decoder_left(in));
    return import;
}

/* Other tags in `meta` belong to transactions, which no backup has. */
static bool is_importable(const struct range_import *import, const struct range_export_row *row) {
    if (row->key.len == 0 || (row->kind == RANGE_EXPORT_DELETION && !import->is_increment))
        return false;
    return row->kind != RANGE_EXPORT_RECORD || row->id.data[0] == MVCC_TAG_INSERTING ||
           row->id.data[0] == MVCC_TAG_OTHERS;
}

bool range_import_decode(struct slice bytes, struct range_import *ret_import) {
    struct decoder in = decoder_make(bytes);
    struct range_import import = decode_head(&in);
    if (in.failed || bytes.len > RANGE_IMPORT_BYTES_MAX) return false;
    if (import.table.number && import.rows.len > 0) return false; /* no entry is a part */
    struct decoder rows = decoder_make(import.rows);
    struct range_export_row row;
    while (range_export_row_decode(&rows, &row)) {
        if (!is_importable(&import, &row) || slice_compare(row.key, import.last_key) < 0)
            return false;
        if (import.first_key.len == 0) import.first_key = row.key;
        import.last_key = row.key;
        import.newest_ts = max_u64(import.newest_ts, row.ts);
    }
    if (rows.failed || import.newest_ts > import.begun_ts) return false;
    if (import.seals || import.is_increment) import.newest_ts = import.begun_ts;
    *ret_import = import;
    return true;
}

bool range_import_stages(struct slice bytes, struct range_import *ret_import) {
    struct decoder in = decoder_make(bytes);
    *ret_import = decode_head(&in);
    return ret_import->table.number && ret_import->rows.len > 0 &&
           bytes.len <= RANGE_IMPORT_BYTES_MAX;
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
