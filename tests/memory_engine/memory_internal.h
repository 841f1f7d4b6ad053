/* What the parts of the engine in memory share. Of an engine and of everything that belongs to it:
 * only with its mutex held, unless a function says that it takes it. */
#ifndef FLOTILLA_TESTS_MEMORY_INTERNAL_H
#define FLOTILLA_TESTS_MEMORY_INTERNAL_H

#include <pthread.h>

#include "base/assert.h"
#include "base/containers/list.h"
#include "base/prng.h"
#include "storage/engine_impl.h"
#include "storage/erase.h"
#include "storage/forget.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/memory_engine/memory_table.h"

/* A reader's hold on a sequence. */
struct memory_pin {
    struct list_node link; /* in memory_engine.pins, ascending by sequence */
    uint64_t sequence;
};

/* Stands for compactions: every now and then some rows are looked at, and dropped if they may go.
 */
struct memory_forgetting {
    uint32_t reclaims[STORAGE_FAMILY_COUNT]; /* that were asked for */
    struct storage_forget_map map;
    struct prng prng; /* when, and how many */
    bool wanted;      /* a safe point was named */
    /* These keep what they see, as those of the real engine do. */
    size_t open_iterators[STORAGE_FAMILY_COUNT];
    struct buf from[STORAGE_FAMILY_COUNT]; /* where the next look begins */
    uint64_t erasure_id; /* of the last search or purge; 0: none since the last crash */
    struct storage_erase_result erased;
};

/* memory_engine_set_cache */
struct memory_cache {
    uint32_t cold_per_mille, slots;
    bool is_roomy;
    uint64_t rows[MEMORY_ENGINE_CACHE_SLOTS_MAX]; /* their hashes */
    uint64_t disk_reads[STORAGE_FAMILY_COUNT];
    uint64_t emptyings;
};

struct memory_engine {
    struct storage_engine base;
    pthread_mutex_t mutex;
    struct memory_table tables[STORAGE_FAMILY_COUNT];
    uint64_t sequence; /* of the last write */
    uint64_t synced;   /* every write up to here survives a crash */
    uint64_t syncs_with_rows, rows_written;
    struct list_node pins;    /* the oldest reader first */
    size_t stale_after_prune; /* versions that the last prune had to leave */
    struct list_node kept;    /* prepared ingests with a table's name; they outlive a crash */
    size_t open_ingests;      /* for the assert at crash and close */
    struct memory_forgetting forgetting;
    struct memory_cache cache;
    enum memory_engine_spoiling spoiling; /* with the next: memory_engine_spoil */
    uint64_t spoil_pattern;
    unsigned faulty;           /* enum memory_engine_operation: what the fault is about */
    enum status fault;         /* what operations fail with; OK: no fault is set */
    uint64_t fault_countdown;  /* operations that still succeed */
    enum status write_failure; /* the first failed write's status: every later one fails alike */
    bool failed;               /* an operation met the fault since the last crash */
};

struct memory_batch {
    struct storage_batch base;
    struct buf operations; /* struct memory_operation, key, value; one after the other, unaligned */
    size_t count;
};

enum memory_operation_kind { MEMORY_PUT, MEMORY_DELETE, MEMORY_DELETE_RANGE };

struct memory_operation {
    uint8_t kind, family;
    uint32_t key_len, value_len; /* of a range: begin and end */
};

struct memory_snapshot {
    struct storage_snapshot base;
    struct memory_pin pin;
};

static inline struct memory_engine *memory_engine_of(struct storage_engine *engine) {
    return CONTAINER_OF(engine, struct memory_engine, base);
}

static inline void memory_lock(struct memory_engine *engine) {
    ASSERT(pthread_mutex_lock(&engine->mutex) == 0);
}

static inline void memory_unlock(struct memory_engine *engine) {
    ASSERT(pthread_mutex_unlock(&engine->mutex) == 0);
}

static inline enum status memory_take_fault(struct memory_engine *engine,
                                            enum memory_engine_operation operation) {
    if (engine->fault == STATUS_OK || !(engine->faulty & operation)) return STATUS_OK;
    if (engine->fault_countdown == 0) {
        engine->failed = true;
        return engine->fault;
    }
    engine->fault_countdown--;
    return STATUS_OK;
}

/* memory_write.c */
void memory_prune(struct memory_engine *engine);
struct memory_batch *memory_batch_of(const struct storage_batch *batch);
struct storage_batch *memory_batch_new(struct storage_engine *base);
void memory_batch_free(struct storage_batch *base);
void memory_batch_clear(struct storage_batch *base);
void memory_batch_put(struct storage_batch *batch, enum storage_family family, struct slice key,
                      struct slice value);
void memory_batch_delete(struct storage_batch *batch, enum storage_family family, struct slice key);
void memory_batch_delete_range(struct storage_batch *batch, enum storage_family family,
                               struct slice begin, struct slice end);
size_t memory_batch_count(const struct storage_batch *batch);
void memory_apply(struct memory_engine *engine, const struct memory_batch *batch);
enum status memory_begin_write(struct memory_engine *engine);
enum status memory_sync(struct memory_engine *engine);
enum status memory_write(struct storage_engine *base, struct storage_batch *batch,
                         enum storage_durability durability);

/* memory_read.c */
struct storage_snapshot *memory_snapshot_new(struct storage_engine *base);
struct storage_snapshot *memory_snapshot_cache_only(struct storage_engine *base);
void memory_snapshot_free(struct storage_engine *base, struct storage_snapshot *snapshot);
enum status memory_begin_read(struct memory_engine *engine);
enum status memory_get_at(struct memory_engine *engine, uint64_t sequence,
                          enum storage_family family, struct slice key, struct buf *ret_value);
enum status memory_get(struct storage_engine *base, const struct storage_snapshot *snapshot,
                       enum storage_family family, struct slice key, struct buf *ret_value);
enum status memory_get_version(struct storage_engine *base, const struct storage_snapshot *snapshot,
                               struct slice version_key, storage_pair_fn *pair, void *ctx);
struct storage_iterator *memory_iterator_new(struct storage_engine *base,
                                             const struct storage_snapshot *snapshot,
                                             enum storage_family family, struct slice lower,
                                             struct slice upper);
void memory_iterator_free(struct storage_iterator *base);
void memory_iterator_seek(struct storage_iterator *base, struct slice key);
void memory_iterator_seek_first(struct storage_iterator *base);
void memory_iterator_seek_last(struct storage_iterator *base);
void memory_iterator_seek_for_prev(struct storage_iterator *base, struct slice key);
void memory_iterator_next(struct storage_iterator *base);
void memory_iterator_prev(struct storage_iterator *base);
bool memory_iterator_valid(const struct storage_iterator *iterator);
struct slice memory_iterator_key(const struct storage_iterator *iterator);
struct slice memory_iterator_value(const struct storage_iterator *iterator);
enum status memory_iterator_status(const struct storage_iterator *iterator);

/* memory_forget.c */
void memory_forgetting_init(struct memory_forgetting *forgetting);
void memory_forgetting_done(struct memory_forgetting *forgetting);
void memory_forget_now_and_then(struct memory_engine *engine);
void memory_set_safe_point(struct storage_engine *base, struct slice start, struct slice end,
                           struct storage_safe_point point);
enum status memory_reclaim(struct storage_engine *base, const struct storage_span *span);
enum status memory_erase_begin(struct storage_engine *base, const struct storage_erasure *erasure);
void memory_erase_result(struct storage_engine *base, uint64_t id,
                         struct storage_erase_result *ret_result);

/* memory_ingest.c */
enum status memory_ingest_new(struct storage_engine *base, struct storage_ingest **ret_ingest);
enum status memory_ingest_add(struct storage_ingest *base, enum storage_family family,
                              struct slice key, struct slice value);
enum status memory_ingest_prepare(struct storage_ingest *base, const struct storage_span *spans,
                                  size_t span_count);
enum status memory_ingest_install(struct storage_ingest *base, struct storage_batch *batch);
void memory_ingest_free(struct storage_ingest *base);
enum status memory_ingest_keep(struct storage_ingest *base, struct storage_table table,
                               bool is_plain);
enum status memory_kept_install(struct storage_engine *base, struct storage_table table);
void memory_kept_drop(struct storage_engine *base, struct storage_table table);
void memory_kept_done(struct memory_engine *engine);

/* [begin, end) with an empty end meaning no end. */
static inline bool memory_span_contains(const struct storage_span *span, struct slice key) {
    return slice_compare(span->begin, key) <= 0 &&
           (span->end.len == 0 || slice_compare(key, span->end) < 0);
}

#endif
