/* Compactions and deletions go no faster than they must: both share the disk with the syncs that
 * clients wait for. After a snapshot they would otherwise take all of it for a second.
 *
 * RocksDB's rate limiter is fixed in its C API, so it would bound writes too. Here the rate follows
 * the load: a token bucket that time fills slowly, and each write by more than it will ever cost.
 * Compactions take from it in their filter. A backlog or a full disk lifts all limits.
 *
 * One thread looks for those two, and empties the trash. */
#include <errno.h>
#include <time.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/resources/descriptors.h"
#include "storage/disk_space.h"
#include "storage/metrics.h"
#include "storage/rocksdb/rocksdb_internal.h"
#include "storage/rocksdb/trash.h"

#define MIB (UINT64_C(1) << 20)
#define COMPACTED_BYTES_PER_US 32u /* without any write */
#define WRITE_AMPLIFICATION_MAX 32u
#define PAUSE_US_MAX 2000u
#define BACKLOG_TABLES 16u /* in level 0 */
#define BACKLOG_BYTES (1024 * MIB)
_Static_assert(2 * BACKLOG_TABLES < STORAGE_ROCKSDB_L0_SLOWDOWN_TRIGGER,
               "long before writers wait");

#define LOOK_US 500000u
#define RELEASE_US 20000u
#define RELEASE_BYTES MIB
#define TRASH_BYTES_MAX (512 * MIB)
/* Nothing is held back on a disk with less: those who watch it must see what is really free. */
#define FREE_BYTES_MIN (8 * TRASH_BYTES_MAX)
#define FREE_PERCENT_MIN 15u

/* For less than a second. False: the engine is being closed. */
static bool rest(struct storage_rocksdb_pace *pace, uint64_t us) {
    struct timespec end;
    ASSERT(clock_gettime(CLOCK_MONOTONIC, &end) == 0);
    end.tv_nsec += (long)us * 1000;
    end.tv_sec += end.tv_nsec / 1000000000;
    end.tv_nsec %= 1000000000;
    mutex_lock(&pace->mutex);
    int result = 0;
    while (!pace->stopping && result == 0)
        result = pthread_cond_timedwait(&pace->stopped, &pace->mutex, &end);
    ASSERT(result == 0 || result == ETIMEDOUT);
    bool goes_on = !pace->stopping;
    mutex_unlock(&pace->mutex);
    return goes_on;
}

/* ---- compactions ---- */

uint64_t storage_rocksdb_pace_take(struct storage_rocksdb_pace *pace,
                                   struct storage_rocksdb_bucket *bucket, uint64_t now_us) {
    uint64_t filled = now_us * COMPACTED_BYTES_PER_US +
                      atomic_load(&pace->written_bytes) * WRITE_AMPLIFICATION_MAX;
    uint64_t taken = bucket->taken + bucket->unpaid;
    bucket->unpaid = 0;
    bucket->taken = atomic_load(&pace->limited) && taken > filled ? taken : filled;
    return (bucket->taken - filled) / COMPACTED_BYTES_PER_US;
}

void storage_rocksdb_pace_compact(struct storage_rocksdb_pace *pace,
                                  struct storage_rocksdb_bucket *bucket, size_t bytes) {
    bucket->unpaid += bytes;
    if (bucket->unpaid < STORAGE_ROCKSDB_PIECE_BYTES) return;
    /* In short steps: what is written meanwhile counts. */
    for (uint64_t us;
         (us = storage_rocksdb_pace_take(pace, bucket, clock_monotonic_us(clock_system())));) {
        if (us > PAUSE_US_MAX) us = PAUSE_US_MAX;
        metric_add(&metric_storage_compaction_paused_us_total, (int64_t)us);
        if (!rest(pace, us)) return;
    }
}

/* A suggestion for a span without keys marks no table, but has the scores computed anew. */
void storage_rocksdb_wake_compactions(struct storage_rocksdb *engine) {
    struct buf nowhere = {0};
    storage_rocksdb_key_behind_all(&nowhere);
    buf_append_byte(&nowhere, 0);
    const char *key = (const char *)nowhere.data;
    for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++) {
        char *error = NULL;
        rocksdb_suggest_compact_range_cf(engine->db, engine->families[family], key, nowhere.len,
                                         key, nowhere.len, &error);
        ASSERT(!error); /* it does no I/O */
    }
    buf_done(&nowhere);
}

/* ---- the thread ---- */

static bool has_backlog(struct storage_rocksdb *engine) {
    for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++)
        if (storage_rocksdb_level0_tables(engine, family) >= BACKLOG_TABLES ||
            storage_rocksdb_property(engine, family, "rocksdb.estimate-pending-compaction-bytes") >=
                BACKLOG_BYTES)
            return true;
    return false;
}

static bool has_room(const struct storage_rocksdb *engine) {
    struct disk_space space;
    return disk_space_read(engine->directory, &space) == STATUS_OK &&
           space.free_bytes >= FREE_BYTES_MIN &&
           space.free_bytes >= space.total_bytes / 100 * FREE_PERCENT_MIN;
}

/* Until the next look. False: the engine is being closed. */
static bool empty_trash(struct storage_rocksdb_pace *pace, struct storage_trash *trash) {
    uint64_t left_us = LOOK_US, steps = LOOK_US / RELEASE_US;
    storage_trash_scan(trash);
    uint64_t bytes = storage_trash_bytes(trash);
    uint64_t excess = bytes > TRASH_BYTES_MAX ? bytes - TRASH_BYTES_MAX : 0;
    metric_set(&metric_storage_trash_bytes, (int64_t)bytes);
    for (; left_us > 0 && storage_trash_bytes(trash) > 0; left_us -= RELEASE_US) {
        storage_trash_release(trash, RELEASE_BYTES + excess / steps);
        if (!rest(pace, RELEASE_US)) return false;
    }
    return rest(pace, left_us);
}

static void *run(void *ctx) {
    struct storage_rocksdb *engine = ctx;
    struct storage_rocksdb_pace *pace = &engine->pace;
    struct storage_trash *trash = NULL;
    do {
        storage_rocksdb_synced_persist(engine);
        bool room = has_room(engine), backlog = has_backlog(engine);
        atomic_store(&pace->limited, room && !backlog);
        /* Concurrent compactions can overlook what is left (storage/patches/README.md). */
        if (backlog &&
            storage_rocksdb_property(engine, STORAGE_DATA, "rocksdb.num-running-compactions") == 0)
            storage_rocksdb_wake_compactions(engine);
        if (room && !trash)
            trash = storage_trash_new(engine->directory, storage_rocksdb_pace_files());
        if (room) continue;
        storage_trash_free(trash);
        trash = NULL;
        metric_set(&metric_storage_trash_bytes, 0);
    } while (trash ? empty_trash(pace, trash) : rest(pace, LOOK_US));
    storage_trash_free(trash);
    return NULL;
}

uint32_t storage_rocksdb_pace_files(void) {
    return descriptors_for_engine() / 4;
}

void storage_rocksdb_pace_init(struct storage_rocksdb_pace *pace) {
    pthread_condattr_t attributes;
    ASSERT(pthread_condattr_init(&attributes) == 0);
    ASSERT(pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC) == 0);
    ASSERT(pthread_cond_init(&pace->stopped, &attributes) == 0);
    ASSERT(pthread_condattr_destroy(&attributes) == 0);
    ASSERT(pthread_mutex_init(&pace->mutex, NULL) == 0);
}

void storage_rocksdb_pace_start(struct storage_rocksdb *engine) {
    int error = pthread_create(&engine->pace.thread, NULL, run, engine);
    engine->pace.running = error == 0;
    if (error) log_warn("storage_not_paced", "errno=%d advice=\"raise the thread limit\"", error);
}

void storage_rocksdb_pace_stop(struct storage_rocksdb_pace *pace) {
    mutex_lock(&pace->mutex);
    pace->stopping = true;
    ASSERT(pthread_cond_broadcast(&pace->stopped) == 0);
    mutex_unlock(&pace->mutex);
    if (pace->running) ASSERT(pthread_join(pace->thread, NULL) == 0);
}

void storage_rocksdb_pace_done(struct storage_rocksdb_pace *pace) {
    ASSERT(pthread_cond_destroy(&pace->stopped) == 0);
    ASSERT(pthread_mutex_destroy(&pace->mutex) == 0);
}
