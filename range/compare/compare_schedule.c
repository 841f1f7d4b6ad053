/* When the replicas of a range are compared.
 *
 * A worker keeps the ranges that it leads in a heap, so an idle range costs nothing until it is
 * due. That time follows from the range's replicated state: a restart or a new leader neither
 * repeats a comparison nor puts one off. */
#include "range/compare/internal.h"

#include "base/numbers.h"
#include "storage/mvcc.h"

/* A node that has just started has catching up to do. */
#define START_DELAY_MS_MAX 60000u
/* After an attempt that was inconclusive, or that found damage. */
#define RETRY_MS_MAX 600000u
/* Between the beginnings of two comparisons of one worker. */
#define PAUSE_MS_MIN 100u
/* At most: after an empty range, and a millisecond more for so many bytes. */
#define PAUSE_MS_EMPTY 10000U
#define BYTES_PER_PAUSE_MS 256U
/* The range changes its replicas or stands still for a merge: others go first. */
#define BUSY_MS 1000u
/* A node that hashes so many ranges for the background already begins no further one. */
#define PACED_JOBS_MAX 3u

static uint64_t period_ms(const struct range_worker *worker) {
    return worker->store->config.compare_period_ms;
}

static uint64_t eighth_at_most(const struct range_worker *worker, uint64_t max_ms) {
    uint64_t eighth_ms = period_ms(worker) / 8;
    return eighth_ms < max_ms ? eighth_ms : max_ms;
}

/* Ranges that are due at once are spread over the quarter of the period that is left to them, and
 * over half of it the first time. They stay as far apart in later rounds. */
static uint64_t pause_ms(const struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    uint64_t spread_ms = period_ms(worker) / (replica->range_state.compared.at_ms ? 4 : 2);
    uint64_t bytes = replica->figures.approximate_bytes * worker->store->worker_count;
    uint64_t most_ms = PAUSE_MS_EMPTY + bytes / BYTES_PER_PAUSE_MS;
    return max_u64(min_u64(spread_ms / worker->comparing->due.count, most_ms), PAUSE_MS_MIN);
}

static uint64_t due_ms(const struct range_replica *replica) {
    const struct range_compared *compared = &replica->range_state.compared;
    uint64_t wait_ms = compared->damaged_ms ? eighth_at_most(replica->worker, RETRY_MS_MAX)
                                            : range_checksum_cycle_ms(period_ms(replica->worker));
    uint64_t at_ms = compared->at_ms ? compared->at_ms + wait_ms : 0;
    return at_ms > replica->comparing->not_before_ms ? at_ms : replica->comparing->not_before_ms;
}

void range_compare_follow(struct range_replica *replica) {
    struct heap *due = &replica->worker->comparing->due;
    heap_remove(due, &replica->comparing->due);
    if (replica->leads && period_ms(replica->worker) > 0)
        heap_push(due, &replica->comparing->due, due_ms(replica));
}

uint64_t range_compare_now_ms(struct range_worker *worker) {
    if (worker->oracle.newest_ts == 0) {
        worker->oracle.time_wanted = true;
        return 0;
    }
    return (worker->oracle.newest_ts >> MVCC_TS_COUNTER_BITS) +
           (worker->now_us - worker->oracle.newest_us) / 1000;
}

static void put_off(struct range_replica *replica, uint64_t until_ms) {
    replica->comparing->not_before_ms = until_ms;
    range_compare_follow(replica);
}

void range_compare_begin_due(struct range_worker *worker) {
    struct range_worker_comparing *comparing = worker->comparing;
    if (comparing->next_us == 0)
        comparing->next_us = worker->now_us + 1000 * eighth_at_most(worker, START_DELAY_MS_MAX);
    struct heap_node *first = heap_min(&comparing->due);
    if (!first || worker->now_us < comparing->next_us || worker->draining ||
        !range_store_is_informed(worker->store))
        return;
    uint64_t now_ms = range_compare_now_ms(worker);
    if (now_ms == 0 || now_ms < first->key) return;
    if (range_checksums_paced(worker->store->checksums) >= PACED_JOBS_MAX) return;
    struct range_replica *replica = RANGE_REPLICA_OF(first, range_replica_comparing, due);
    if (replica->comparing->under_way ||
        !range_checksum_propose(replica, prng_next(&worker->prng), RANGE_CHECKSUM_PACED)) {
        put_off(replica, now_ms + BUSY_MS);
        return;
    }
    worker->oracle.time_wanted = true; /* so that the verdict's time is not a stale estimate */
    comparing->next_us = worker->now_us + 1000 * pause_ms(replica);
    put_off(replica, now_ms + eighth_at_most(worker, RETRY_MS_MAX));
}
