/* Imported rows reach the engine. The versions of an import become one table, which spares them
 * the write-ahead log, the memtable and every compaction on the way down. Small imports do too: a
 * memtable with a few rows here and there would be compacted with all tables between them. A table
 * that was staged is installed as it is, and dropped once its rows have read back.
 *
 * The replica then waits at the entry while the disk pool compares the engine's rows with it. Only
 * if they agree does a round write the other rows, and record the entry as applied. After a
 * mismatch or a crash, the table is installed again, which leaves the same rows. No entry of an
 * earlier round is applied again: installing a table makes all earlier writes durable. */
#include "range/import/internal.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "range/disk/disk.h"
#include "storage/mvcc.h"

struct read_back {
    struct range_disk_read base;
    struct payload *payload;    /* of the entry; one reference */
    struct range_import import; /* borrows from it */
    uint64_t index;             /* of the entry */
    uint64_t safe_point;        /* of the range */
    bool agrees;                /* the result */
};

/* ---- reading back ---- */

static struct read_back *read_back_of(struct range_disk_read *base) {
    return CONTAINER_OF(base, struct read_back, base);
}

/* Whether the engine has the version, or a newer one at or below the safe point: a compaction may
 * drop what that hides. The iterator is usually at the row already. */
static bool finds(struct storage_iterator *stored, const struct range_import_rows *rows,
                  uint64_t safe_point) {
    struct slice key = slice_from_buf(&rows->key);
    if (!storage_iterator_valid(stored) || !slice_equal(storage_iterator_key(stored), key)) {
        struct buf from = {0};
        mvcc_encode_version_key(&from, rows->row.key, max_u64(rows->row.ts, safe_point));
        if (storage_iterator_status(stored) == STATUS_OK)
            storage_iterator_seek(stored, slice_from_buf(&from));
        buf_done(&from);
    }
    if (!storage_iterator_valid(stored)) return false;
    int order = slice_compare(storage_iterator_key(stored), key);
    if (order != 0) return order < 0;
    return slice_equal(storage_iterator_value(stored), slice_from_buf(&rows->value));
}

static struct storage_iterator *iterate_over(struct storage_engine *engine,
                                             const struct range_import *import) {
    struct buf behind = buf_from_slice(import->last_key);
    struct buf begin = {0};
    struct buf end = {0};
    buf_append_byte(&behind, 0);
    mvcc_span_bounds(STORAGE_DATA, import->first_key, slice_from_buf(&behind), &begin, &end);
    struct storage_span span = {STORAGE_DATA, slice_from_buf(&begin), slice_from_buf(&end)};
    struct storage_iterator *stored = storage_iterator_new_uncached(engine, &span);
    storage_iterator_seek_first(stored);
    buf_done(&behind);
    buf_done(&begin);
    buf_done(&end);
    return stored;
}

static bool has_rows(struct storage_iterator *stored, const struct read_back *read) {
    struct range_import_rows rows = {.in = decoder_make(read->import.rows)};
    bool agrees = true;
    while (agrees && range_import_rows_next(&rows)) {
        if (!rows.for_table) continue;
        agrees = finds(stored, &rows, read->safe_point);
        if (agrees) storage_iterator_next(stored);
    }
    range_import_rows_done(&rows);
    return agrees;
}

/* The range has no safe point, so nothing is dropped. Newer versions are a client's, if any. */
static bool has_hash_of(struct storage_iterator *stored, const struct range_import_table *table) {
    struct buf key = {0};
    uint64_t hash = 0;
    for (; storage_iterator_valid(stored); storage_iterator_next(stored)) {
        const struct slice value = storage_iterator_value(stored);
        struct range_export_row row = {0};
        if (mvcc_decode_version_key(storage_iterator_key(stored), &key, &row.ts) != STATUS_OK ||
            value.len == 0 || row.ts > table->newest_ts)
            continue;
        row.kind = value.data[0];
        row.key = slice_from_buf(&key);
        row.value = slice_make(value.data + 1, value.len - 1);
        hash = range_import_hash(hash, &row);
    }
    buf_done(&key);
    return hash == table->hash;
}

static void compare(struct range_disk_read *base, uint32_t part) {
    struct read_back *read = read_back_of(base);
    const struct range_worker *worker = base->job.worker;
    const struct range_import_table *table = &read->import.table;
    struct storage_iterator *stored = iterate_over(worker->store->engine, &read->import);
    read->agrees = table->number ? has_hash_of(stored, table) : has_rows(stored, read);
    enum status status = storage_iterator_status(stored);
    storage_iterator_free(stored);
    if (status != STATUS_OK) range_worker_fatal(worker, "import", base->range_id, status);
}

static void compared(struct range_disk_read *base, struct range_replica *replica) {
    if (read_back_of(base)->agrees) {
        replica->apply.table_index = read_back_of(base)->index;
        replica->apply.table_mismatches = 0;
    } else if (!range_installation_differs(replica->worker->store, base->range_id,
                                           &replica->apply.table_mismatches)) {
        range_worker_fatal(replica->worker, "import", base->range_id, STATUS_CORRUPTION);
    }
}

static void read_back_free(struct range_disk_read *base) {
    payload_unref(read_back_of(base)->payload);
    memory_free(read_back_of(base));
}

static void hold_for_read_back(struct range_replica *replica, const struct raft_entry *entry,
                               const struct range_import *import) {
    static const struct range_disk_read_type type = {compare, compared, read_back_free};
    struct read_back *read = MEMORY_NEW(struct read_back);
    *read = (struct read_back){.base = {.type = &type, .parts = 1},
                               .payload = payload_ref(entry->payload),
                               .import = *import,
                               .index = entry->id.index,
                               .safe_point = replica->range_state.safe_point};
    replica->apply.held = true;
    range_disk_submit(replica, RANGE_DISK_APPLY, &read->base);
}

/* ---- writing ---- */

/* NOT_FOUND: the import has no version. BUSY: the engine has too many tables open. */
static enum status install_table(struct storage_engine *engine, const struct range_import *import) {
    struct range_import_rows rows = {.in = decoder_make(import->rows)};
    struct storage_batch *nothing = storage_batch_new(engine);
    struct storage_ingest *table = NULL;
    enum status status = storage_ingest_new(engine, &table);
    while (status == STATUS_OK && range_import_rows_next(&rows))
        if (rows.for_table)
            status = storage_ingest_add(table, rows.family, slice_from_buf(&rows.key),
                                        slice_from_buf(&rows.value));
    if (status == STATUS_OK && rows.last_for_table.len == 0) status = STATUS_NOT_FOUND;
    if (status == STATUS_OK) status = storage_ingest_commit(table, NULL, 0, nothing);
    storage_ingest_free(table);
    storage_batch_free(nothing);
    range_import_rows_done(&rows);
    return status;
}

/* A table that is gone has read back before a crash. */
static enum status install_staged(struct storage_engine *engine,
                                  const struct range_import_table *table) {
    enum status status = storage_table_install(engine, range_import_name(table));
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static void put_rest(struct storage_batch *batch, const struct range_import *import,
                     bool has_table) {
    struct range_import_rows rows = {.in = decoder_make(import->rows)};
    while (range_import_rows_next(&rows))
        if (!has_table || !rows.for_table)
            storage_batch_put(batch, rows.family, slice_from_buf(&rows.key),
                              slice_from_buf(&rows.value));
    range_import_rows_done(&rows);
}

bool range_import_store_rows(struct range_replica *replica, const struct raft_entry *entry,
                             const struct range_import *import) {
    struct range_worker *worker = replica->worker;
    struct storage_engine *engine = worker->store->engine;
    bool has_table = replica->apply.table_index == entry->id.index;
    if (has_table && import->table.number)
        storage_table_drop(engine, range_import_name(&import->table));
    if (!has_table) {
        enum status status = import->table.number ? install_staged(engine, &import->table)
                                                  : install_table(engine, import);
        if (status == STATUS_OK) {
            hold_for_read_back(replica, entry, import);
            return false;
        }
        if (status != STATUS_NOT_FOUND && status != STATUS_BUSY)
            range_worker_fatal(worker, "import", range_replica_id(replica), status);
    }
    put_rest(worker->apply.batch, import, has_table);
    return true;
}
