/* Locks that no request meets. They would hold back the closed timestamp and the safe point of
 * their range for ever, so each node hands them to its own router (router_resolve_locks). */
#ifndef FLOTILLA_RANGE_ORPHANS_H
#define FLOTILLA_RANGE_ORPHANS_H

#include "range/store.h"
#include "txn/command.h"

#define RANGE_ORPHAN_SWEEP_US 1000000u /* between two sweeps */
/* After so many look-ups in the lock table a sweep begins with no further transaction. */
#define RANGE_ORPHAN_SWEEP_LOOKUPS_MAX 8192u

/* Zero at first. */
struct range_orphan_sweep {
    uint64_t seen_ts;   /* the newest timestamp that was applied at an earlier sweep */
    bool resumes;       /* the last sweep ended at a bound */
    struct txn_id last; /* the transaction that it ended with */
};

/* Appends one lock (txn_lock_encode) for each transaction and each range that this node leads, if
 * it is held since an earlier sweep. Those of one transaction are adjacent. It appends
 * RANGE_ORPHANS_BYTES_MAX of them, or one more. The next sweep goes on where this one ends, so
 * locks that cannot be resolved hide no others. It reads no clock, wakes no range, and costs
 * nothing on a node without locks. Any thread. */
void range_orphans_sweep(struct range_store *store, struct range_orphan_sweep *sweep,
                         struct buf *out);

/* Visits in order the first `most` keys of [start, end) that have been locked for writing since
 * `old_ts`, which is not 0. The keys are borrowed. Any thread. */
struct range_locked_keys {
    struct slice start, end;
    uint64_t old_ts;
    uint32_t most;
};
void range_orphans_each_key(struct range_store *store, const struct range_locked_keys *keys,
                            void (*each)(void *ctx, struct slice key), void *ctx);

#endif
