/* The consistency check: each replica hashes its range as it is at one entry of the log.
 *
 *   CHECKSUM := check id u64 ‖ [mode u8, from cluster version 5 on]
 *
 * The entry takes a snapshot of the engine, which is hashed beside the turns, a portion at a time.
 * Rows that an engine may have dropped by the range's safe point are left out, so it does not
 * matter which replica has compacted. Results stay in memory until later ones need their place.
 *
 * Paced jobs take turns, the oldest first, and together read bytes_per_s. They wait between their
 * portions without a thread, so a snapshot waits for one portion at most. */
#include "range/compare/internal.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "range/inbox/inbox.h"
#include "range/maintenance.h"
#include "range/metrics.h"
#include "range/requests/requests.h"
#include "storage/engine_impl.h"
#include "storage/forget.h"
#include "storage/mvcc.h"
#include "storage/short_keys.h"

/* Read at a time; then other work beside the turns comes first. */
#define PORTION_BYTES (1u << 20)
/* Without a configured rate, a node could read its data so many times in a period. */
#define READINGS_PER_PERIOD 5U
#define BYTES_PER_S_MIN (8U << 20)
/* A slow pace has smaller portions: so many a second. */
#define PACED_PORTIONS_PER_S 8u
/* A fast pace has larger ones, since each waits for a tick. */
#define PACED_PORTIONS_PER_S_MAX 32U
#define PACED_PORTION_BYTES_MAX (8U << 20)
/* What a row costs beyond its bytes, so that a portion of tiny rows is short, too. */
#define ROW_BYTES 16u
/* `admin check` empties the engine's cache no more often. */
#define EMPTY_CACHE_US 10000000u
#define FAMILY_COUNT 3u

static const enum storage_family families[FAMILY_COUNT] = {STORAGE_DATA, STORAGE_LOCK,
                                                           STORAGE_META};

struct range_checksum_job {
    struct range_job job;
    uint64_t check_id;
    struct range_worker *worker;
    uint64_t number; /* in the order of beginning */
    bool paced;
    /* Under the lock of the store's jobs. */
    struct range_checksum result;
    bool parked; /* paced, and waits for range_checksums_tick */
    bool cancelled;
    /* The rest belongs to whoever runs the job. */
    bool empties_cache;    /* before its next portion */
    size_t portion_bytes;  /* at which a portion ends */
    size_t read_bytes;     /* by the last portion */
    uint64_t submitted_us; /* of the last portion */
    struct storage_engine *engine;
    struct storage_snapshot *snapshot; /* NULL: it has ended */
    struct storage_forget_map safe_point;
    uint32_t family_at;
    struct storage_iterator *iterator; /* over family_at; NULL: not begun */
    struct storage_forget_judge judge; /* with the iterator */
    uint64_t hash, rows;
    enum status status;
};

/* ---- hashing ---- */

static void begin_family(struct range_checksum_job *job) {
    const struct range_descriptor *descriptor = &job->result.descriptor;
    enum storage_family family = families[job->family_at];
    struct buf begin = {0}, end = {0};
    mvcc_span_bounds(family, slice_from_buf(&descriptor->start), slice_from_buf(&descriptor->end),
                     &begin, &end);
    job->iterator = storage_iterator_new(job->engine, job->snapshot, family, slice_from_buf(&begin),
                                         slice_from_buf(&end));
    storage_iterator_seek_first(job->iterator);
    storage_forget_judge_init(&job->judge, &job->safe_point, family);
    buf_done(&begin);
    buf_done(&end);
}

static void end_family(struct range_checksum_job *job) {
    storage_iterator_free(job->iterator);
    storage_forget_judge_done(&job->judge);
    job->iterator = NULL;
    job->family_at++;
}

static void hash_portion(struct range_job *base) {
    struct range_checksum_job *job = CONTAINER_OF(base, struct range_checksum_job, job);
    if (job->empties_cache) storage_empty_cache(job->engine);
    job->empties_cache = false;
    job->read_bytes = 0;
    while (job->status == STATUS_OK && job->family_at < FAMILY_COUNT) {
        if (job->read_bytes >= job->portion_bytes) return;
        if (!job->iterator) begin_family(job);
        if (!storage_iterator_valid(job->iterator)) {
            job->status = storage_iterator_status(job->iterator);
            end_family(job);
            continue;
        }
        struct slice key = storage_iterator_key(job->iterator);
        struct slice value = storage_iterator_value(job->iterator);
        if (!storage_forget_judge_drops(&job->judge, key, value)) {
            job->hash = checksum64_seeded(key, job->hash + job->family_at);
            job->hash = checksum64_seeded(value, job->hash);
            job->rows++;
        }
        job->read_bytes += storage_key_stored_bytes(job->engine, families[job->family_at], key) +
                           value.len + ROW_BYTES;
        storage_iterator_next(job->iterator);
    }
    storage_snapshot_free(job->engine, job->snapshot);
    job->snapshot = NULL;
}

static uint64_t hash_state(const struct range_replica *replica) {
    struct buf bytes = {0};
    range_descriptor_encode(&bytes, &replica->descriptor);
    range_state_encode(&bytes, &replica->range_state);
    encode_u64(&bytes, replica->apply.state.last_commit_ts);
    uint64_t hash = checksum64(slice_from_buf(&bytes));
    buf_done(&bytes);
    return hash;
}

/* ---- the jobs of a store ---- */

static bool is_running(const struct range_checksum_job *job) {
    return job && job->result.state == RANGE_CHECKSUM_RUNNING;
}

static uint64_t bytes_per_s(const struct range_store *store) {
    uint64_t period_ms = store->config.compare_period_ms;
    if (store->config.compare_bytes_per_s > 0) return store->config.compare_bytes_per_s;
    if (period_ms == 0) return BYTES_PER_S_MIN;
    return max_u64(atomic_load(&store->data_bytes) / period_ms * 1000 * READINGS_PER_PERIOD,
                   BYTES_PER_S_MIN);
}

static void stop_reading(struct range_checksum_job *job) {
    if (job->iterator) end_family(job);
    storage_snapshot_free(job->engine, job->snapshot);
    job->snapshot = NULL;
}

static void job_free(struct range_checksum_job *job) {
    if (!job) return;
    range_background_forget(&job->job);
    stop_reading(job);
    storage_forget_map_done(&job->safe_point);
    range_descriptor_done(&job->result.descriptor);
    memory_free(job);
}

/* Under the lock. */
static void finish(struct range_checksums *checksums, struct range_checksum_job *job,
                   enum range_checksum_state state) {
    job->result.state = state;
    job->result.hash = job->hash;
    job->result.rows = job->rows;
    if (job->paced) atomic_fetch_sub(&checksums->paced, 1);
}

static void portion_done(struct range_job *base) {
    struct range_checksum_job *job = CONTAINER_OF(base, struct range_checksum_job, job);
    struct range_checksums *checksums = base->worker->store->checksums;
    metric_add(&metric_range_checksum_bytes_total, (int64_t)job->read_bytes);
    if (job->snapshot && !job->paced) {
        range_background_submit(base->worker, base, hash_portion, portion_done);
        return;
    }
    if (job->status != STATUS_OK)
        log_error("range_checksum_failed", "range=%" PRIu64 " status=%s",
                  job->result.descriptor.range_id, status_name(job->status));
    mutex_lock(&checksums->lock);
    uint64_t slowdown = range_is_congested(base->worker) ? 2 : 1; /* clients come first */
    uint64_t portion_us = job->read_bytes * 1000000 / bytes_per_s(base->worker->store);
    /* A derived rate leaves the disk and the thread alone for half of the time. */
    if (base->worker->store->config.compare_bytes_per_s == 0)
        portion_us = max_u64(portion_us, 2 * (base->worker->now_us - job->submitted_us));
    if (job->paced) checksums->next_portion_us = job->submitted_us + slowdown * portion_us;
    if (job->snapshot)
        job->parked = true;
    else
        finish(checksums, job,
               job->status == STATUS_OK ? RANGE_CHECKSUM_DONE : RANGE_CHECKSUM_UNREADABLE);
    mutex_unlock(&checksums->lock);
}

/* A block in the engine's cache hides damage of its file, and only emptying the whole cache gets
 * past it. That slows every reader down, so it is left to a check that somebody has asked for. */
static bool must_empty_cache(struct range_checksums *checksums,
                             const struct range_checksum_job *job) {
    const struct range_worker *worker = job->worker;
    if (job->paced) return false;
    if (checksums->emptied_us != 0 && worker->now_us < checksums->emptied_us + EMPTY_CACHE_US)
        return false;
    checksums->emptied_us = worker->now_us;
    return true;
}

/* False: all places have a job that is under way. */
static bool keep(struct range_checksums *checksums, struct range_checksum_job *job) {
    bool kept = false;
    mutex_lock(&checksums->lock);
    bool room = !job->paced || atomic_load(&checksums->paced) < RANGE_CHECKSUMS_PACED_MAX;
    for (uint32_t i = 0; i < RANGE_CHECKSUMS_MAX && room && !kept; i++) {
        struct range_checksum_job **place =
            &checksums->jobs[checksums->next++ % RANGE_CHECKSUMS_MAX];
        if (is_running(*place)) continue;
        job_free(*place);
        *place = job;
        job->number = ++checksums->begun;
        job->empties_cache = must_empty_cache(checksums, job);
        if (job->paced) atomic_fetch_add(&checksums->paced, 1);
        kept = true;
    }
    mutex_unlock(&checksums->lock);
    return kept;
}

void range_checksums_init(struct range_checksums *checksums) {
    ASSERT(pthread_mutex_init(&checksums->lock, NULL) == 0);
}

void range_checksums_done(struct range_checksums *checksums) {
    for (uint32_t i = 0; i < RANGE_CHECKSUMS_MAX; i++)
        job_free(checksums->jobs[i]);
    ASSERT(pthread_mutex_destroy(&checksums->lock) == 0);
}

void range_checksums_get(struct range_checksums *checksums, uint64_t check_id,
                         struct range_checksum *ret_result) {
    range_descriptor_done(&ret_result->descriptor);
    *ret_result = (struct range_checksum){0};
    mutex_lock(&checksums->lock);
    for (uint32_t i = 0; i < RANGE_CHECKSUMS_MAX; i++) {
        const struct range_checksum_job *job = checksums->jobs[i];
        if (!job || job->check_id != check_id || job->cancelled) continue;
        *ret_result = job->result;
        ret_result->descriptor = (struct range_descriptor){0};
        range_descriptor_copy(&ret_result->descriptor, &job->result.descriptor);
        break;
    }
    mutex_unlock(&checksums->lock);
}

bool range_checksums_read(struct range_checksums *checksums,
                          const struct range_descriptor *descriptor) {
    bool reads = false;
    mutex_lock(&checksums->lock);
    for (uint32_t i = 0; i < RANGE_CHECKSUMS_MAX && !reads; i++)
        reads = is_running(checksums->jobs[i]) &&
                range_descriptors_overlap(&checksums->jobs[i]->result.descriptor, descriptor);
    mutex_unlock(&checksums->lock);
    return reads;
}

/* ---- the pace ---- */

uint32_t range_checksums_paced(struct range_checksums *checksums) {
    return atomic_load(&checksums->paced);
}

void range_checksums_cancel(struct range_checksums *checksums, uint64_t check_id) {
    mutex_lock(&checksums->lock);
    for (uint32_t i = 0; i < RANGE_CHECKSUMS_MAX; i++) {
        struct range_checksum_job *job = checksums->jobs[i];
        if (is_running(job) && job->paced && job->check_id == check_id) job->cancelled = true;
    }
    mutex_unlock(&checksums->lock);
}

void range_checksums_tick(struct range_worker *worker) {
    struct range_checksums *checksums = worker->store->checksums;
    struct range_checksum_job *oldest = NULL;
    metric_set(&metric_range_compare_limit_bytes_per_s, (int64_t)bytes_per_s(worker->store));
    if (atomic_load(&checksums->paced) == 0) return;
    mutex_lock(&checksums->lock);
    for (uint32_t i = 0; i < RANGE_CHECKSUMS_MAX; i++) {
        struct range_checksum_job *job = checksums->jobs[i];
        if (!is_running(job) || !job->paced) continue;
        if (job->cancelled && job->parked) {
            stop_reading(job);
            finish(checksums, job, RANGE_CHECKSUM_UNKNOWN);
        } else if (!oldest || job->number < oldest->number) {
            oldest = job;
        }
    }
    bool goes = oldest && oldest->parked && oldest->worker == worker &&
                worker->now_us >= checksums->next_portion_us;
    if (goes) oldest->parked = false;
    mutex_unlock(&checksums->lock);
    if (!goes) return;
    oldest->submitted_us = worker->now_us;
    range_background_submit(worker, &oldest->job, hash_portion, portion_done);
}

static size_t portion_bytes(const struct range_store *store, bool paced) {
    uint64_t share_bytes = bytes_per_s(store) / PACED_PORTIONS_PER_S + 1;
    uint64_t most_bytes = max_u64(bytes_per_s(store) / PACED_PORTIONS_PER_S_MAX, PORTION_BYTES);
    most_bytes = min_u64(most_bytes, PACED_PORTION_BYTES_MAX);
    return paced ? min_u64(share_bytes, most_bytes) : PORTION_BYTES;
}

/* ---- the entry ---- */

bool range_checksum_propose(struct range_replica *replica, uint64_t check_id,
                            enum range_checksum_mode mode) {
    struct buf body = {0};
    struct raft_log_id id;
    if (!range_replica_may_propose(replica)) return false;
    encode_u64(&body, check_id);
    ASSERT(mode != RANGE_CHECKSUM_ALONE);
    encode_u8(&body, (uint8_t)mode);
    enum status status =
        range_admin_propose(replica, RANGE_ENTRY_CHECKSUM, slice_from_buf(&body), false, &id);
    buf_done(&body);
    return status == STATUS_OK;
}

enum status range_checksum_check(struct slice body, struct buf *why) {
    if (body.len == sizeof(uint64_t)) return STATUS_OK;
    uint8_t mode = body.len == sizeof(uint64_t) + 1 ? body.data[sizeof(uint64_t)] : 0;
    if (mode == RANGE_CHECKSUM_AT_ONCE || mode == RANGE_CHECKSUM_PACED) return STATUS_OK;
    buf_printf(why, "its consistency check is malformed");
    return STATUS_CORRUPTION;
}

bool range_checksum_alone(struct slice body) {
    return true;
}

struct range_checksum_entry range_checksum_entry_of(struct slice body) {
    struct decoder in = decoder_make(body);
    struct range_checksum_entry check = {.check_id = decode_u64(&in)};
    if (decoder_left(&in) > 0) check.mode = (enum range_checksum_mode)decode_u8(&in);
    return check;
}

void range_checksum_begin(struct range_replica *replica, uint64_t index,
                          struct range_checksum_entry check) {
    struct range_store *store = replica->worker->store;
    struct range_checksum_job *job = MEMORY_NEW(struct range_checksum_job);
    bool paced = check.mode == RANGE_CHECKSUM_PACED;
    job->check_id = check.check_id;
    job->worker = replica->worker;
    job->paced = job->parked = paced;
    job->portion_bytes = portion_bytes(store, paced);
    job->result.state = RANGE_CHECKSUM_RUNNING;
    job->result.index = index;
    range_descriptor_copy(&job->result.descriptor, &replica->descriptor);
    job->engine = store->engine;
    job->snapshot = storage_snapshot_new_uncached(store->engine);
    job->hash = hash_state(replica);
    storage_forget_map_init(&job->safe_point);
    storage_forget_map_set(&job->safe_point, SLICE_EMPTY, SLICE_EMPTY,
                           range_state_forgettable(&replica->range_state));
    if (!keep(store->checksums, job))
        job_free(job);
    else if (!paced)
        range_background_submit(replica->worker, &job->job, hash_portion, portion_done);
    replica->apply.broadcast_commit = replica->leads;
    replica->apply.record_changed = true; /* only then the round's end broadcasts */
}
