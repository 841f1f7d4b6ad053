/* The rows of an import, as the engine stores them. */
#include "range/import/internal.h"

#include "storage/mvcc.h"

bool range_import_rows_next(struct range_import_rows *rows) {
    struct range_export_row *row = &rows->row;
    if (!range_export_row_decode(&rows->in, row)) return false;
    buf_clear(&rows->key);
    buf_clear(&rows->value);
    if (row->kind == RANGE_EXPORT_RECORD) {
        rows->family = STORAGE_META;
        encode_u8(&rows->key, MVCC_META_USER_KEYED);
        mvcc_encode_key(&rows->key, row->key);
        buf_append(&rows->key, row->id);
    } else {
        rows->family = STORAGE_DATA;
        mvcc_encode_version_key(&rows->key, row->key, row->ts);
        encode_u8(&rows->value, row->kind);
    }
    buf_append(&rows->value, row->value);
    /* An import may have the versions of a key in any order, which a table may not. */
    struct slice key = slice_from_buf(&rows->key);
    rows->for_table = rows->family == STORAGE_DATA &&
                      slice_compare(key, slice_from_buf(&rows->last_for_table)) > 0;
    if (rows->for_table) buf_assign(&rows->last_for_table, key);
    return true;
}

void range_import_rows_done(struct range_import_rows *rows) {
    buf_done(&rows->key);
    buf_done(&rows->value);
    buf_done(&rows->last_for_table);
}
