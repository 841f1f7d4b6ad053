/* Locks that no request meets. They would hold back the closed timestamp and the safe point of
 * their range for ever, so each node hands them to its own router (router_resolve_locks). */
#ifndef FLOTILLA_RANGE_ORPHANS_H
#define FLOTILLA_RANGE_ORPHANS_H

#include "range/store.h"

#define RANGE_ORPHAN_SWEEP_US 1000000u /* between two sweeps */

/* Zero at first. */
struct range_orphan_sweep {
    uint64_t seen_ts; /* the newest timestamp that was applied at an earlier sweep */
};

/* Appends one lock (txn_lock_encode) of each transaction that holds any since an earlier sweep, for
 * each range that this node leads; RANGE_ORPHANS_BYTES_MAX of them, or one more. It reads no clock,
 * wakes no range, and costs nothing on a node without locks. Any thread. */
void range_orphans_sweep(struct range_store *store, struct range_orphan_sweep *sweep,
                         struct buf *out);
/* The same of one range, for locks up to that timestamp. */
void range_orphans_append(struct range_store *store, const struct range_descriptor *range,
                          uint64_t old_ts, struct buf *out);

#endif
