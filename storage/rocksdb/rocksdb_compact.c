/* Manual compactions, within the room that the disk has. The engine makes no others.
 *
 * RocksDB compacts a span in slices of about max_compaction_bytes, and frees the old tables after
 * each. That option is set to fit the room. But level 0 cannot be sliced, readers keep old tables,
 * and others write too. So a guard watches the disk, and cancels the compaction at a floor:
 *
 *   to erase    Above the node's reserve, so that clients are served throughout.
 *   to reclaim  Near the end of the disk, since this is how a full node gets its room back.
 *
 * RocksDB can only cancel all manual compactions at once, so they take turns. */
#include <inttypes.h>
#include <time.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "storage/metrics.h"
#include "storage/rocksdb/rocksdb_internal.h"

#define LOOK_NS 4000000
#define SLICES_PER_ROOM 4U /* a slice ends only after the table that exceeds its limit */
/* RocksDB's kForce and kForceOptimized. The latter would let an erasure skip a table that an
 * earlier compaction finishes meanwhile. */
#define BOTTOMMOST_ALWAYS 2
#define BOTTOMMOST_ONCE 3

struct guard {
    struct storage_rocksdb *engine;
    uint64_t floor_bytes;
    _Atomic bool is_over;
    bool has_cancelled; /* the thread's, until it is joined */
};

/* RocksDB loses track of a cancelled compaction's tables, and of a log from which an open has
 * recovered nothing. It finds them only when it lists the directory: every six hours, or when
 * deletions are enabled again. The function for that has a parameter more in 7.8 than in 9.10. */
enum status storage_rocksdb_delete_forgotten_files(struct storage_rocksdb *engine) {
    typedef void older_fn(rocksdb_t *, unsigned char, char **);
    typedef void newer_fn(rocksdb_t *, char **);
    older_fn *older = _Generic(&rocksdb_enable_file_deletions, older_fn *
                               : &rocksdb_enable_file_deletions, newer_fn *
                               : NULL);
    newer_fn *newer = _Generic(&rocksdb_enable_file_deletions, newer_fn *
                               : &rocksdb_enable_file_deletions, older_fn *
                               : NULL);
    char *error = NULL;
    rocksdb_disable_file_deletions(engine->db, &error);
    if (!error && older) older(engine->db, 0, &error);
    if (!error && newer) newer(engine->db, &error);
    return storage_rocksdb_take_error(engine, error);
}

/* ---- the room ---- */

/* A disk that does not tell its size must not put an end to all maintenance. */
static struct disk_space space_of(const struct storage_rocksdb *engine) {
    struct disk_space space;
    if (engine->compacting.read_space(engine->directory, &space) == STATUS_OK &&
        space.total_bytes > 0)
        return space;
    return (struct disk_space){.free_bytes = UINT64_MAX, .total_bytes = UINT64_MAX};
}

/* The margin is for what happens between two looks: a new table takes all of its room at once. */
static uint64_t floor_bytes(const struct storage_rocksdb *engine, const struct disk_space *space,
                            enum storage_rocksdb_purpose purpose) {
    const uint64_t margin_bytes = engine->compacting.slice_bytes_max;
    if (purpose == STORAGE_ROCKSDB_TO_RECLAIM) return min_u64(margin_bytes, space->free_bytes / 4);
    return disk_space_reserve(space, engine->compacting.reserve_bytes) + margin_bytes;
}

/* For either purpose, slices stay out of the reserve if they can. */
static uint64_t slice_bytes(const struct storage_rocksdb *engine, const struct disk_space *space) {
    const uint64_t kept_bytes = floor_bytes(engine, space, STORAGE_ROCKSDB_TO_ERASE);
    const uint64_t room_bytes = space->free_bytes - min_u64(space->free_bytes, kept_bytes);
    return min_u64(max_u64(room_bytes / SLICES_PER_ROOM, engine->compacting.slice_bytes_min),
                   engine->compacting.slice_bytes_max);
}

enum status storage_rocksdb_check_room_to_erase(struct storage_rocksdb *engine) {
    const struct disk_space space = space_of(engine);
    const bool has_room = space.free_bytes > floor_bytes(engine, &space, STORAGE_ROCKSDB_TO_ERASE);
    return has_room ? STATUS_OK : STATUS_NO_SPACE;
}

/* ---- a compaction ---- */

static void *watch_disk(void *ctx) {
    struct guard *guard = ctx;
    while (!atomic_load(&guard->is_over)) {
        if (space_of(guard->engine).free_bytes <= guard->floor_bytes) {
            rocksdb_disable_manual_compaction(guard->engine->db);
            guard->has_cancelled = true;
            break;
        }
        (void)nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL); /* a shorter pause will do */
    }
    return NULL;
}

static void compact(struct storage_rocksdb *engine, const struct storage_span *span,
                    enum storage_rocksdb_purpose purpose) {
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0); /* automatic ones go on */
    rocksdb_compactoptions_set_bottommost_level_compaction(
        options, purpose == STORAGE_ROCKSDB_TO_ERASE ? BOTTOMMOST_ALWAYS : BOTTOMMOST_ONCE);
    rocksdb_compact_range_cf_opt(
        engine->db, engine->families[span->family], options,
        span->begin.len > 0 ? (const char *)span->begin.data : NULL, span->begin.len,
        span->end.len > 0 ? (const char *)span->end.data : NULL, span->end.len);
    rocksdb_compactoptions_destroy(options);
}

static enum status compact_guarded(struct guard *guard, const struct storage_span *span,
                                   enum storage_rocksdb_purpose purpose) {
    pthread_t thread;
    if (pthread_create(&thread, NULL, watch_disk, guard) != 0) return STATUS_BUSY;
    compact(guard->engine, span, purpose);
    atomic_store(&guard->is_over, true);
    ASSERT(pthread_join(thread, NULL) == 0);
    if (!guard->has_cancelled) return STATUS_OK;
    rocksdb_enable_manual_compaction(guard->engine->db); /* it counts, so a close still holds */
    const enum status status = storage_rocksdb_delete_forgotten_files(guard->engine);
    return status == STATUS_OK ? STATUS_NO_SPACE : status;
}

/* It holds up writers while RocksDB stores its options. If that fails, the guard remains. */
static void set_slice_bytes(struct storage_rocksdb *engine, unsigned family, uint64_t bytes) {
    struct buf value = {0};
    char *error = NULL;
    buf_printf(&value, "%" PRIu64, bytes);
    rocksdb_set_options_cf(engine->db, engine->families[family], 1,
                           (const char *[]){"max_compaction_bytes"},
                           (const char *[]){buf_text(&value)}, &error);
    if (error) log_warn("storage_option_not_set", "reason=\"%s\" advice=\"check the disk\"", error);
    rocksdb_free(error);
    buf_done(&value);
}

static enum status compact_in_slices(struct storage_rocksdb *engine,
                                     const struct storage_span *span,
                                     enum storage_rocksdb_purpose purpose) {
    const struct disk_space space = space_of(engine);
    struct guard guard = {.engine = engine, .floor_bytes = floor_bytes(engine, &space, purpose)};
    if (space.free_bytes <= guard.floor_bytes) return STATUS_NO_SPACE;
    const uint64_t usual_bytes = engine->compacting.slice_bytes_max;
    const uint64_t bytes = slice_bytes(engine, &space);
    if (bytes < usual_bytes) set_slice_bytes(engine, span->family, bytes);
    const enum status status = compact_guarded(&guard, span, purpose);
    if (bytes < usual_bytes) set_slice_bytes(engine, span->family, usual_bytes);
    return status;
}

enum status storage_rocksdb_compact(struct storage_rocksdb *engine, const struct storage_span *span,
                                    enum storage_rocksdb_purpose purpose) {
    mutex_lock(&engine->compacting.turn);
    const enum status status = compact_in_slices(engine, span, purpose);
    mutex_unlock(&engine->compacting.turn);
    if (status == STATUS_OK) metric_add(&metric_storage_reclaims_total, 1);
    return status;
}
