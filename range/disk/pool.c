/* The pool that reads the disk for all workers of a store.
 *
 * Reads wait in two lanes, which take turns: those of clients, and those that a replica needs to go
 * on. Clients never get all threads, so a flood of scans cannot stop a range from applying. And a
 * lane gets no more threads than the processors can bear (crowd.h).
 *
 * Invariants:
 * 1. A read is in `open` from its submission until its worker has had the result. It is in a lane
 *    until its last part has started.
 * 2. No further read starts while the results that workers have yet to take are too large, and
 *    only a few reads of a lane are under way beyond one per thread. That bounds their memory.
 * 3. If a part may start and a thread sleeps, a thread is being woken or a flush is due. Each
 *    thread that finds more than its own part wakes the next one. */
#include "range/disk/disk.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/resources/reached.h"
#include "base/telemetry/process.h"
#include "range/caches/caches.h"
#include "range/metrics.h"
#include "range/node/node.h"

/* So many reads at the head of a lane share its threads: a large one does not hold up the next. */
#define READS_SHARING 4U
/* This share of the threads, and one at least, is not for clients. */
#define RESERVED_DIVISOR 4U
/* A thread reports to the crowd whenever it has read for so long. */
#define REPORT_US 20000U
#define QUICK_QUEUE_US 20000U

enum lane { LANE_CLIENTS, LANE_REPLICAS, LANE_COUNT };

struct range_disk_pool {
    _Atomic bool flush_due;
    pthread_mutex_t lock; /* of all below, and of the pool's fields in the reads */
    pthread_cond_t wanted;
    struct list_node open; /* by ticket */
    uint64_t next_ticket;
    struct {
        struct list_node reads;
        uint32_t running, running_max; /* parts */
    } lanes[LANE_COUNT];
    enum lane next_lane;
    struct range_crowd crowd;
    uint32_t client_reads; /* that are open */
    size_t client_bytes;   /* that those held when they came */
    size_t finished_bytes;
    uint32_t sleeping;
    bool waking, stopped;
};

static enum lane lane_of(const struct range_disk_read *read) {
    return read->purpose == RANGE_DISK_CLIENT ? LANE_CLIENTS : LANE_REPLICAS;
}

/* ---- life ---- */

struct range_disk_pool *range_disk_pool_new(const struct range_store_config *config) {
    uint32_t threads = config->disk_threads ? config->disk_threads : RANGE_DISK_THREADS_MIN;
    struct range_disk_pool *pool = MEMORY_NEW(struct range_disk_pool);
    ASSERT_CMP(threads, >=, RANGE_DISK_THREADS_MIN);
    ASSERT(pthread_mutex_init(&pool->lock, NULL) == 0);
    ASSERT(pthread_cond_init(&pool->wanted, NULL) == 0);
    list_init(&pool->open);
    list_init(&pool->lanes[LANE_CLIENTS].reads);
    list_init(&pool->lanes[LANE_REPLICAS].reads);
    pool->lanes[LANE_CLIENTS].running_max =
        threads - (threads + RESERVED_DIVISOR - 1) / RESERVED_DIVISOR;
    pool->lanes[LANE_REPLICAS].running_max = threads;
    pool->crowd.processors = config->processors;
    return pool;
}

void range_disk_pool_stop(struct range_disk_pool *pool) {
    mutex_lock(&pool->lock);
    pool->stopped = true;
    ASSERT(pthread_cond_broadcast(&pool->wanted) == 0);
    mutex_unlock(&pool->lock);
}

void range_disk_pool_free(struct range_disk_pool *pool) {
    LIST_FOR_EACH_SAFE (node, &pool->open) {
        struct range_disk_read *read = CONTAINER_OF(node, struct range_disk_read, in_open);
        metric_add(&metric_range_disk_reads_waiting, -1);
        read->type->free(read);
    }
    ASSERT(pthread_cond_destroy(&pool->wanted) == 0);
    ASSERT(pthread_mutex_destroy(&pool->lock) == 0);
    memory_free(pool);
}

/* ---- which part is next; with the lock held ---- */

static struct range_disk_read *next_of_lane(const struct range_disk_pool *pool, enum lane lane) {
    struct range_disk_read *best = NULL;
    uint32_t seen = 0;
    uint32_t running = pool->lanes[lane].running;
    if (running == pool->lanes[lane].running_max) return NULL;
    if (running >= range_crowd_threads_max(&pool->crowd)) return NULL;
    LIST_FOR_EACH (node, &pool->lanes[lane].reads) {
        struct range_disk_read *read = CONTAINER_OF(node, struct range_disk_read, in_lane);
        if (read->started == 0 && pool->finished_bytes >= RANGE_DISK_FINISHED_BYTES_MAX) break;
        if (!best || read->started - read->finished < best->started - best->finished) best = read;
        if (++seen == READS_SHARING) break;
    }
    return best;
}

static struct range_disk_read *next_read(const struct range_disk_pool *pool) {
    struct range_disk_read *read = next_of_lane(pool, pool->next_lane);
    return read ? read : next_of_lane(pool, (pool->next_lane + 1) % LANE_COUNT);
}

static void wake_one(struct range_disk_pool *pool) {
    if (pool->waking || pool->sleeping == 0 || !next_read(pool)) return;
    pool->waking = true;
    ASSERT(pthread_cond_signal(&pool->wanted) == 0);
}

static bool take_part(struct range_disk_pool *pool, struct range_disk_part *ret_part) {
    struct range_disk_read *read = next_read(pool);
    if (!read) return false;
    *ret_part = (struct range_disk_part){.read = read, .index = read->started++};
    if (read->started == read->parts) list_remove(&read->in_lane);
    pool->lanes[lane_of(read)].running++;
    pool->next_lane = (lane_of(read) + 1) % LANE_COUNT;
    return true;
}

/* ---- the workers' side ---- */

static void close_read(struct range_disk_pool *pool, struct range_disk_read *read) {
    mutex_lock(&pool->lock);
    list_remove(&read->in_open);
    if (pool->finished_bytes >= RANGE_DISK_FINISHED_BYTES_MAX) atomic_store(&pool->flush_due, true);
    pool->finished_bytes -= read->finished_bytes;
    if (lane_of(read) == LANE_CLIENTS) {
        pool->client_reads--;
        pool->client_bytes -= read->queued_bytes;
    }
    mutex_unlock(&pool->lock);
}

static void hand_back(struct range_job *job) {
    struct range_disk_read *read = CONTAINER_OF(job, struct range_disk_read, job);
    struct range_worker *worker = job->worker;
    close_read(worker->store->disk, read);
    metric_add(&metric_range_disk_reads_waiting, -1);
    metric_observe(&metric_range_disk_read_us, worker->now_us - read->queued_us);
    if (read->purpose == RANGE_DISK_CLIENT || read->purpose == RANGE_DISK_APPLY)
        range_fitness_note_disk_wait(worker->store->fitness, worker->now_us - read->queued_us);
    if (read->purpose == RANGE_DISK_CLIENT) {
        read->type->done(read, NULL);
    } else {
        struct range_replica *replica = range_worker_find_any(worker, read->range_id);
        if (replica && replica->disk_reads[read->purpose] == read) {
            replica->disk_reads[read->purpose] = NULL;
            read->type->done(read, replica);
        }
    }
    read->type->free(read);
}

static void submit(struct range_worker *worker, struct range_disk_read *read) {
    struct range_disk_pool *pool = worker->store->disk;
    ASSERT_CMP(read->parts, >, 0);
    read->job = (struct range_job){.done = hand_back, .busy = true, .worker = worker};
    read->queued_us = worker->now_us;
    read->queued_bytes = atomic_load(&read->bytes);
    list_init(&read->in_open);
    list_init(&read->in_lane);
    metric_add(&metric_range_disk_reads_waiting, 1);
    mutex_lock(&pool->lock);
    read->ticket = pool->next_ticket++;
    list_push_back(&pool->open, &read->in_open);
    list_push_back(&pool->lanes[lane_of(read)].reads, &read->in_lane);
    if (lane_of(read) == LANE_CLIENTS) {
        pool->client_reads++;
        pool->client_bytes += read->queued_bytes;
    }
    mutex_unlock(&pool->lock);
    atomic_store(&pool->flush_due, true);
}

/* How long the oldest read that has not started has waited. */
static uint64_t queue_us(const struct range_disk_pool *pool, uint64_t now_us) {
    LIST_FOR_EACH (node, &pool->lanes[LANE_CLIENTS].reads) {
        const struct range_disk_read *read = CONTAINER_OF(node, struct range_disk_read, in_lane);
        if (read->started == 0) return now_us > read->queued_us ? now_us - read->queued_us : 0;
    }
    return 0;
}

bool range_disk_admits(const struct range_worker *worker) {
    struct range_disk_pool *pool = worker->store->disk;
    uint32_t reads_max = range_limit(worker->store->config.pending_max, RANGE_DISK_READS_MAX);
    mutex_lock(&pool->lock);
    bool admits = pool->client_reads < reads_max && pool->client_bytes < RANGE_DISK_BYTES_MAX &&
                  queue_us(pool, worker->now_us) < RANGE_DISK_QUEUE_US_MAX;
    mutex_unlock(&pool->lock);
    if (!admits) limit_reached(LIMIT_DISK_READS);
    return admits;
}

bool range_disk_is_quick(const struct range_worker *worker) {
    struct range_disk_pool *pool = worker->store->disk;
    uint32_t reads_max = range_limit(worker->store->config.pending_max, RANGE_DISK_READS_MAX);
    mutex_lock(&pool->lock);
    bool is_quick = pool->client_reads > 0 && pool->client_reads < reads_max / 2 &&
                    pool->client_bytes < RANGE_DISK_BYTES_MAX / 2 &&
                    pool->crowd.recent.runnable_us > pool->crowd.recent.reading_us / 4 * 3 &&
                    queue_us(pool, worker->now_us) < QUICK_QUEUE_US;
    mutex_unlock(&pool->lock);
    return is_quick;
}

void range_disk_submit_for_client(struct range_worker *worker, uint64_t range_id,
                                  struct range_disk_read *read) {
    read->range_id = range_id;
    read->purpose = RANGE_DISK_CLIENT;
    range_cache_loan_count(worker->store->cache_loan,
                           (struct txn_loan_use){.reader_misses = read->parts});
    submit(worker, read);
}

void range_disk_submit(struct range_replica *replica, enum range_disk_purpose purpose,
                       struct range_disk_read *read) {
    ASSERT(purpose < RANGE_DISK_CLIENT && !replica->disk_reads[purpose]);
    replica->disk_reads[purpose] = read;
    read->range_id = range_replica_id(replica);
    read->purpose = purpose;
    submit(replica->worker, read);
}

bool range_disk_reads_for(const struct range_replica *replica) {
    for (uint32_t purpose = 0; purpose < RANGE_DISK_CLIENT; purpose++)
        if (replica->disk_reads[purpose]) return true;
    return false;
}

void range_disk_flush(struct range_worker *worker) {
    struct range_disk_pool *pool = worker->store->disk;
    if (!atomic_load(&pool->flush_due) || !atomic_exchange(&pool->flush_due, false)) return;
    mutex_lock(&pool->lock);
    wake_one(pool);
    mutex_unlock(&pool->lock);
}

uint64_t range_disk_ticket(struct range_disk_pool *pool) {
    mutex_lock(&pool->lock);
    uint64_t ticket = pool->next_ticket;
    mutex_unlock(&pool->lock);
    return ticket;
}

bool range_disk_done_before(struct range_disk_pool *pool, uint64_t ticket) {
    mutex_lock(&pool->lock);
    bool done = list_empty(&pool->open) ||
                CONTAINER_OF(pool->open.next, struct range_disk_read, in_open)->ticket >= ticket;
    mutex_unlock(&pool->lock);
    return done;
}

/* ---- the threads' side ---- */

bool range_disk_has_part(struct range_disk_pool *pool) {
    mutex_lock(&pool->lock);
    bool has = next_read(pool) != NULL;
    mutex_unlock(&pool->lock);
    return has;
}

bool range_disk_take_part(struct range_disk_pool *pool, struct range_disk_part *ret_part) {
    mutex_lock(&pool->lock);
    bool taken = take_part(pool, ret_part);
    mutex_unlock(&pool->lock);
    return taken;
}

void range_disk_run_part(struct range_disk_pool *pool, struct range_disk_part part) {
    struct range_disk_read *read = part.read;
    read->type->run(read, part.index);
    mutex_lock(&pool->lock);
    pool->lanes[lane_of(read)].running--;
    bool last = ++read->finished == read->parts;
    if (last) {
        read->finished_bytes = atomic_load(&read->bytes);
        pool->finished_bytes += read->finished_bytes;
    }
    mutex_unlock(&pool->lock);
    if (last) range_inbox_job(read->job.worker, &read->job);
}

/* False: the store stops. */
static bool wait_for_part(struct range_disk_pool *pool, struct range_disk_part *ret_part) {
    bool taken = false;
    mutex_lock(&pool->lock);
    while (!pool->stopped) {
        taken = take_part(pool, ret_part);
        if (taken) break;
        pool->sleeping++;
        ASSERT(pthread_cond_wait(&pool->wanted, &pool->lock) == 0);
        pool->sleeping--;
        pool->waking = false;
    }
    if (taken) wake_one(pool);
    mutex_unlock(&pool->lock);
    return taken;
}

void range_disk_report(struct range_disk_pool *pool, struct range_crowd_time time) {
    mutex_lock(&pool->lock);
    range_crowd_report(&pool->crowd, time);
    mutex_unlock(&pool->lock);
}

/* `runnable_us` is the thread's total at its last report. */
static void report(struct range_disk_pool *pool, uint64_t reading_us, uint64_t *runnable_us) {
    uint64_t total_us = process_thread_runnable_us();
    if (total_us == 0) return;
    range_disk_report(pool, (struct range_crowd_time){reading_us, total_us - *runnable_us});
    *runnable_us = total_us;
}

void range_store_run_disk(struct range_store *store) {
    struct range_disk_part part;
    uint64_t reading_us = 0;
    uint64_t runnable_us = 0;
    while (wait_for_part(store->disk, &part)) {
        uint64_t began_us = clock_monotonic_us(store->clock);
        range_disk_run_part(store->disk, part);
        reading_us += clock_monotonic_us(store->clock) - began_us;
        if (reading_us < REPORT_US) continue;
        report(store->disk, reading_us, &runnable_us);
        reading_us = 0;
    }
}
