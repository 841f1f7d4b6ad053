/* What keeps writes from going through on this node, for its heartbeats. Threads: any. */
#ifndef FLOTILLA_RANGE_STALLS_H
#define FLOTILLA_RANGE_STALLS_H

#include "base/control/stall.h"

/* Nothing is reported before it has lasted so long. */
#define RANGE_STALL_MS UINT64_C(5000)
#define RANGE_STALL_LOCK_MS UINT64_C(10000)
#define RANGE_STALL_EXPIRY_MS UINT64_C(30000)

struct range_store;

/* About a second old. It waits for no turn, so it also tells of a worker that stands still. */
struct stalls range_store_stalls(struct range_store *store);

/* For how long the node's reaper has been late; 0: it is not. */
struct range_overdue {
    uint64_t expiry_ms, refused_holds_ms;
};
void range_store_set_overdue(struct range_store *store, struct range_overdue overdue);

#endif
