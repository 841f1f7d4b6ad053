/* Imported rows reach the engine. The versions of an import become one table, which spares them
 * the write-ahead log, the memtable and every compaction on the way down. Small imports do too: a
 * memtable with a few rows here and there would be compacted with all tables between them.
 *
 * That table is durable before the round's batch records the entry as applied. After a crash in
 * between, the entry is applied again, which leaves the same rows. No entry of an earlier round
 * is: installing a table makes all earlier writes durable. */
#include "range/import/internal.h"

#include "range/export_message.h"
#include "storage/mvcc.h"

struct writer {
    struct storage_batch *batch;
    struct storage_ingest
        *table; /* NULL if the engine has too many open: all goes into the batch */
    struct buf key, value, last_in_table;
};

static void put_record(struct writer *writer, const struct range_export_row *row) {
    encode_u8(&writer->key, MVCC_META_USER_KEYED);
    mvcc_encode_key(&writer->key, row->key);
    buf_append(&writer->key, row->id);
    storage_batch_put(writer->batch, STORAGE_META, slice_from_buf(&writer->key), row->value);
}

/* An import may have the versions of a key in any order, which a table may not. */
static enum status put_version(struct writer *writer, const struct range_export_row *row) {
    mvcc_encode_version_key(&writer->key, row->key, row->ts);
    buf_clear(&writer->value);
    encode_u8(&writer->value, row->kind);
    buf_append(&writer->value, row->value);
    struct slice key = slice_from_buf(&writer->key);
    struct slice value = slice_from_buf(&writer->value);
    if (!writer->table || slice_compare(key, slice_from_buf(&writer->last_in_table)) <= 0) {
        storage_batch_put(writer->batch, STORAGE_DATA, key, value);
        return STATUS_OK;
    }
    buf_assign(&writer->last_in_table, key);
    return storage_ingest_add(writer->table, STORAGE_DATA, key, value);
}

static enum status put_rows(struct writer *writer, struct slice rows) {
    struct decoder in = decoder_make(rows);
    struct range_export_row row;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && range_export_row_decode(&in, &row)) {
        buf_clear(&writer->key);
        if (row.kind == RANGE_EXPORT_RECORD)
            put_record(writer, &row);
        else
            status = put_version(writer, &row);
    }
    return status;
}

static enum status install(struct storage_engine *engine, struct storage_ingest *table) {
    struct storage_batch *nothing = storage_batch_new(engine);
    enum status status = storage_ingest_commit(table, NULL, 0, nothing);
    storage_batch_free(nothing);
    return status;
}

void range_import_store_rows(struct range_replica *replica, struct slice rows) {
    const struct range_store *store = replica->worker->store;
    struct writer writer = {.batch = replica->worker->apply.batch};
    enum status status = storage_ingest_new(store->engine, &writer.table);
    if (status == STATUS_OK || status == STATUS_BUSY) status = put_rows(&writer, rows);
    if (status == STATUS_OK && writer.last_in_table.len > 0)
        status = install(store->engine, writer.table);
    if (status != STATUS_OK)
        range_worker_fatal(replica->worker, "import", range_replica_id(replica), status);
    storage_ingest_free(writer.table);
    buf_done(&writer.key);
    buf_done(&writer.value);
    buf_done(&writer.last_in_table);
}
