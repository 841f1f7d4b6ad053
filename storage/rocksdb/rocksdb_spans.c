/* What is deleted in whole spans, and how much of it a read may have to step over.
 *
 * A span is deleted by one range tombstone. Where the tombstone is in a newer memtable or table
 * than the rows that it hides, RocksDB passes over all of them with one seek. Where it is in the
 * same one, RocksDB steps from row to row: a tenth of a microsecond each, two to three backwards in
 * a memtable. It does so before it looks at the bounds of the iterator, so whoever reads backwards
 * to the beginning of the next range pays for the rows of this one (seconds, for a write buffer
 * full of small rows); and it does not count them, so max_skippable_internal_keys does not end it.
 *
 * So a family that has rows in its memtable begins another one before a span of it is deleted. The
 * old one is written out in the background, as if it were full. */
#include <stdlib.h>

#include "storage/limits.h"
#include "storage/rocksdb/rocksdb_internal.h"

/* Rows that are left in one memtable with the tombstone: milliseconds, and no table for a few. */
#define HIDDEN_ROWS_MAX 2048u

/* No key is longer than the limit, so one byte more of 0xff sorts behind each. */
void storage_rocksdb_key_behind_all(struct buf *out) {
    buf_clear(out);
    buf_reserve(out, STORAGE_KEY_BYTES_MAX + 1);
    memset(out->data, 0xff, STORAGE_KEY_BYTES_MAX + 1);
    out->len = STORAGE_KEY_BYTES_MAX + 1;
}

uint64_t storage_rocksdb_property(struct storage_rocksdb *engine, unsigned family,
                                  const char *name) {
    uint64_t value = 0;
    if (rocksdb_property_int_cf(engine->db, engine->families[family], name, &value) != 0) return 0;
    return value;
}

uint64_t storage_rocksdb_level0_tables(struct storage_rocksdb *engine, unsigned family) {
    char *text = rocksdb_property_value_cf(engine->db, engine->families[family],
                                           "rocksdb.num-files-at-level0");
    uint64_t tables = text ? strtoull(text, NULL, 10) : 0;
    rocksdb_free(text);
    return tables;
}

/* RocksDB would make the caller wait until the disk has caught up. Then rather a slow read. */
static bool would_wait(struct storage_rocksdb *engine, enum storage_family family) {
    return storage_rocksdb_property(engine, family, "rocksdb.num-immutable-mem-table") + 2 >=
               STORAGE_ROCKSDB_MEMTABLES_MAX ||
           storage_rocksdb_level0_tables(engine, family) + 1 >= STORAGE_ROCKSDB_L0_SLOWDOWN_TRIGGER;
}

static bool has_many_rows(struct storage_rocksdb *engine, enum storage_family family) {
    return storage_rocksdb_property(engine, family, "rocksdb.num-entries-active-mem-table") >
           HIDDEN_ROWS_MAX;
}

enum status storage_rocksdb_flush(struct storage_rocksdb *engine, unsigned family, bool wait) {
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(options, wait);
    char *error = NULL;
    rocksdb_flush_cf(engine->db, options, engine->families[family], &error);
    rocksdb_flushoptions_destroy(options);
    return storage_rocksdb_take_write_error(engine, error);
}

enum status storage_rocksdb_spans_prepare(struct storage_rocksdb *engine,
                                          enum storage_family family) {
    if (!has_many_rows(engine, family) || would_wait(engine, family)) return STATUS_OK;
    return storage_rocksdb_flush(engine, family, false);
}

enum status storage_rocksdb_spans_flush(struct storage_rocksdb *engine,
                                        enum storage_family family) {
    return has_many_rows(engine, family) ? storage_rocksdb_flush(engine, family, true) : STATUS_OK;
}
