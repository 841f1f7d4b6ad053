/* The closed timestamp of the keys that one request reads. Locks of other keys do not hold it back,
 * so it is at least that of the whole range (range_closed_ts), which bounds the safe point. */
#include "range/read/internal.h"

#include "base/numbers.h"
#include "txn/locks/locks.h"

struct interval {
    struct slice start, end; /* empty end: no end */
};

/* The worker's table also has the locks of other ranges. False: no key lies in this one. */
static bool interval_in_range(const struct range_replica *replica,
                              const struct range_request *request, struct interval *ret_interval) {
    struct slice start = slice_from_buf(&replica->descriptor.start);
    struct slice end = slice_from_buf(&replica->descriptor.end);
    if (slice_compare(request->start, start) > 0) start = request->start;
    if (request->end.len > 0 && (end.len == 0 || slice_compare(request->end, end) < 0))
        end = request->end;
    *ret_interval = (struct interval){start, end};
    return end.len == 0 || slice_compare(start, end) < 0;
}

/* A transaction's record may come to a key that it has locked only for reading. */
static bool minds_read_locks(const struct range_request *request) {
    return request->kind == RANGE_WATCH && request->watch->exports;
}

static uint64_t lowest_lock_of_interval(const struct range_replica *replica,
                                        const struct range_request *request) {
    struct interval interval;
    if (!interval_in_range(replica, request, &interval)) return UINT64_MAX;
    struct txn_locks *locks = replica->worker->locks;
    uint64_t lowest = txn_locks_lowest(locks, interval.start, interval.end);
    if (!minds_read_locks(request)) return lowest;
    return min_u64(lowest, txn_locks_lowest_read(locks, interval.start, interval.end));
}

static uint64_t lowest_lock_of_keys(const struct range_replica *replica,
                                    const struct range_request *request) {
    struct range_worker *worker = replica->worker;
    struct txn_lock_filter lower = {.writes_only = true, .at = UINT64_MAX};
    struct txn_lock lock;
    for (uint32_t i = 0; i < request->key_count; i++)
        if (txn_locks_meet(worker->locks, request->keys[i], &lower, &worker->arena, &lock))
            lower.at = lock.ts;
    return lower.at;
}

uint64_t range_closed_ts_of(const struct range_replica *replica,
                            const struct range_request *request) {
    uint64_t last = replica->applied.last_commit_ts;
    if (txn_locks_count(replica->worker->locks) == 0) return last;
    uint64_t lowest = request->kind == RANGE_GET ? lowest_lock_of_keys(replica, request)
                                                 : lowest_lock_of_interval(replica, request);
    return lowest <= last ? lowest - 1 : last;
}

bool range_closed_ts_obstacle(const struct range_replica *replica,
                              const struct range_request *request, struct txn_lock *ret_lock) {
    struct range_worker *worker = replica->worker;
    const struct txn_lock_filter lowest = {.writes_only = !minds_read_locks(request),
                                           .at = range_closed_ts_of(replica, request) + 1};
    struct interval interval;
    return interval_in_range(replica, request, &interval) &&
           txn_locks_first(worker->locks, interval.start, interval.end, &lowest, &worker->arena,
                           ret_lock);
}
