/* Compactions and deletions go no faster than they must: both share the disk with the syncs that
 * clients wait for. After a snapshot they would otherwise take all of it for a second.
 *
 * RocksDB's rate limiter is fixed in its C API, so it would bound writes too. Here the rate follows
 * the load: a token bucket that time fills slowly, and each write by more than it will ever cost.
 * Compactions take from it in their filter. A backlog or a full disk lifts all limits.
 *
 * One thread looks for those two, tells the writers of the backlog, and empties the trash. It also
 * makes the trial reads of storage_probe_reads. */
#include <errno.h>
#include <time.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "base/resources/descriptors.h"
#include "storage/disk_space.h"
#include "storage/metrics.h"
#include "storage/rocksdb/read_probe.h"
#include "storage/rocksdb/rocksdb_internal.h"
#include "storage/rocksdb/trash.h"

#define MIB (UINT64_C(1) << 20)
#define COMPACTED_BYTES_PER_US 32u /* without any write */
#define WRITE_AMPLIFICATION_MAX 32u
#define PAUSE_US_MAX 2000u
#define BACKLOG_TABLES 16u /* in level 0 */
#define BACKLOG_BYTES (1024 * MIB)
/* Writers are slowed down between these numbers of tables in level 0, */
#define SLOW_TABLES 20u
#define FULL_TABLES 70u
/* and from so many write buffers to compact, or a quarter of the family, up to four times that.
 * Installations can cause such a backlog at once, so it never stops the writers. */
#define SLOW_BUFFERS 256u
#define PENDING_PERCENT_MAX 80u
_Static_assert(BACKLOG_TABLES < SLOW_TABLES &&
                   2 * FULL_TABLES < STORAGE_ROCKSDB_L0_SLOWDOWN_TRIGGER,
               "first compactions hurry, then writers slow down, and RocksDB stalls much later");

#define LOOK_US 500000u
#define RELEASE_US 20000u
#define RELEASE_BYTES MIB
#define TRASH_BYTES_MAX (512 * MIB)
#define TRASH_FILES_MAX 1024u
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

static uint64_t percent_between(uint64_t value, uint64_t low, uint64_t high) {
    return value <= low ? 0 : (min_u64(value, high) - low) * 100 / (high - low);
}

uint32_t storage_rocksdb_pace_percent(const struct storage_rocksdb_pace *pace,
                                      struct storage_rocksdb_backlog backlog) {
    uint64_t slow_bytes = max_u64(SLOW_BUFFERS * pace->buffer_bytes, backlog.live_bytes / 4);
    uint64_t pending = percent_between(backlog.pending_bytes, slow_bytes, 4 * slow_bytes);
    return (uint32_t)max_u64(percent_between(backlog.level0_tables, SLOW_TABLES, FULL_TABLES),
                             min_u64(pending, PENDING_PERCENT_MAX));
}

/* True: compactions must hurry. */
static bool publish_backlog(struct storage_rocksdb *engine) {
    uint64_t percent = 0;
    bool hurry = false;
    for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++) {
        const struct storage_rocksdb_backlog backlog = {
            .level0_tables = storage_rocksdb_level0_tables(engine, family),
            .pending_bytes = storage_rocksdb_property(engine, family,
                                                      "rocksdb.estimate-pending-compaction-bytes"),
            .live_bytes = storage_rocksdb_property(engine, family, "rocksdb.live-sst-files-size")};
        hurry |= backlog.level0_tables >= BACKLOG_TABLES || backlog.pending_bytes >= BACKLOG_BYTES;
        percent = max_u64(percent, storage_rocksdb_pace_percent(&engine->pace, backlog));
    }
    atomic_store(&engine->base.backlog_percent, (uint32_t)percent);
    metric_set(&metric_storage_backlog_percent, (int64_t)percent);
    return hurry || percent > 0;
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

/* A read that hangs shows by its age. */
static void probe_reads(struct storage_rocksdb *engine) {
    atomic_store(&engine->base.read_probe_began_us, clock_monotonic_us(clock_system()));
    atomic_store(&engine->base.read_probe_us, storage_read_probe(engine->directory));
    atomic_store(&engine->base.read_probe_began_us, 0);
}

static void *run(void *ctx) {
    struct storage_rocksdb *engine = ctx;
    struct storage_rocksdb_pace *pace = &engine->pace;
    struct storage_trash *trash = NULL;
    do {
        storage_rocksdb_synced_persist(engine);
        if (atomic_exchange(&engine->base.read_probe_wanted, false)) probe_reads(engine);
        bool room = has_room(engine), backlog = publish_backlog(engine);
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
    return (uint32_t)min_u64(descriptors_for_engine() / 4, TRASH_FILES_MAX);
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
