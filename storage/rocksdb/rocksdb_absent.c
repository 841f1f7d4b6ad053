/* Teaches the key filter (key_filter.h) the places where reads find nothing.
 *
 * After every few such reads, a thread scans some rows from the last one's key onwards. Ascending
 * ids then fall into the gap behind that key for a whole generation. Scattered keys in a large
 * store seldom meet such a span, so scans become rare while they save no reads. For those keys the
 * thread also sweeps the family from its start, by some rows for each read in vain. */
#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "base/telemetry/process.h"
#include "storage/rocksdb/rocksdb_internal.h"

#define FILTER_BYTES_DEFAULT (2U << 20)
#define SCAN_ROWS 128U
#define SCAN_BYTES_PER_ROW 512U /* a scan of larger rows stops earlier */
#define SWEEP_ROWS_PER_MISS 32U /* they cost about as much as that read */
#define SWEEP_ROWS_MAX 4096U
#define SCAN_DELETED_ROWS_MAX 256U /* in a row */
/* Between two scans lie at least so many reads in vain, and more for the scans that the filter's
 * answers have not paid for. */
#define MISSES_MIN 16U
#define HITS_PER_SCAN 512U
#define UNPAID_SCANS_PER_MISS 8U
#define UNPAID_SCANS_MAX 32768U

static struct slice shortened(struct slice key) {
    return slice_make(key.data, min_u64(key.len, STORAGE_KEY_FILTER_BOUND_BYTES_MAX));
}

/* Leaves in `end` how far all keys were seen; empty: to the family's end. False: nowhere. A failed
 * read only ends the scan: the reader that needs those rows meets the failure, and reports it. */
static bool read_keys(rocksdb_iterator_t *rows, enum storage_family family, size_t rows_max,
                      struct storage_key_hashes *keys, struct buf *end) {
    for (size_t count = 0, bytes = 0; rocksdb_iter_valid(rows); rocksdb_iter_next(rows)) {
        struct slice key, value;
        key.data = (const uint8_t *)rocksdb_iter_key(rows, &key.len);
        value.data = (const uint8_t *)rocksdb_iter_value(rows, &value.len);
        storage_key_hashes_add(keys, family, storage_key_stem(family, key));
        buf_assign(end, shortened(key));
        bytes += key.len + value.len;
        if (++count == rows_max || bytes >= rows_max * SCAN_BYTES_PER_ROW) return end->len > 0;
    }
    char *error = NULL;
    rocksdb_iter_get_error(rows, &error);
    if (error) {
        rocksdb_free(error);
        return end->len > 0;
    }
    buf_clear(end);
    return true;
}

static void scan(struct storage_rocksdb *engine, enum storage_family family, struct slice from,
                 size_t rows_max) {
    uint64_t generation = storage_key_filter_begin_scan(engine->absent.filter);
    if (generation == 0) return;
    struct storage_span span = {.family = family, .begin = shortened(from)};
    struct storage_key_hashes keys = {0};
    struct buf end = {0};
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_total_order_seek(options, 1);
    rocksdb_readoptions_set_fill_cache(options, 0);
    rocksdb_readoptions_set_max_skippable_internal_keys(options, SCAN_DELETED_ROWS_MAX);
    rocksdb_iterator_t *rows =
        rocksdb_create_iterator_cf(engine->db, options, engine->families[family]);
    if (span.begin.len > 0)
        rocksdb_iter_seek(rows, (const char *)span.begin.data, span.begin.len);
    else
        rocksdb_iter_seek_to_first(rows);
    if (read_keys(rows, family, rows_max, &keys, &end)) {
        span.end = slice_from_buf(&end);
        storage_key_filter_cover(engine->absent.filter, generation, &span, &keys);
    }
    rocksdb_iter_destroy(rows);
    rocksdb_readoptions_destroy(options);
    buf_done(&end);
    memory_free(keys.items);
}

void storage_rocksdb_absent_scan(struct storage_rocksdb *engine, enum storage_family family,
                                 struct slice from) {
    scan(engine, family, from, SCAN_ROWS);
}

void storage_rocksdb_absent_sweep(struct storage_rocksdb *engine, enum storage_family family,
                                  size_t rows) {
    struct buf from = {0};
    if (storage_key_filter_first_gap(engine->absent.filter, family, &from))
        scan(engine, family, slice_from_buf(&from), rows);
    buf_done(&from);
}

/* ---- when ---- */

bool storage_rocksdb_absent_knows(struct storage_rocksdb_absent *absent, enum storage_family family,
                                  struct slice key) {
    if (!storage_key_filter_excludes(absent->filter, family, storage_key_stem(family, key)))
        return false;
    atomic_fetch_add_explicit(&absent->hits, 1, memory_order_relaxed);
    return true;
}

void storage_rocksdb_absent_missed(struct storage_rocksdb_absent *absent,
                                   enum storage_family family, struct slice key) {
    if (storage_key_is_journal_entry(family, storage_key_stem(family, key))) return;
    if (!storage_rocksdb_is_filtered(family) || atomic_fetch_sub(&absent->misses_left, 1) != 1)
        return;
    mutex_lock(&absent->mutex);
    absent->wanted = true;
    absent->family = family;
    buf_assign(&absent->from, storage_key_stem(family, key));
    ASSERT(pthread_cond_signal(&absent->changed) == 0);
    mutex_unlock(&absent->mutex);
}

/* Sampling at an even stride could pass over one family's reads for ever, so the stride varies. */
static int64_t misses_until_scan(struct storage_rocksdb_absent *absent) {
    uint64_t paid = atomic_exchange(&absent->hits, 0) / HITS_PER_SCAN;
    absent->unpaid_scans -= min_u64(absent->unpaid_scans, paid);
    if (absent->unpaid_scans < UNPAID_SCANS_MAX) absent->unpaid_scans++;
    return (int64_t)(MISSES_MIN + absent->unpaid_scans / UNPAID_SCANS_PER_MISS +
                     absent->scans++ % 3);
}

/* It scans with the mutex held: no reader asks for that until `misses_left` is set again. */
static void *run(void *ctx) {
    struct storage_rocksdb *engine = ctx;
    struct storage_rocksdb_absent *absent = &engine->absent;
    process_name_thread("key-filter");
    mutex_lock(&absent->mutex);
    for (;;) {
        while (!absent->wanted && !absent->stopping)
            ASSERT(pthread_cond_wait(&absent->changed, &absent->mutex) == 0);
        if (absent->stopping) break;
        absent->wanted = false;
        storage_rocksdb_absent_scan(engine, absent->family, slice_from_buf(&absent->from));
        int64_t misses = misses_until_scan(absent);
        storage_rocksdb_absent_sweep(
            engine, absent->family,
            min_u64((uint64_t)misses * SWEEP_ROWS_PER_MISS, SWEEP_ROWS_MAX));
        atomic_store(&absent->misses_left, misses);
    }
    mutex_unlock(&absent->mutex);
    return NULL;
}

void storage_rocksdb_absent_init(struct storage_rocksdb_absent *absent, uint64_t filter_bytes) {
    absent->filter = storage_key_filter_new(filter_bytes > 0 ? filter_bytes : FILTER_BYTES_DEFAULT);
    atomic_init(&absent->misses_left, MISSES_MIN);
    ASSERT(pthread_cond_init(&absent->changed, NULL) == 0);
    ASSERT(pthread_mutex_init(&absent->mutex, NULL) == 0);
}

void storage_rocksdb_absent_start(struct storage_rocksdb *engine) {
    int error = pthread_create(&engine->absent.thread, NULL, run, engine);
    engine->absent.running = error == 0;
    if (error)
        log_warn("storage_not_filtered", "errno=%d advice=\"raise the thread limit\"", error);
}

void storage_rocksdb_absent_done(struct storage_rocksdb_absent *absent) {
    mutex_lock(&absent->mutex);
    absent->stopping = true;
    ASSERT(pthread_cond_signal(&absent->changed) == 0);
    mutex_unlock(&absent->mutex);
    if (absent->running) ASSERT(pthread_join(absent->thread, NULL) == 0);
    ASSERT(pthread_cond_destroy(&absent->changed) == 0);
    ASSERT(pthread_mutex_destroy(&absent->mutex) == 0);
    buf_done(&absent->from);
    storage_key_filter_free(absent->filter);
}
