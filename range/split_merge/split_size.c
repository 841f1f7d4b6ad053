/* Ranges that hold too much. A leader splits between two groups of keys once it has split_bytes. If
 * one group has nearly all of that, it stays whole until it has twice as much; then it is cut.
 * The group of a tuple does not wait for that: the survey offers its middle as the border.
 * A cohesive range (cohesion.c) is not split before it has reached its own, larger limit.
 *
 * A cut turns writes that add to the group's counter and insert a row into transactions over two
 * ranges. Routers merge those.
 *
 * The reserved keys are one group, too. While the cluster spreads them, it is cut as soon as its
 * range has split_bytes; otherwise never. */
#include "range/split_merge/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/numbers.h"
#include "range/metrics.h"
#include "range/size/size.h"
#include "range/stats/stats.h"

/* The smaller part gets this much of split_bytes at least. So each split makes progress, and the
 * splits end. */
#define PART_DIVISOR 16u
#define RETRY_US 1000000u
#define WARN_AGAIN_US 600000000u

/* Why the largest group is not cut. NULL: it is. */
static const char *objection(const struct range_replica *replica,
                             const struct range_measure *measure) {
    uint64_t split_bytes = range_size_in_force(replica->worker->store);
    if (measure->unreadable) return "its leader cannot read it";
    if (measure->between_keys.smaller_bytes <= split_bytes / PART_DIVISOR)
        return "nearly all of it is the versions and request records of one key";
    if (!range_may_begin_at(replica->worker->store, slice_from_buf(&measure->between_keys.key)))
        return "the rows of leases, holds and idempotency keys are split only after `flotilla "
               "admin settings set spread-leases on`";
    return NULL;
}

static void set_oversized(struct range_replica *replica, bool oversized) {
    if (replica->figures.oversized == oversized) return;
    replica->figures.oversized = oversized;
    replica->splits->warn_us = 0;
    range_status_stale(replica);
}

static void warn(struct range_replica *replica, const char *reason) {
    if (replica->worker->now_us < replica->splits->warn_us) return;
    replica->splits->warn_us = replica->worker->now_us + WARN_AGAIN_US;
    log_warn("range_inseparable",
             "%s bytes=%" PRIu64 " reason=\"%s\" hint=\"delete old rows, or spread the keys over "
             "more prefixes; flotilla admin range split --key splits anywhere\"",
             replica->log_prefix, replica->figures.approximate_bytes, reason);
}

/* NULL: it stays as it is, and `ret_objection` says why if it is oversized. */
static const struct range_cut *choose_cut(const struct range_replica *replica,
                                          const struct range_measure *measure,
                                          const char **ret_objection) {
    uint64_t split_bytes = range_size_in_force(replica->worker->store);
    uint64_t bytes = min_u64(measure->bytes, replica->figures.approximate_bytes);
    if (split_bytes == 0 || bytes < range_size_limit(replica)) return NULL;
    if (measure->between_groups.smaller_bytes > split_bytes / PART_DIVISOR)
        return &measure->between_groups;
    if (range_size_spreads(replica, measure) &&
        measure->between_keys.smaller_bytes > split_bytes / PART_DIVISOR)
        return &measure->between_keys;
    if (bytes < RANGE_GROUP_BYTES_FACTOR * split_bytes) return NULL;
    *ret_objection = objection(replica, measure);
    return *ret_objection ? NULL : &measure->between_keys;
}

static bool is_kept_whole(const struct range_replica *replica) {
    uint64_t bytes = replica->figures.approximate_bytes;
    return bytes >= range_size_in_force(replica->worker->store) &&
           bytes < range_size_limit(replica);
}

void range_split_when_large(struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    if (!range_store_is_informed(worker->store)) return;
    const struct range_measure *measure = range_size_measure(replica);
    const char *reason = NULL;
    const struct range_cut *cut =
        range_size_may_split(replica) && measure ? choose_cut(replica, measure, &reason) : NULL;
    set_oversized(replica, reason != NULL);
    replica->figures.whole_despite_size = is_kept_whole(replica);
    range_cohesion_look(replica);
    if (reason) warn(replica, reason);
    if (!cut || worker->now_us < replica->splits->retry_us || !range_replica_may_propose(replica))
        return;
    struct buf text = {0};
    struct raft_log_id id;
    replica->splits->retry_us = worker->now_us + RETRY_US;
    if (range_split_propose(replica, slice_from_buf(&cut->key), &text, &id) != STATUS_OK)
        log_info("range_split_later", "%s", replica->log_prefix);
    else if (cut == &measure->between_keys && !range_size_spreads(replica, measure))
        metric_add(&metric_range_groups_cut_total, 1);
    buf_done(&text);
}
