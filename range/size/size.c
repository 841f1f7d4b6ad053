/* When a range is read to measure it, and what follows from that.
 *
 * A replica's size is its last measure, plus the commands that it has applied since, less the rows
 * that it has swept. Every replica measures for itself, because each has its own disk. A worker has
 * one survey under way, on the background thread, and its replicas wait in two queues:
 *
 *   urgent     A leader may have outgrown its size, or much has been swept. That takes writes in
 *              proportion to what is read, so these surveys are not slowed down. A replica that
 *              knows nothing comes here, too, but a large one gets only a glance at its files.
 *   leisurely  It has changed much (has_changed), or its safe point has moved far.
 *              A node reads these at a rate that covers its data in a day. Writes earn it the
 *              right to read LEISURELY_BYTES_PER_S more, so an idle node reads little.
 *
 * A survey also finds the garbage in each family, and has it compacted if that frees a quarter.
 * This needs no memory of earlier writes, so a split or a merge loses nothing. */
#include "range/size/internal.h"

#include "base/log.h"
#include "base/numbers.h"
#include "range/metrics.h"
#include "range/stats/stats.h"
#include "storage/mvcc.h"
#include "txn/reserved.h"

#define KIB UINT64_C(1024)
#define MIB (KIB * KIB)
#define STEP_WORK (2 * MIB) /* each step reads ahead anew, in every level of the engine */
#define STEP_WORK_MAX (64 * MIB)
#define LEISURELY_BYTES_PER_S (8 * MIB)
#define IDLE_BYTES_PER_S_MIN (128 * KIB)
#define DAY_S 86400U
#define EARNED_PER_BYTE 8U
#define EARNED_AT_START_BYTES (16 * MIB)
#define SUMMED_BYTES_STEP (64 * KIB)   /* workers seldom write the node's sum */
#define STEP_US_MIN 31250U             /* what a step counts as, however little it reads */
#define SMALL_DISK_BYTES MIB           /* such a range is read at the first look */
#define CHANGE_BYTES_MIN (64 * KIB)    /* less is not worth a survey */
#define RESTORED_BYTES_MAX (512 * MIB) /* twice what a restore means a range to have */
#define TABLE_BYTES_MAX (512 * MIB)    /* that a snapshot may leave in the engine */
#define GROWTH_DIVISOR 8u              /* of split_bytes: written between two urgent surveys */
#define SURVEYS_PER_WINDOW 8U          /* of request ids, for their expired records */
#define GARBAGE_BYTES_MIN (4 * MIB)    /* worth a compaction */
#define RESTING_GARBAGE_BYTES_MIN (64 * KIB) /* the same where no more will come */

/* ---- who waits ---- */

static uint64_t estimate(const struct range_replica_size *size) {
    uint64_t bytes = size->measure.bytes + size->written_bytes;
    return bytes - min_u64(bytes, size->swept_bytes);
}

static void enqueue(struct range_replica *replica, bool urgent) {
    struct range_replica_size *size = replica->size;
    struct range_worker_sizes *sizes = replica->worker->sizes;
    if (!list_empty(&size->in_queue) && (size->urgent || !urgent)) return;
    list_remove(&size->in_queue);
    list_push_back(urgent ? &sizes->urgent : &sizes->leisurely, &size->in_queue);
    size->urgent = urgent;
}

static bool is_surveyed(const struct range_replica *replica) {
    return replica->worker->sizes->replica == replica;
}

static void hurry(struct range_replica *replica) {
    if (is_surveyed(replica))
        replica->worker->sizes->hurried = true;
    else
        enqueue(replica, true);
}

/* The size from which a leader would do something that its last measure did not call for. */
static uint64_t next_bound(const struct range_replica_size *size, uint64_t split_bytes) {
    uint64_t bytes = size->knowledge == RANGE_SIZE_MEASURED ? size->measure.bytes : 0;
    if (bytes < split_bytes) return split_bytes;
    if (bytes < RANGE_GROUP_BYTES_FACTOR * split_bytes)
        return RANGE_GROUP_BYTES_FACTOR * split_bytes;
    return bytes + bytes / 2;
}

/* Only a replica that may split its range needs more than the estimate, until its safe point moves.
 * Read at each quarter of growth, it reads every row five times; whenever it has quadrupled, 1.3
 * times. Far below split_bytes, that is enough. */
static bool has_changed(const struct range_replica *replica, uint64_t split_bytes) {
    const struct range_replica_size *size = replica->size;
    uint64_t least_bytes = max_u64(size->measure.bytes / 4, CHANGE_BYTES_MIN);
    uint64_t growth_bytes = min_u64(3 * size->measure.bytes, split_bytes / GROWTH_DIVISOR);
    if (!replica->leads || split_bytes == 0) growth_bytes = UINT64_MAX;
    return size->swept_bytes >= least_bytes ||
           size->written_bytes + size->swept_bytes >= max_u64(least_bytes, growth_bytes);
}

static void sum_up(struct range_replica *replica, uint64_t bytes) {
    bytes -= bytes % SUMMED_BYTES_STEP;
    if (bytes == replica->size->summed_bytes) return;
    atomic_fetch_add(&replica->worker->store->data_bytes, bytes - replica->size->summed_bytes);
    replica->size->summed_bytes = bytes;
}

/* A split would void the tables that a restore has staged. */
bool range_size_may_split(const struct range_replica *replica) {
    return replica->leads && (!range_store_restoring(replica->worker->store) ||
                              estimate(replica->size) >= RESTORED_BYTES_MAX);
}

void range_size_look(struct range_replica *replica) {
    const struct range_replica_size *size = replica->size;
    uint64_t split_bytes = range_size_limit(replica);
    uint64_t quarter = size->measure.bytes / 4;
    bool measured = size->knowledge == RANGE_SIZE_MEASURED;
    bool knows_settings = range_store_is_informed(replica->worker->store);
    bool outgrown = range_size_may_split(replica) && knows_settings && split_bytes > 0 &&
                    estimate(size) >= next_bound(size, split_bytes);
    sum_up(replica, estimate(size));
    replica->figures.approximate_bytes = estimate(size);
    replica->figures.split_bytes = range_size_in_force(replica->worker->store);
    replica->figures.size_measured = size->knowledge >= RANGE_SIZE_COUNTED;
    if (size->knowledge == RANGE_SIZE_GUESSED ||
        (outgrown && (!measured || size->written_bytes >= split_bytes / GROWTH_DIVISOR)) ||
        size->swept_bytes >= max_u64(quarter, GARBAGE_BYTES_MIN))
        hurry(replica);
    else if (!is_surveyed(replica) &&
             (outgrown || !replica->figures.size_measured || has_changed(replica, split_bytes)))
        enqueue(replica, false);
}

void range_size_written(struct range_replica *replica, uint64_t bytes) {
    replica->size->written_bytes += bytes;
    replica->worker->sizes->earned_bytes += EARNED_PER_BYTE * bytes;
    range_size_look(replica);
}

void range_size_swept(struct range_replica *replica, uint64_t bytes) {
    replica->size->swept_bytes += bytes;
    replica->worker->sizes->earned_bytes += EARNED_PER_BYTE * bytes;
    range_size_look(replica);
}

static bool has_passed(uint64_t before, uint64_t now, uint64_t ts) {
    return before < ts && ts <= now;
}

/* The bounds rise in small steps. So versions count once in a retention, and records a few times in
 * their window unless versions do. Both also count at their end. */
void range_size_may_forget(struct range_replica *replica, struct storage_safe_point point) {
    const struct storage_safe_point *before = &replica->size->surveyed;
    uint64_t retention_ts = replica->worker->store->settings.retention_ms << MVCC_TS_COUNTER_BITS;
    uint64_t window_ts = replica->worker->store->settings.request_window_ms << MVCC_TS_COUNTER_BITS;
    uint64_t last_ts = replica->applied.last_commit_ts;
    replica->size->point = point;
    if (point.versions > before->versions + retention_ts ||
        has_passed(before->versions, point.versions, last_ts) ||
        (point.requests > before->requests + window_ts / SURVEYS_PER_WINDOW &&
         point.versions == before->versions) ||
        has_passed(before->requests, point.requests, last_ts) ||
        has_passed(before->attempts, point.attempts, last_ts))
        enqueue(replica, false);
}

void range_size_reset(struct range_replica *replica, uint64_t guess_bytes) {
    struct range_replica_size *size = replica->size;
    if (is_surveyed(replica)) replica->worker->sizes->replica = NULL;
    size->knowledge = RANGE_SIZE_GUESSED;
    size->measure.bytes = guess_bytes;
    size->dead_bytes += size->swept_bytes;
    size->written_bytes = size->swept_bytes = size->row_hash = 0;
    range_size_look(replica);
}

/* A snapshot is installed as one table, and a compaction needs room for a whole table. So a large
 * one is rewritten into ordinary tables now, while the disk has the room that placement saw. */
static void break_up_table(struct range_replica *replica, uint64_t bytes) {
    struct buf begin = {0};
    struct buf end = {0};
    mvcc_span_bounds(STORAGE_DATA, slice_from_buf(&replica->descriptor.start),
                     slice_from_buf(&replica->descriptor.end), &begin, &end);
    const struct storage_span span = {STORAGE_DATA, slice_from_buf(&begin), slice_from_buf(&end)};
    if (storage_reclaim(replica->worker->store->engine, &span) != STATUS_OK) {
        replica->size->dead_bytes += bytes; /* so the survey asks again */
        enqueue(replica, false);
    }
    buf_done(&begin);
    buf_done(&end);
}

/* The sender has looked for garbage in these rows. */
void range_size_received(struct range_replica *replica, uint64_t bytes) {
    /* The rows that it replaces stay in their tables until those are rewritten. */
    const bool frees =
        replica->worker->room.room != RANGE_ROOM_ROOMY &&
        replica->figures.approximate_bytes >= bytes + max_u64(bytes / 3, GARBAGE_BYTES_MIN);
    range_size_reset(replica, bytes);
    if (bytes < SMALL_DISK_BYTES && !frees) return;
    list_remove(&replica->size->in_queue);
    replica->size->knowledge = RANGE_SIZE_COUNTED;
    replica->size->surveyed = range_state_forgettable(&replica->range_state);
    if (bytes > TABLE_BYTES_MAX || frees) break_up_table(replica, bytes);
    range_size_look(replica);
}

/* Two known sizes add up, so the next merge need not wait for all rows to be read again. */
void range_size_merged(struct range_replica *replica, const struct range_replica *right) {
    uint64_t bytes = replica->figures.approximate_bytes + right->figures.approximate_bytes;
    bool known = replica->figures.size_measured && right->figures.size_measured;
    range_size_reset(replica, bytes);
    if (!known || bytes < SMALL_DISK_BYTES) return;
    list_remove(&replica->size->in_queue);
    replica->size->knowledge = RANGE_SIZE_COUNTED;
    enqueue(replica, false); /* for its garbage */
    range_size_look(replica);
}

enum status range_size_recall(struct range_replica *replica) {
    struct buf row = {0};
    enum status status = raft_log_get_state(&replica->host.log, RAFT_LOG_MEASURE, &row);
    if (status == STATUS_OK) range_size_take_row(replica, slice_from_buf(&row));
    buf_done(&row);
    list_remove(&replica->size->in_queue);
    if (replica->size->reclaims) enqueue(replica, false); /* the compaction may have been lost */
    range_size_look(replica);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

const struct range_measure *range_size_measure(const struct range_replica *replica) {
    return replica->size->knowledge == RANGE_SIZE_MEASURED ? &replica->size->measure : NULL;
}

const struct range_measure *range_size_measure_since(struct range_replica *replica,
                                                     uint64_t since_us) {
    const struct range_measure *measure = range_size_measure(replica);
    if (measure && replica->size->measured_us >= since_us) return measure;
    hurry(replica);
    return NULL;
}

bool range_size_spreads(const struct range_replica *replica, const struct range_measure *measure) {
    struct slice middle = slice_from_buf(&measure->between_keys.key);
    return txn_key_is_reserved(middle) && range_may_begin_at(replica->worker->store, middle);
}

uint64_t range_size_in_force(const struct range_store *store) {
    return store->config.follows_range_size ? store->settings.range_bytes
                                            : store->config.split_bytes;
}

uint64_t range_size_limit(const struct range_replica *replica) {
    const struct range_store *store = replica->worker->store;
    if (!replica->range_state.cohesive || !store->config.follows_range_size)
        return range_size_in_force(store);
    return max_u64(range_size_in_force(store), store->cohesive_bytes);
}

/* ---- garbage ---- */

/* Deleted rows are invisible to a survey. The sweep has counted them, unless that was before a
 * restart; then they show as files that are larger than the rows. */
static uint64_t garbage_of(const struct range_replica_size *size,
                           const struct range_survey_part *part) {
    uint64_t bytes = part->forgettable_bytes;
    if (part->span.family == STORAGE_DATA) bytes += size->dead_bytes;
    if (part->disk_bytes <= part->kept_bytes + part->kept_bytes / 2) return bytes;
    return max_u64(bytes, part->disk_bytes - part->kept_bytes);
}

static void reclaim(struct range_replica *replica, const struct range_survey *survey) {
    struct range_replica_size *size = replica->size;
    bool rests =
        max_u64(size->point.versions, size->point.requests) >= replica->applied.last_commit_ts;
    uint64_t least_bytes = rests ? RESTING_GARBAGE_BYTES_MIN : GARBAGE_BYTES_MIN;
    size->reclaims = false;
    for (uint32_t i = 0; i < RANGE_SURVEY_FAMILIES; i++) {
        const struct range_survey_part *part = range_survey_part(survey, i);
        if (garbage_of(size, part) < max_u64(least_bytes, part->kept_bytes / 3)) continue;
        size->reclaims = true;
        if (storage_reclaim(replica->worker->store->engine, &part->span) != STATUS_OK)
            enqueue(replica, false); /* the engine has to do others first */
        else if (part->span.family == STORAGE_DATA)
            size->dead_bytes = 0;
    }
}

/* ---- the survey under way ---- */

static bool stopped_at_glance(const struct range_worker_sizes *sizes) {
    return sizes->may_stop && sizes->disk_bytes >= SMALL_DISK_BYTES;
}

static void run_step(struct range_job *job) {
    struct range_worker_sizes *sizes = CONTAINER_OF(job, struct range_worker_sizes, job);
    if (!sizes->begun) sizes->disk_bytes = range_survey_glance(sizes->survey);
    sizes->begun = true;
    if (stopped_at_glance(sizes))
        sizes->work = 0;
    else
        sizes->status = range_survey_step(sizes->survey, &sizes->work);
    if (sizes->status != STATUS_OK && sizes->status != STATUS_CORRUPTION)
        range_worker_fatal(job->worker, "read for its size", sizes->range_id, sizes->status);
}

/* The next tick goes on from here. */
static void step_done(struct range_job *job) {
    struct range_worker_sizes *sizes = CONTAINER_OF(job, struct range_worker_sizes, job);
    const struct range_worker *worker = job->worker;
    metric_add(&metric_range_surveyed_bytes_total, (int64_t)sizes->work);
    if (sizes->hurried) return;
    uint32_t workers = worker->store->worker_count;
    uint64_t rate = max_u64(atomic_load(&worker->store->data_bytes) / DAY_S, IDLE_BYTES_PER_S_MIN);
    if (sizes->spent_bytes + sizes->work <= sizes->earned_bytes + EARNED_AT_START_BYTES / workers) {
        sizes->spent_bytes += sizes->work;
        rate += LEISURELY_BYTES_PER_S;
    }
    sizes->rested_us =
        worker->now_us + workers * max_u64(sizes->work * 1000000 / rate, STEP_US_MIN);
}

static void begin(struct range_worker *worker, struct list_node *queue) {
    struct range_worker_sizes *sizes = worker->sizes;
    struct range_replica *replica =
        RANGE_REPLICA_OF(list_pop_front(queue), range_replica_size, in_queue);
    struct range_replica_size *size = replica->size;
    sizes->replica = replica;
    sizes->hurried = size->urgent;
    sizes->began_us = worker->now_us;
    sizes->written_bytes = sizes->stepped_bytes = size->written_bytes;
    sizes->swept_bytes = size->swept_bytes;
    sizes->survey = range_survey_new(worker->store->engine, &replica->descriptor, size->point);
    sizes->range_id = range_replica_id(replica);
    sizes->begun = false;
    sizes->may_stop = size->knowledge == RANGE_SIZE_GUESSED;
    sizes->status = STATUS_OK;
    size->surveyed = size->point;
}

/* A corrupt block is for the comparison of replicas to report, and for a reader to stop at.
 * Stopping here would take all the node's ranges down after every restart. Until the replica
 * changes again, it counts as large as it seemed, and as having no cut. */
static void take_failure(struct range_replica *replica, const struct range_worker_sizes *sizes) {
    struct range_measure *measure = &replica->size->measure;
    uint64_t bytes = max_u64(measure->bytes + sizes->written_bytes, sizes->disk_bytes);
    log_warn("range_not_measured", "%s reason=\"%s\" advice=\"run flotilla admin check\"",
             replica->log_prefix, status_text(sizes->status));
    range_measure_done(measure);
    *measure = (struct range_measure){.bytes = bytes, .unreadable = true};
}

static void take_result(struct range_replica *replica, const struct range_worker_sizes *sizes) {
    struct range_replica_size *size = replica->size;
    size->written_bytes -= sizes->written_bytes;
    if (stopped_at_glance(sizes)) {
        size->knowledge = RANGE_SIZE_GLANCED;
        size->measure.bytes =
            max_u64(size->measure.bytes + sizes->written_bytes, sizes->disk_bytes);
        replica->worker->sizes->earned_bytes += 2 * size->measure.bytes; /* its first reading */
        return;
    }
    size->knowledge = RANGE_SIZE_MEASURED;
    size->measured_us = sizes->began_us;
    size->swept_bytes -= sizes->swept_bytes;
    size->dead_bytes += sizes->swept_bytes;
    if (sizes->status != STATUS_OK) {
        take_failure(replica, sizes);
        return;
    }
    range_survey_measure(sizes->survey, &size->measure);
    reclaim(replica, sizes->survey);
}

/* Returns the replica, if the survey is over and somebody wanted it. */
static struct range_replica *end_if_over(struct range_worker_sizes *sizes) {
    struct range_replica *replica = sizes->replica;
    if (replica && !stopped_at_glance(sizes) && sizes->status == STATUS_OK &&
        !range_survey_finished(sizes->survey))
        return NULL;
    sizes->replica = NULL;
    if (replica) take_result(replica, sizes);
    range_survey_free(sizes->survey);
    sizes->survey = NULL;
    if (!replica) return NULL;
    range_size_look(replica);
    range_size_remember(replica);
    range_status_stale(replica);
    return replica;
}

/* A busy worker makes one step a turn. An urgent survey reads twice what was written meanwhile, or
 * it would never reach the end of a range that grows there. */
static uint64_t next_work(struct range_worker_sizes *sizes) {
    if (!sizes->replica) return STEP_WORK;
    uint64_t grown_bytes = sizes->replica->size->written_bytes - sizes->stepped_bytes;
    sizes->stepped_bytes += grown_bytes;
    return sizes->hurried ? min_u64(STEP_WORK + (2 * grown_bytes), STEP_WORK_MAX) : STEP_WORK;
}

struct range_replica *range_size_tick(struct range_worker *worker) {
    struct range_worker_sizes *sizes = worker->sizes;
    metric_set(&metric_range_split_bytes, (int64_t)range_size_in_force(worker->store));
    if (sizes->job.busy) return NULL;
    struct range_replica *measured = sizes->survey ? end_if_over(sizes) : NULL;
    bool pressed = !list_empty(&sizes->urgent);
    /* A restore has made its splits, and leaves no garbage. */
    bool rested = worker->now_us >= sizes->rested_us && !range_store_restoring(worker->store);
    if (!sizes->survey && pressed)
        begin(worker, &sizes->urgent);
    else if (!sizes->survey && rested && !list_empty(&sizes->leisurely))
        begin(worker, &sizes->leisurely);
    if (!sizes->survey) return measured;
    if (pressed) sizes->hurried = true; /* it is in the way */
    if (!sizes->hurried && !rested) return measured;
    sizes->work = next_work(sizes);
    range_background_submit(worker, &sizes->job, run_step, step_done);
    return measured;
}

/* ---- with the life of the replica, and of the worker ---- */

void range_size_attach(struct range_replica *replica) {
    *replica->size = (struct range_replica_size){.replica = replica};
    list_init(&replica->size->in_queue);
}

void range_size_move(struct range_replica *replica, struct range_worker *to) {
    struct range_replica_size *size = replica->size;
    if (is_surveyed(replica)) {
        enqueue(replica, replica->worker->sizes->hurried);
        replica->worker->sizes->replica = NULL;
    }
    if (list_empty(&size->in_queue)) return;
    list_remove(&size->in_queue);
    list_push_back(size->urgent ? &to->sizes->urgent : &to->sizes->leisurely, &size->in_queue);
}

void range_size_detach(struct range_replica *replica) {
    if (is_surveyed(replica)) replica->worker->sizes->replica = NULL;
    list_remove(&replica->size->in_queue);
    sum_up(replica, 0);
    range_measure_done(&replica->size->measure);
    range_size_attach(replica);
}

void range_size_free(struct range_worker *worker) {
    range_background_forget(&worker->sizes->job);
    range_survey_free(worker->sizes->survey);
}
