/* Forgetting on the real engine: a compaction filter for the families that hold versions and
 * request records, and a thread that has spans compacted in which much may go.
 *
 * A filter is made for each compaction (and for each part of one that runs in parallel), and sees
 * the rows of its tables in order. RocksDB keeps a row that a filter drops as a deletion as long as
 * older tables may hold the same key; it asks no filter about deletions, and none when it writes
 * out a memtable. */
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "storage/limits.h"
#include "storage/mvcc.h"
#include "storage/rocksdb/rocksdb_internal.h"

/* ---- the filter ---- */

struct filter_source {
    struct storage_rocksdb *engine;
    enum storage_family family;
};

struct filter_state {
    struct storage_forget_judge judge;
    struct storage_rocksdb_pace *pace;
    struct storage_rocksdb_bucket bucket;
};

static unsigned char filter_row(void *state, int level, const char *key, size_t key_len,
                                const char *value, size_t value_len, char **new_value,
                                size_t *new_value_len, unsigned char *value_changed) {
    struct filter_state *own = state;
    storage_rocksdb_pace_compact(own->pace, &own->bucket, key_len + value_len);
    return storage_forget_judge_drops(&own->judge, slice_make(key, key_len),
                                      slice_make(value, value_len));
}

static void filter_free(void *state) {
    struct filter_state *own = state;
    storage_forget_judge_done(&own->judge);
    memory_free(state);
}

static const char *filter_name(void *state) {
    return "flotilla.forget";
}

static rocksdb_compactionfilter_t *filter_new(void *state, rocksdb_compactionfiltercontext_t *ctx) {
    const struct filter_source *source = state;
    struct filter_state *own = MEMORY_NEW(struct filter_state);
    own->pace = &source->engine->pace;
    storage_forget_judge_init(&own->judge, &source->engine->forgetting.map, source->family);
    rocksdb_compactionfilter_t *filter =
        rocksdb_compactionfilter_create(own, filter_free, filter_row, filter_name);
    rocksdb_compactionfilter_set_ignore_snapshots(filter, 1); /* it knows no other way */
    return filter;
}

void storage_rocksdb_forget_configure(struct storage_rocksdb *engine, enum storage_family family) {
    struct filter_source *source = MEMORY_NEW(struct filter_source);
    *source = (struct filter_source){.engine = engine, .family = family};
    rocksdb_options_set_compaction_filter_factory(
        engine->family_options[family],
        rocksdb_compactionfilterfactory_create(source, memory_free, filter_new, filter_name));
}

void storage_rocksdb_set_safe_point(struct storage_engine *base, struct slice start,
                                    struct slice end, struct storage_safe_point point) {
    storage_forget_map_set(&storage_rocksdb_of(base)->forgetting.map, start, end, point);
}

/* ---- compactions on request ---- */

void storage_rocksdb_forgetting_init(struct storage_rocksdb_forgetting *forgetting) {
    storage_forget_map_init(&forgetting->map);
    ASSERT(pthread_mutex_init(&forgetting->mutex, NULL) == 0);
    ASSERT(pthread_cond_init(&forgetting->changed, NULL) == 0);
}

static void compact_family(struct storage_rocksdb *engine, enum storage_family family,
                           const struct storage_rocksdb_reclaim *span) {
    struct buf begin = {0}, end = {0};
    mvcc_span_bounds(family, slice_from_buf(&span->start), slice_from_buf(&span->end), &begin,
                     &end);
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0); /* others go on */
    /* An empty bound is none, as NULL is. What fails shows as any failed compaction does. */
    rocksdb_compact_range_cf_opt(engine->db, engine->families[family], options,
                                 begin.len > 0 ? (const char *)begin.data : NULL, begin.len,
                                 end.len > 0 ? (const char *)end.data : NULL, end.len);
    rocksdb_compactoptions_destroy(options);
    buf_done(&begin);
    buf_done(&end);
}

static void *run(void *ctx) {
    struct storage_rocksdb *engine = ctx;
    struct storage_rocksdb_forgetting *forgetting = &engine->forgetting;
    mutex_lock(&forgetting->mutex);
    while (!forgetting->stopping) {
        if (forgetting->count == 0) {
            ASSERT(pthread_cond_wait(&forgetting->changed, &forgetting->mutex) == 0);
            continue;
        }
        struct storage_rocksdb_reclaim span = forgetting->spans[0];
        forgetting->count--;
        memmove(&forgetting->spans[0], &forgetting->spans[1], forgetting->count * sizeof(span));
        mutex_unlock(&forgetting->mutex);
        compact_family(engine, STORAGE_DATA, &span);
        compact_family(engine, STORAGE_META, &span);
        buf_done(&span.start);
        buf_done(&span.end);
        mutex_lock(&forgetting->mutex);
    }
    mutex_unlock(&forgetting->mutex);
    return NULL;
}

void storage_rocksdb_forgetting_done(struct storage_rocksdb *engine) {
    struct storage_rocksdb_forgetting *forgetting = &engine->forgetting;
    mutex_lock(&forgetting->mutex);
    forgetting->stopping = true;
    mutex_unlock(&forgetting->mutex);
    if (forgetting->running) {
        rocksdb_disable_manual_compaction(engine->db); /* ends one that is under way */
        ASSERT(pthread_cond_signal(&forgetting->changed) == 0);
        ASSERT(pthread_join(forgetting->thread, NULL) == 0);
    }
    for (size_t i = 0; i < forgetting->count; i++) {
        buf_done(&forgetting->spans[i].start);
        buf_done(&forgetting->spans[i].end);
    }
    ASSERT(pthread_cond_destroy(&forgetting->changed) == 0);
    ASSERT(pthread_mutex_destroy(&forgetting->mutex) == 0);
}

enum status storage_rocksdb_reclaim(struct storage_engine *base, struct slice start,
                                    struct slice end) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    struct storage_rocksdb_forgetting *forgetting = &engine->forgetting;
    enum status status = STATUS_OK;
    mutex_lock(&forgetting->mutex);
    if (!forgetting->running)
        forgetting->running = pthread_create(&forgetting->thread, NULL, run, engine) == 0;
    if (!forgetting->running || forgetting->count == STORAGE_ROCKSDB_RECLAIMS_MAX)
        status = STATUS_BUSY;
    else
        forgetting->spans[forgetting->count++] = (struct storage_rocksdb_reclaim){
            .start = buf_from_slice(start), .end = buf_from_slice(end)};
    ASSERT(pthread_cond_signal(&forgetting->changed) == 0);
    mutex_unlock(&forgetting->mutex);
    return status;
}
