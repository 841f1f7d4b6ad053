/* Batches and writes of the RocksDB engine. */
#include "base/clock.h"
#include "base/codec.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "storage/disk_space.h"
#include "storage/metrics.h"
#include "storage/rocksdb/rocksdb_internal.h"
#include "storage/rocksdb/sorted_rows.h"

/* A compaction that failed with less free space than one needs failed for lack of it. */
#define FULL_BELOW_BYTES (64ull << 20)
#define FULL_BELOW_SHARE 5u /* per cent of the disk */

#define BATCH_HEADER_BYTES 12u /* RocksDB's: a sequence number and a count */

struct storage_rocksdb_batch {
    struct storage_batch base;
    struct storage_rocksdb *engine;
    rocksdb_writebatch_t *native;
    struct storage_sorted_rows waiting[STORAGE_ROCKSDB_FAMILY_COUNT]; /* younger than `native` */
    size_t count;           /* of operations, as they were given */
    uint32_t span_families; /* bit for each of which it deletes a span */
    struct buf spans;       /* those spans: (family u8 ‖ begin ‖ end, length-prefixed)* */
    struct storage_key_hashes keys;        /* that it puts */
    struct storage_rocksdb_bounds scratch; /* for stored keys */
};

static struct storage_rocksdb_batch *batch_of(const struct storage_batch *batch) {
    return CONTAINER_OF(batch, struct storage_rocksdb_batch, base);
}

static void move_waiting(struct storage_rocksdb_batch *batch, unsigned family) {
    storage_sorted_rows_move(&batch->waiting[family], batch->native,
                             batch->engine->families[family]);
}

static rocksdb_writebatch_t *whole_native(struct storage_rocksdb_batch *batch) {
    for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++)
        move_waiting(batch, family);
    return batch->native;
}

struct storage_batch *storage_rocksdb_batch_new(struct storage_engine *engine) {
    struct storage_rocksdb_batch *batch = MEMORY_NEW(struct storage_rocksdb_batch);
    batch->base.ops = engine->ops;
    batch->engine = storage_rocksdb_of(engine);
    batch->native = rocksdb_writebatch_create();
    return &batch->base;
}

void storage_rocksdb_batch_free(struct storage_batch *base) {
    struct storage_rocksdb_batch *batch = batch_of(base);
    rocksdb_writebatch_destroy(batch->native);
    for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++)
        storage_sorted_rows_done(&batch->waiting[family]);
    buf_done(&batch->spans);
    storage_rocksdb_bounds_done(&batch->scratch);
    memory_free(batch->keys.items);
    memory_free(batch);
}

void storage_rocksdb_batch_clear(struct storage_batch *batch) {
    rocksdb_writebatch_clear(batch_of(batch)->native);
    for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++)
        storage_sorted_rows_clear(&batch_of(batch)->waiting[family]);
    batch_of(batch)->count = 0;
    batch_of(batch)->span_families = 0;
    batch_of(batch)->keys.count = 0;
    buf_clear(&batch_of(batch)->spans);
}

void storage_rocksdb_batch_put(struct storage_batch *base, enum storage_family family,
                               struct slice key, struct slice value) {
    struct storage_rocksdb_batch *batch = batch_of(base);
    key = storage_rocksdb_stored_key(batch->engine, family, key, &batch->scratch.begin);
    if (storage_rocksdb_is_filtered(family))
        storage_key_hashes_add(&batch->keys, family, storage_key_stem(family, key));
    batch->count++;
    if (storage_sorted_rows_add(&batch->waiting[family], key, &value)) return;
    move_waiting(batch, family);
    rocksdb_writebatch_put_cf(batch->native, batch->engine->families[family],
                              (const char *)key.data, key.len, (const char *)value.data, value.len);
}

void storage_rocksdb_batch_delete(struct storage_batch *base, enum storage_family family,
                                  struct slice key) {
    struct storage_rocksdb_batch *batch = batch_of(base);
    key = storage_rocksdb_stored_key(batch->engine, family, key, &batch->scratch.begin);
    batch->count++;
    if (storage_sorted_rows_add(&batch->waiting[family], key, NULL)) return;
    move_waiting(batch, family);
    rocksdb_writebatch_delete_cf(batch->native, batch->engine->families[family],
                                 (const char *)key.data, key.len);
}

void storage_rocksdb_batch_delete_range(struct storage_batch *base, enum storage_family family,
                                        struct slice begin, struct slice end) {
    struct storage_rocksdb_batch *batch = batch_of(base);
    struct buf behind_all = {0};
    begin = storage_rocksdb_stored_key(batch->engine, family, begin, &batch->scratch.begin);
    end = storage_rocksdb_stored_key(batch->engine, family, end, &batch->scratch.end);
    encode_u8(&batch->spans, (uint8_t)family);
    encode_bytes(&batch->spans, begin);
    encode_bytes(&batch->spans, end);
    if (end.len == 0) {
        storage_rocksdb_key_behind_all(&behind_all);
        end = slice_from_buf(&behind_all);
    }
    batch->count++;
    move_waiting(batch, family);
    rocksdb_writebatch_delete_range_cf(batch->native, batch->engine->families[family],
                                       (const char *)begin.data, begin.len, (const char *)end.data,
                                       end.len);
    buf_done(&behind_all);
    batch->span_families |= 1u << family;
}

size_t storage_rocksdb_batch_count(const struct storage_batch *batch) {
    return batch_of(batch)->count;
}

struct slice storage_rocksdb_batch_data(const struct storage_batch *batch) {
    size_t len = 0;
    const char *data = rocksdb_writebatch_data(whole_native(batch_of(batch)), &len);
    return slice_make(data, len);
}

/* RocksDB tells its reason only to a write that it refuses, which it does after a failed flush. An
 * empty one, so that nothing more is written if it goes on instead, as after a failed compaction.
 */
static char *ask_for_reason(struct storage_rocksdb *engine) {
    rocksdb_writebatch_t *empty = rocksdb_writebatch_create();
    char *text = NULL;
    rocksdb_write(engine->db, engine->buffered, empty, &text);
    rocksdb_writebatch_destroy(empty);
    return text;
}

/* A flush or compaction that failed in the background. RocksDB itself refuses writes only after
 * some of these, and resumes by itself after others: for us each one is the disk failing. */
static enum status check_background(struct storage_rocksdb *engine) {
    uint64_t errors = 0;
    if (rocksdb_property_int(engine->db, "rocksdb.background-errors", &errors) != 0 || errors == 0)
        return STATUS_OK;
    char *reason = ask_for_reason(engine);
    if (reason) return storage_rocksdb_take_write_error(engine, reason);
    /* RocksDB keeps the reason to itself, and has removed what it had written of its tables. */
    struct disk_space space;
    bool full = disk_space_read(engine->directory, &space) == STATUS_OK &&
                (space.free_bytes < FULL_BELOW_BYTES ||
                 space.free_bytes / FULL_BELOW_SHARE < space.total_bytes / 100);
    return storage_rocksdb_stop_writes(
        engine, full ? STATUS_NO_SPACE : STATUS_IO,
        full
            ? "a compaction in the background failed, and the disk is nearly full"
            : "a compaction in the background failed; the file LOG in the data directory says why");
}

static void count_write(struct storage_rocksdb *engine, rocksdb_writebatch_t *batch,
                        enum storage_durability durability, uint64_t started_us) {
    size_t bytes = 0;
    (void)rocksdb_writebatch_data(batch, &bytes); /* wanted: the length */
    uint64_t took_us = clock_monotonic_us(clock_system()) - started_us;
    metric_observe(durability == STORAGE_SYNCED ? &metric_storage_sync_latency_us
                                                : &metric_storage_buffered_latency_us,
                   took_us);
    if (durability == STORAGE_SYNCED) metric_add(&metric_storage_syncs_total, 1);
    atomic_fetch_add(&engine->pace.written_bytes, bytes);
    metric_add(&metric_storage_written_bytes_total, (int64_t)bytes);
    metric_add(&metric_storage_written_operations_total, rocksdb_writebatch_count(batch));
}

void storage_rocksdb_raise_synced(struct storage_rocksdb *engine, uint64_t sequence) {
    uint64_t synced = atomic_load(&engine->synced_sequence);
    while (synced < sequence &&
           !atomic_compare_exchange_weak(&engine->synced_sequence, &synced, sequence)) {
    }
}

uint64_t storage_rocksdb_synced_sequence(const struct storage_engine *engine) {
    return atomic_load(&storage_rocksdb_of((struct storage_engine *)engine)->synced_sequence);
}

/* A note for the log (rocksdb_ingest.c) is not counted as an operation, but must be written. */
static bool is_empty(rocksdb_writebatch_t *batch) {
    size_t bytes = 0;
    (void)rocksdb_writebatch_data(batch, &bytes); /* wanted: the length */
    return bytes == BATCH_HEADER_BYTES;
}

enum status storage_rocksdb_write_native(struct storage_rocksdb *engine,
                                         rocksdb_writebatch_t *batch,
                                         enum storage_durability durability) {
    enum status status = storage_rocksdb_write_failure(engine);
    if (status != STATUS_OK) return status;
    uint64_t started_us = clock_monotonic_us(clock_system());
    /* What is visible before a synced write stands in front of it in the log, and the batch takes
     * one number for each operation: so both are durable when it returns. A number that is read
     * afterwards would cover buffered writes of others, which are not. */
    uint64_t before = rocksdb_get_latest_sequence_number(engine->db);
    char *error = NULL;
    if (durability == STORAGE_SYNCED && is_empty(batch))
        rocksdb_flush_wal(engine->db, true, &error); /* unlike a write, it lets others write */
    else
        rocksdb_write(engine->db, durability == STORAGE_SYNCED ? engine->synced : engine->buffered,
                      batch, &error);
    status = storage_rocksdb_take_write_error(engine, error);
    /* Asked after the write, so that what is acknowledged was acknowledged by a healthy disk. */
    if (status == STATUS_OK && durability == STORAGE_SYNCED) status = check_background(engine);
    if (status != STATUS_OK) return status;
    if (durability == STORAGE_SYNCED) {
        storage_rocksdb_raise_synced(engine, before + (uint64_t)rocksdb_writebatch_count(batch));
        status = storage_rocksdb_synced_note(engine);
        if (status != STATUS_OK) return status;
    }
    count_write(engine, batch, durability, started_us);
    return status;
}

/* The log is read forwards, from entries that are there: what was deleted is in nobody's way. */
static enum status prepare_spans(struct storage_rocksdb *engine, uint32_t span_families) {
    enum status status = STATUS_OK;
    for (unsigned family = 0; family < STORAGE_FAMILY_COUNT && status == STATUS_OK; family++)
        if (span_families & 1u << family && family != STORAGE_RAFT)
            status = storage_rocksdb_spans_prepare(engine, (enum storage_family)family);
    return status;
}

static void reclaim_spans(const struct storage_rocksdb_batch *batch) {
    for (struct decoder in = decoder_make(slice_from_buf(&batch->spans)); decoder_left(&in) > 0;) {
        struct storage_span span = {.family = (enum storage_family)decode_u8(&in)};
        span.begin = decode_bytes(&in);
        span.end = decode_bytes(&in);
        /* The Raft logs are compacted as a whole. */
        if (span.family != STORAGE_RAFT &&
            (span.end.len == 0 || slice_compare(span.begin, span.end) < 0))
            storage_rocksdb_reclaim_deleted(batch->engine, &span);
    }
}

enum status storage_rocksdb_write(struct storage_engine *base, struct storage_batch *base_batch,
                                  enum storage_durability durability) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    struct storage_rocksdb_batch *batch = batch_of(base_batch);
    if (batch->span_families != 0) {
        enum status status = prepare_spans(engine, batch->span_families);
        if (status != STATUS_OK) return status;
    }
    uint64_t generation = storage_key_filter_begin_write(engine->absent.filter, &batch->keys);
    enum status status = storage_rocksdb_write_native(engine, whole_native(batch), durability);
    storage_key_filter_end_write(engine->absent.filter, generation);
    if (status == STATUS_OK) reclaim_spans(batch);
    return status;
}
