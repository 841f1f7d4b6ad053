/* In which form RocksDB holds the keys that have a run (storage/short_keys.h).
 *
 * An open engine decides that once:
 *
 *   UNDECIDED  No row has a run, and nobody has named such a key since the open. So whatever is
 *              under way, be it a batch, an iterator or an installation, suits both forms.
 *   LONG       The open found such a row, or such a key was named before short ones were allowed.
 *   SHORT      They were allowed while it was UNDECIDED, or in an earlier life.
 *
 * The format record is written before the first short key, so an older program never meets one. An
 * open that finds the conversion due does it before anybody else reads. Each of its batches puts
 * some rows under their short keys and deletes the long ones, so after a crash the next open goes
 * on with the rest. */
#include <inttypes.h>

#include "base/codec.h"
#include "base/log.h"
#include "base/mutex.h"
#include "storage/rocksdb/rocksdb_internal.h"

#define BATCH_BYTES (1U << 20)
#define DELETED_ROWS_MAX 65536U /* over which an open looks for a row with a run */

#define SPAN(family, begin, end)                                 \
    {                                                            \
        family, {(const uint8_t *)(begin), sizeof(begin) - 1}, { \
            (const uint8_t *)(end), sizeof(end) - 1              \
        }                                                        \
    }

/* Where long keys with a run lie: before and behind the short ones of each family. */
static const struct storage_span long_spans[] = {
    SPAN(STORAGE_DATA, "\xff\xff", "\xff\xff\x00\x02"),
    SPAN(STORAGE_DATA, "\xff\xff\x00\xff", ""),
    SPAN(STORAGE_LOCK, "\xff\xff", "\xff\xff\x00\x02"),
    SPAN(STORAGE_LOCK, "\xff\xff\x00\xff", ""),
    SPAN(STORAGE_META, "\x01\xff\xff", "\x01\xff\xff\x00\x02"),
    SPAN(STORAGE_META, "\x01\xff\xff\x00\xff", "\x02"),
};
#define LONG_SPAN_COUNT (sizeof(long_spans) / sizeof(long_spans[0]))

/* ---- while it is open ---- */

enum status storage_rocksdb_write_format(struct storage_rocksdb *engine,
                                         enum storage_rocksdb_format format,
                                         enum storage_durability durability) {
    struct buf value = {0};
    encode_u32(&value, format);
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    rocksdb_writebatch_put_cf(batch, engine->families[STORAGE_ROCKSDB_OWN_FAMILY],
                              STORAGE_ROCKSDB_FORMAT_KEY, strlen(STORAGE_ROCKSDB_FORMAT_KEY),
                              (const char *)value.data, value.len);
    enum status status = storage_rocksdb_write_native(engine, batch, durability);
    rocksdb_writebatch_destroy(batch);
    buf_done(&value);
    return status;
}

void storage_rocksdb_allow_short_keys(struct storage_engine *base) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    mutex_lock(&engine->key_form_mutex);
    bool at_once = storage_rocksdb_key_form(engine) == STORAGE_KEYS_UNDECIDED;
    enum status status = storage_rocksdb_write_format(
        engine, at_once ? STORAGE_ROCKSDB_FORMAT_SHORT : STORAGE_ROCKSDB_FORMAT_SHORTENING,
        STORAGE_BUFFERED);
    if (status == STATUS_OK && at_once) atomic_store(&base->key_form, STORAGE_KEYS_SHORT);
    mutex_unlock(&engine->key_form_mutex);
    if (status == STATUS_OK && !at_once)
        log_info("storage_conversion_due",
                 "directory=%s advice=\"restart this node to make leases and holds write less\"",
                 engine->directory);
}

/* ---- at the open ---- */

struct long_rows {
    rocksdb_readoptions_t *options;
    rocksdb_iterator_t *native;
};

/* `deleted_max`: it fails behind so many deleted rows in a row; 0: never. */
static struct long_rows long_rows_open(struct storage_rocksdb *engine,
                                       const struct storage_span *span, uint64_t deleted_max) {
    struct long_rows rows = {.options = rocksdb_readoptions_create()};
    rocksdb_readoptions_set_total_order_seek(rows.options, 1);
    rocksdb_readoptions_set_fill_cache(rows.options, 0);
    rocksdb_readoptions_set_max_skippable_internal_keys(rows.options, deleted_max);
    if (span->end.len > 0)
        rocksdb_readoptions_set_iterate_upper_bound(rows.options, (const char *)span->end.data,
                                                    span->end.len);
    rows.native =
        rocksdb_create_iterator_cf(engine->db, rows.options, engine->families[span->family]);
    rocksdb_iter_seek(rows.native, (const char *)span->begin.data, span->begin.len);
    return rows;
}

/* Returns RocksDB's error, or NULL. */
static char *long_rows_close(struct long_rows *rows) {
    char *error = NULL;
    rocksdb_iter_get_error(rows->native, &error);
    rocksdb_iter_destroy(rows->native);
    rocksdb_readoptions_destroy(rows->options);
    return error;
}

/* A failed read counts as a row. The reader that needs it meets the failure, and reports it. */
static bool may_have_long_rows(struct storage_rocksdb *engine) {
    bool found = false;
    for (size_t i = 0; i < LONG_SPAN_COUNT && !found; i++) {
        struct long_rows rows = long_rows_open(engine, &long_spans[i], DELETED_ROWS_MAX);
        found = rocksdb_iter_valid(rows.native);
        char *error = long_rows_close(&rows);
        if (error) found = true;
        rocksdb_free(error);
    }
    return found;
}

/* Converts a batch of rows from the one that the iterator stands on, and moves it behind them. */
static enum status shorten_batch(struct storage_rocksdb *engine, enum storage_family family,
                                 rocksdb_iterator_t *rows, uint64_t *count) {
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    struct storage_rocksdb_bounds taken = {0};
    struct buf short_key = {0};
    for (size_t bytes = 0; bytes < BATCH_BYTES && rocksdb_iter_valid(rows); ++*count) {
        struct slice key;
        size_t value_len = 0;
        key.data = (const uint8_t *)rocksdb_iter_key(rows, &key.len);
        const char *value = rocksdb_iter_value(rows, &value_len);
        if (bytes == 0) buf_assign(&taken.begin, key);
        buf_assign(&taken.end, key);
        storage_key_shorten(family, key, &short_key);
        rocksdb_writebatch_put_cf(batch, engine->families[family], (const char *)short_key.data,
                                  short_key.len, value, value_len);
        bytes += short_key.len + value_len;
        rocksdb_iter_next(rows);
    }
    buf_append_byte(&taken.end, 0);
    rocksdb_writebatch_delete_range_cf(batch, engine->families[family],
                                       (const char *)taken.begin.data, taken.begin.len,
                                       (const char *)taken.end.data, taken.end.len);
    enum status status = storage_rocksdb_write_native(engine, batch, STORAGE_BUFFERED);
    rocksdb_writebatch_destroy(batch);
    storage_rocksdb_bounds_done(&taken);
    buf_done(&short_key);
    return status;
}

static enum status shorten_span(struct storage_rocksdb *engine, const struct storage_span *span,
                                uint64_t *count) {
    struct long_rows rows = long_rows_open(engine, span, 0);
    enum status status = STATUS_OK;
    while (status == STATUS_OK && rocksdb_iter_valid(rows.native))
        status = shorten_batch(engine, span->family, rows.native, count);
    enum status read = storage_rocksdb_take_error(engine, long_rows_close(&rows));
    if (status == STATUS_OK) storage_rocksdb_reclaim_deleted(engine, span);
    return status != STATUS_OK ? status : read;
}

static enum status shorten_all(struct storage_rocksdb *engine) {
    enum status status = STATUS_OK;
    uint64_t count = 0;
    log_info("storage_converting", "directory=%s", engine->directory);
    for (size_t i = 0; i < LONG_SPAN_COUNT && status == STATUS_OK; i++)
        status = shorten_span(engine, &long_spans[i], &count);
    if (status == STATUS_OK)
        status = storage_rocksdb_write_format(engine, STORAGE_ROCKSDB_FORMAT_SHORT, STORAGE_SYNCED);
    if (status == STATUS_OK)
        log_info("storage_converted", "directory=%s rows=%" PRIu64, engine->directory, count);
    return status;
}

enum status storage_rocksdb_key_form_recover(struct storage_rocksdb *engine,
                                             enum storage_rocksdb_format format) {
    if (format == STORAGE_ROCKSDB_FORMAT_LONG) {
        if (may_have_long_rows(engine)) atomic_store(&engine->base.key_form, STORAGE_KEYS_LONG);
        return STATUS_OK;
    }
    enum status status = format == STORAGE_ROCKSDB_FORMAT_SHORT ? STATUS_OK : shorten_all(engine);
    atomic_store(&engine->base.short_keys_allowed, true);
    atomic_store(&engine->base.key_form, STORAGE_KEYS_SHORT);
    return status;
}
