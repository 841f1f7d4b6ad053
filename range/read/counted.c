/* The intervals whose keys a worker has counted of late.
 *
 * The keys that an interval has at a timestamp never change once a scan may read them. A replica
 * has no version above its last command, so a count at a later timestamp is noted at that command.
 * It then also serves the reads that follow, until the range is written. */
#include "range/read/slow_read.h"

#include "base/numbers.h"

static bool is_of(const struct range_counted *counted, const struct range_count_key *key) {
    return counted->key.range_id == key->range_id && counted->key.replica_id == key->replica_id &&
           counted->key.ts == key->ts;
}

static bool ends_within(const struct range_counted *counted, const struct range_scan *scan) {
    struct slice end = slice_from_buf(&counted->end);
    return scan->end.len == 0 || (end.len > 0 && slice_compare(end, scan->end) <= 0);
}

struct range_count_key range_counted_key(const struct range_replica *replica,
                                         const struct range_scan *scan) {
    if (!scan->is_snapshot || scan->reverse || slice_equal(scan->start, scan->end))
        return (struct range_count_key){0};
    return (struct range_count_key){.range_id = range_replica_id(replica),
                                    .replica_id = replica->replica_id,
                                    .ts = min_u64(scan->at, replica->applied.last_commit_ts)};
}

bool range_counted_find(const struct range_worker *worker, const struct range_count_key *key,
                        const struct range_scan *scan, struct range_reply *reply) {
    for (uint32_t i = 0; key->ts > 0 && i < RANGE_COUNTED_MAX; i++) {
        const struct range_counted *counted = &worker->reads->counted[i];
        if (!is_of(counted, key) || !slice_equal(slice_from_buf(&counted->start), scan->start) ||
            !ends_within(counted, scan))
            continue;
        reply->count = counted->count;
        reply->more = scan->clipped || !slice_equal(slice_from_buf(&counted->end), scan->end);
        if (reply->more) reply->resume = slice_from_buf(&counted->end);
        return true;
    }
    return false;
}

/* The interval that ends where the scan begins, or else an empty one in place of the oldest. */
static struct range_counted *interval_before(struct range_worker_reads *reads,
                                             const struct range_count_key *key,
                                             struct slice start) {
    for (uint32_t i = 0; start.len > 0 && i < RANGE_COUNTED_MAX; i++) {
        struct range_counted *counted = &reads->counted[i];
        if (is_of(counted, key) && slice_equal(slice_from_buf(&counted->end), start))
            return counted;
    }
    struct range_counted *counted = &reads->counted[reads->counted_total++ % RANGE_COUNTED_MAX];
    counted->key = *key;
    counted->count = 0;
    buf_assign(&counted->start, start);
    return counted;
}

void range_counted_note(struct range_worker *worker, const struct range_count_key *key,
                        const struct range_scan *scan, const struct range_reply *reply) {
    if (key->ts == 0) return;
    struct range_counted *counted = interval_before(worker->reads, key, scan->start);
    counted->count += reply->count;
    buf_assign(&counted->end, reply->more ? reply->resume : scan->end);
}

void range_counted_done(struct range_worker *worker) {
    for (uint32_t i = 0; i < RANGE_COUNTED_MAX; i++) {
        buf_done(&worker->reads->counted[i].start);
        buf_done(&worker->reads->counted[i].end);
    }
}
