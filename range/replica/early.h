/* Messages for replicas that are about to be born here.
 *
 * The leader of a split's right half speaks to its followers as soon as its own half exists; theirs
 * may come into being some disk writes later. What it said is kept, the last message of each range,
 * and given to the replica once it is there: otherwise it would have to be said again, a heartbeat
 * later, and the new range would stand still for so long. A message that nobody is born for within
 * a heartbeat interval is answered as one for a replica that has to begin with a snapshot
 * (stray.c); one that is born later than that says so itself (create.c). */
#ifndef FLOTILLA_RANGE_EARLY_H
#define FLOTILLA_RANGE_EARLY_H

#include "base/containers/hashmap.h"
#include "base/containers/list.h"

struct range_raft_envelope;
struct range_worker;

/* Of a worker. */
struct range_worker_early {
    struct idmap by_range;   /* struct early_message */
    struct list_node oldest; /* the same, in order of arrival */
};

/* Keeps a copy, in place of the range's last one. False: there are too many. */
bool range_early_keep(struct range_worker *worker, uint64_t from_node,
                      const struct range_raft_envelope *envelope);
/* What is kept for the range, borrowed until it is dropped; NULL: nothing. */
const struct range_raft_envelope *range_early_find(const struct range_worker *worker,
                                                   uint64_t range_id, uint64_t *ret_from_node);
void range_early_drop(struct range_worker *worker, uint64_t range_id); /* what was found */
/* Nobody was born for these. */
void range_early_tick(struct range_worker *worker);
void range_early_free(struct range_worker *worker);

#endif
