/* Giving space back. RocksDB frees what was deleted or forgotten only when it rewrites a table, and
 * it rewrites tables only under the pressure of new writes. One thread supplies the rest:
 *
 *   spans   It compacts those that storage_reclaim names, and those that were deleted as a whole.
 *   tidying At intervals it writes the memtables out, so that old write-ahead logs can go, and
 *           compacts the Raft logs and the locks, of which nearly every row is soon deleted.
 *
 * After each piece of work it rests, so that it takes a bounded part of the compaction threads. */
#include <errno.h>
#include <time.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "storage/metrics.h"
#include "storage/rocksdb/rocksdb_internal.h"

#define US_PER_S 1000000u
#define TIDY_US (30 * (uint64_t)US_PER_S)
#define TIDY_REST_FACTOR 20u /* times as long as it took, where the logs are large */
#define WORTH_BYTES (UINT64_C(4) << 20)
#define FIRST_TIDY_BYTES (16 * WORTH_BYTES)
#define NO_ROOM_REST_US (5 * (uint64_t)US_PER_S)

static uint64_t now_us(void) {
    return clock_monotonic_us(clock_system());
}

/* ---- the queue; all under its mutex ---- */

static bool ends_before(const struct buf *end, const struct buf *key) {
    return end->len > 0 && slice_compare(slice_from_buf(end), slice_from_buf(key)) < 0;
}

static bool touch(const struct storage_rocksdb_reclaim *a,
                  const struct storage_rocksdb_reclaim *b) {
    return a->family == b->family && !ends_before(&a->end, &b->begin) &&
           !ends_before(&b->end, &a->begin);
}

static void join(struct storage_rocksdb_reclaim *into,
                 const struct storage_rocksdb_reclaim *other) {
    if (slice_compare(slice_from_buf(&other->begin), slice_from_buf(&into->begin)) < 0)
        buf_assign(&into->begin, slice_from_buf(&other->begin));
    if (other->end.len == 0 || ends_before(&into->end, &other->end))
        buf_assign(&into->end, slice_from_buf(&other->end));
    into->asked = into->asked || other->asked;
}

static void reclaim_done(struct storage_rocksdb_reclaim *span) {
    buf_done(&span->begin);
    buf_done(&span->end);
}

/* Neighbours become one span, since they share their tables. Deleted spans, which are many and
 * mostly tiny, leave half of the places to those that are asked for. */
static enum status enqueue(struct storage_rocksdb_reclaiming *queue,
                           const struct storage_span *span, bool asked) {
    struct storage_rocksdb_reclaim added = {.family = span->family,
                                            .begin = buf_from_slice(span->begin),
                                            .end = buf_from_slice(span->end),
                                            .asked = asked};
    enum status status = STATUS_OK;
    size_t at = 0;
    mutex_lock(&queue->mutex);
    while (at < queue->count && !touch(&queue->spans[at], &added))
        at++;
    if (at < queue->count) {
        join(&queue->spans[at], &added);
    } else if (queue->count < STORAGE_ROCKSDB_RECLAIMS_MAX / (asked ? 1 : 2)) {
        queue->spans[queue->count++] = added;
        added = (struct storage_rocksdb_reclaim){0};
        ASSERT(pthread_cond_signal(&queue->changed) == 0);
    } else {
        status = STATUS_BUSY;
    }
    mutex_unlock(&queue->mutex);
    reclaim_done(&added);
    return status;
}

enum status storage_rocksdb_reclaim(struct storage_engine *engine,
                                    const struct storage_span *span) {
    struct storage_rocksdb_bounds scratch = {0};
    const struct storage_span stored =
        storage_rocksdb_stored_span(storage_rocksdb_of(engine), span, &scratch);
    enum status status = enqueue(&storage_rocksdb_of(engine)->reclaiming, &stored, true);
    storage_rocksdb_bounds_done(&scratch);
    return status;
}

void storage_rocksdb_reclaim_deleted(struct storage_rocksdb *engine,
                                     const struct storage_span *span) {
    if (enqueue(&engine->reclaiming, span, false) != STATUS_OK)
        metric_add(&metric_storage_reclaims_skipped_total, 1); /* it waits for its tables' turn */
}

/* ---- the work ---- */

static bool compact(struct storage_rocksdb *engine, const struct storage_span *span) {
    const enum status status = storage_rocksdb_compact(engine, span, STORAGE_ROCKSDB_TO_RECLAIM);
    if (status != STATUS_OK)
        log_warn("storage_reclaim_postponed", "reason=\"%s\" advice=\"free some disk space\"",
                 status_text(status));
    return status == STATUS_OK;
}

/* Returns how long to rest. A span that finds no room goes behind the others, which may make some.
 */
static uint64_t reclaim(struct storage_rocksdb *engine,
                        const struct storage_rocksdb_reclaim *queued) {
    const struct storage_span span = {queued->family, slice_from_buf(&queued->begin),
                                      slice_from_buf(&queued->end)};
    const uint64_t began_us = now_us();
    const bool pays = queued->asked || storage_rocksdb_stored_bytes(engine, &span) >= WORTH_BYTES;
    if (!pays || compact(engine, &span)) return now_us() - began_us;
    if (enqueue(&engine->reclaiming, &span, queued->asked) != STATUS_OK)
        metric_add(&metric_storage_reclaims_skipped_total, 1);
    return NO_ROOM_REST_US + (now_us() - began_us);
}

static uint64_t table_bytes(struct storage_rocksdb *engine, enum storage_family family) {
    return storage_rocksdb_property(engine, family, "rocksdb.live-sst-files-size");
}

/* The tails of many logs are large, and stay. So what a compaction has left, or a start has found,
 * is rewritten only after as much was written. Each turn counts as WORTH_BYTES more. */
static void compact_fleeting(struct storage_rocksdb *engine, uint64_t written_bytes) {
    static const enum storage_family fleeting[] = {STORAGE_RAFT, STORAGE_LOCK};
    uint64_t *owed_bytes = &engine->reclaiming.owed_bytes;
    *owed_bytes -= min_u64(*owed_bytes, written_bytes + WORTH_BYTES);
    if (*owed_bytes > 0) return;
    for (size_t i = 0; i < sizeof(fleeting) / sizeof(fleeting[0]); i++) {
        if (table_bytes(engine, fleeting[i]) < WORTH_BYTES) continue;
        if (compact(engine, &(struct storage_span){.family = fleeting[i]}))
            *owed_bytes += table_bytes(engine, fleeting[i]);
    }
}

void storage_rocksdb_tidy(struct storage_rocksdb *engine) {
    struct storage_rocksdb_reclaiming *reclaiming = &engine->reclaiming;
    uint64_t written_bytes = atomic_load(&engine->pace.written_bytes);
    storage_rocksdb_wake_compactions(engine); /* tables grow old without a write, too */
    if (written_bytes == reclaiming->tidied_bytes) return;
    uint64_t new_bytes = written_bytes - min_u64(written_bytes, reclaiming->tidied_bytes);
    reclaiming->tidied_bytes = written_bytes;
    if (written_bytes - reclaiming->flushed_bytes >= WORTH_BYTES) {
        reclaiming->flushed_bytes = written_bytes;
        for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++)
            if (storage_rocksdb_flush(engine, family, true) != STATUS_OK)
                return; /* the next write reports it */
    }
    compact_fleeting(engine, new_bytes);
}

/* ---- the thread ---- */

static void wait_until(struct storage_rocksdb_reclaiming *queue, uint64_t until_us) {
    struct timespec end;
    ASSERT(clock_gettime(CLOCK_MONOTONIC, &end) == 0);
    uint64_t from_us = now_us();
    uint64_t us = (uint64_t)end.tv_nsec / 1000 + (until_us > from_us ? until_us - from_us : 0);
    end.tv_sec += (time_t)(us / US_PER_S);
    end.tv_nsec = (long)(us % US_PER_S) * 1000;
    int result = pthread_cond_timedwait(&queue->changed, &queue->mutex, &end);
    ASSERT(result == 0 || result == ETIMEDOUT);
}

static void *run(void *ctx) {
    struct storage_rocksdb *engine = ctx;
    struct storage_rocksdb_reclaiming *queue = &engine->reclaiming;
    uint64_t tidy_us = now_us() + TIDY_US;
    uint64_t rested_us = 0;
    mutex_lock(&queue->mutex);
    while (!queue->stopping) {
        uint64_t began_us = now_us();
        if (began_us >= tidy_us) {
            mutex_unlock(&queue->mutex);
            storage_rocksdb_tidy(engine);
            tidy_us = now_us() + max_u64(TIDY_US, TIDY_REST_FACTOR * (now_us() - began_us));
            mutex_lock(&queue->mutex);
        } else if (queue->count > 0 && began_us >= rested_us) {
            struct storage_rocksdb_reclaim span = queue->spans[0];
            memmove(&queue->spans[0], &queue->spans[1], --queue->count * sizeof(span));
            mutex_unlock(&queue->mutex);
            const uint64_t rest_us = reclaim(engine, &span);
            reclaim_done(&span);
            rested_us = now_us() + rest_us;
            mutex_lock(&queue->mutex);
        } else {
            wait_until(queue, queue->count > 0 ? min_u64(tidy_us, rested_us) : tidy_us);
        }
    }
    mutex_unlock(&queue->mutex);
    return NULL;
}

void storage_rocksdb_reclaiming_init(struct storage_rocksdb_reclaiming *reclaiming) {
    pthread_condattr_t attributes;
    ASSERT(pthread_condattr_init(&attributes) == 0);
    ASSERT(pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC) == 0);
    ASSERT(pthread_cond_init(&reclaiming->changed, &attributes) == 0);
    ASSERT(pthread_condattr_destroy(&attributes) == 0);
    ASSERT(pthread_mutex_init(&reclaiming->mutex, NULL) == 0);
    reclaiming->tidied_bytes = UINT64_MAX; /* the last life may have left something */
}

void storage_rocksdb_reclaiming_start(struct storage_rocksdb *engine) {
    uint64_t log_bytes = table_bytes(engine, STORAGE_RAFT);
    engine->reclaiming.owed_bytes = log_bytes > FIRST_TIDY_BYTES ? log_bytes : 0;
    int error = pthread_create(&engine->reclaiming.thread, NULL, run, engine);
    engine->reclaiming.running = error == 0;
    if (error)
        log_warn("storage_not_reclaimed", "errno=%d advice=\"raise the thread limit\"", error);
}

void storage_rocksdb_reclaiming_done(struct storage_rocksdb *engine) {
    struct storage_rocksdb_reclaiming *reclaiming = &engine->reclaiming;
    mutex_lock(&reclaiming->mutex);
    reclaiming->stopping = true;
    ASSERT(pthread_cond_signal(&reclaiming->changed) == 0);
    mutex_unlock(&reclaiming->mutex);
    if (reclaiming->running) {
        rocksdb_disable_manual_compaction(engine->db); /* ends one that is under way */
        ASSERT(pthread_join(reclaiming->thread, NULL) == 0);
    }
    for (size_t i = 0; i < reclaiming->count; i++)
        reclaim_done(&reclaiming->spans[i]);
    ASSERT(pthread_cond_destroy(&reclaiming->changed) == 0);
    ASSERT(pthread_mutex_destroy(&reclaiming->mutex) == 0);
}
