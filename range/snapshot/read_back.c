/* Installing a snapshot, and reading it back before the replica may use it.
 *
 * The writer hashes each row that it stages, from the bytes that the sender's checksum covers. The
 * range's spans must then read back with that hash, so a row too many counts like a missing one.
 * Otherwise the engine installs the staged tables again, on top of whatever hid them.
 *
 * After a crash, the engine finishes the installation while it opens. The installation's batch
 * has the hash, and a start that finds it reads the range back too:
 *
 *   STORAGE_META, key 0x00 ‖ 'u' ‖ range id (8, BE):  hash u64 */
#include "range/snapshot/internal.h"

#include "storage/mvcc.h"

uint64_t range_snapshot_hash_row(uint64_t hash, const struct range_snapshot_item *row) {
    return checksum64_seeded(row->value, checksum64_seeded(row->key, hash + row->family));
}

static enum status hash_span(struct storage_engine *engine, const struct storage_span *span,
                             uint64_t *hash) {
    struct storage_iterator *rows = storage_iterator_new_uncached(engine, span);
    storage_iterator_seek_first(rows);
    for (; storage_iterator_valid(rows); storage_iterator_next(rows)) {
        struct range_snapshot_item row = {.family = span->family,
                                          .key = storage_iterator_key(rows),
                                          .value = storage_iterator_value(rows)};
        *hash = range_snapshot_hash_row(*hash, &row);
    }
    enum status status = storage_iterator_status(rows);
    storage_iterator_free(rows);
    return status;
}

/* MISMATCH: the range's rows have another hash. */
static enum status compare_rows(struct storage_engine *engine,
                                const struct range_descriptor *descriptor, uint64_t expected) {
    struct buf begin = {0};
    struct buf end = {0};
    uint64_t hash = 0;
    enum status status = STATUS_OK;
    for (enum storage_family family = STORAGE_DATA; family <= STORAGE_META && status == STATUS_OK;
         family++) {
        mvcc_span_bounds(family, slice_from_buf(&descriptor->start),
                         slice_from_buf(&descriptor->end), &begin, &end);
        struct storage_span span = {family, slice_from_buf(&begin), slice_from_buf(&end)};
        status = hash_span(engine, &span, &hash);
    }
    buf_done(&begin);
    buf_done(&end);
    return status == STATUS_OK && hash != expected ? STATUS_MISMATCH : status;
}

/* ---- the stored hash ---- */

static struct buf hash_key(uint64_t range_id) {
    struct buf key = buf_from_slice(SLICE_LITERAL("\0u"));
    encode_u64_be(&key, range_id);
    return key;
}

static void put_hash(const struct range_snapshot_receive *receive) {
    struct buf key = hash_key(receive->range_id);
    struct buf value = {0};
    encode_u64(&value, receive->writer.rows_hash);
    storage_batch_put(receive->batch, STORAGE_META, slice_from_buf(&key), slice_from_buf(&value));
    buf_done(&key);
    buf_done(&value);
}

/* The write is synced, so that no crash brings the hash back once the rows may change. */
static enum status delete_hash(struct storage_engine *engine, uint64_t range_id) {
    struct buf key = hash_key(range_id);
    struct storage_batch *batch = storage_batch_new(engine);
    storage_batch_delete(batch, STORAGE_META, slice_from_buf(&key));
    enum status status = storage_write(engine, batch, STORAGE_SYNCED);
    storage_batch_free(batch);
    buf_done(&key);
    return status;
}

enum status range_snapshot_check_interrupted(struct storage_engine *engine,
                                             const struct range_descriptor *descriptor) {
    struct buf key = hash_key(descriptor->range_id);
    struct buf value = {0};
    enum status status = storage_get(engine, NULL, STORAGE_META, slice_from_buf(&key), &value);
    struct decoder in = decoder_make(slice_from_buf(&value));
    uint64_t hash = decode_u64(&in);
    if (status == STATUS_OK)
        status = decoder_finished(&in) ? compare_rows(engine, descriptor, hash) : STATUS_CORRUPTION;
    if (status == STATUS_OK) status = delete_hash(engine, descriptor->range_id);
    buf_done(&key);
    buf_done(&value);
    if (status == STATUS_MISMATCH) return STATUS_CORRUPTION;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* ---- installing ---- */

static enum status read_back(void *ctx) {
    struct range_snapshot_receive *receive = ctx;
    const struct range_store *store = receive->worker->store;
    enum status status =
        compare_rows(store->engine, &receive->descriptor, receive->writer.rows_hash);
    if (status != STATUS_MISMATCH) return status;
    bool again = range_installation_differs(store, receive->range_id, &receive->mismatches);
    return again ? STATUS_MISMATCH : STATUS_CORRUPTION;
}

enum status range_snapshot_install_checked(struct range_snapshot_receive *receive) {
    const struct range_store *store = receive->worker->store;
    put_hash(receive);
    /* No compaction may drop a new row before it is read back. One that runs already has only older
     * tables. The replica names its safe point again once it is active. */
    storage_set_safe_point(store->engine, slice_from_buf(&receive->descriptor.start),
                           slice_from_buf(&receive->descriptor.end),
                           (struct storage_safe_point){0});
    storage_ingest_set_check(receive->writer.ingest, read_back, receive);
    enum status status = storage_ingest_install(receive->writer.ingest, receive->batch);
    if (status == STATUS_OK) status = delete_hash(store->engine, receive->range_id);
    return status;
}
