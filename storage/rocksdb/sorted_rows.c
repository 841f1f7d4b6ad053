#include "storage/rocksdb/sorted_rows.h"

#include <stdlib.h>

#include "base/memory.h"

/* Eight bytes, which qsort moves fastest. */
struct storage_sorted_row {
    uint32_t at; /* in `bytes`; it also tells which row came later */
    uint16_t key_len, value_len;
};

#define DELETION UINT16_MAX   /* as a value's length */
#define VALUE_BYTES_MAX 1024U /* the extra copy of a larger one costs more than a search */
#define BYTES_MAX (256U << 10)

bool storage_sorted_rows_add(struct storage_sorted_rows *sorted, struct slice key,
                             const struct slice *value) {
    if (key.len == 0 || key.len > UINT16_MAX || (value && value->len > VALUE_BYTES_MAX) ||
        sorted->bytes.len >= BYTES_MAX)
        return false;
    if (sorted->count == sorted->cap) {
        sorted->cap = sorted->cap > 0 ? 2 * sorted->cap : 64;
        sorted->rows = memory_realloc(sorted->rows, sorted->cap * sizeof(*sorted->rows));
    }
    sorted->rows[sorted->count++] =
        (struct storage_sorted_row){.at = (uint32_t)sorted->bytes.len,
                                    .key_len = (uint16_t)key.len,
                                    .value_len = value ? (uint16_t)value->len : DELETION};
    buf_append(&sorted->bytes, key);
    if (value) buf_append(&sorted->bytes, *value);
    return true;
}

static struct slice key_of(const struct storage_sorted_rows *sorted,
                           const struct storage_sorted_row *row) {
    return slice_make(sorted->bytes.data + row->at, row->key_len);
}

static int compare_rows(const void *a, const void *b, void *sorted) {
    const struct storage_sorted_row *left = a, *right = b;
    int order = slice_compare(key_of(sorted, left), key_of(sorted, right));
    return order != 0 ? order : (left->at > right->at) - (left->at < right->at);
}

void storage_sorted_rows_move(struct storage_sorted_rows *sorted, rocksdb_writebatch_t *batch,
                              rocksdb_column_family_handle_t *family) {
    if (sorted->count > 1)
        qsort_r(sorted->rows, sorted->count, sizeof(*sorted->rows), compare_rows, sorted);
    for (size_t i = 0; i < sorted->count; i++) {
        const struct storage_sorted_row *row = &sorted->rows[i];
        struct slice key = key_of(sorted, row);
        const char *bytes = (const char *)key.data;
        if (i + 1 < sorted->count && slice_equal(key, key_of(sorted, row + 1))) continue;
        if (row->value_len == DELETION)
            rocksdb_writebatch_delete_cf(batch, family, bytes, key.len);
        else
            rocksdb_writebatch_put_cf(batch, family, bytes, key.len, bytes + key.len,
                                      row->value_len);
    }
    storage_sorted_rows_clear(sorted);
}

void storage_sorted_rows_clear(struct storage_sorted_rows *sorted) {
    sorted->count = 0;
    buf_clear(&sorted->bytes);
}

void storage_sorted_rows_done(struct storage_sorted_rows *sorted) {
    buf_done(&sorted->bytes);
    memory_free(sorted->rows);
}
