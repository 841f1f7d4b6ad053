/* Reads that wait: for an index, by lease or ReadIndex (thesis 6.4), and for its being applied.
 * read.c serves them. */
#ifndef FLOTILLA_RANGE_READ_INDEX_H
#define FLOTILLA_RANGE_READ_INDEX_H

#include "range/read/read.h"

/* The index that a read may be served at under the lease; false without a lease. */
bool range_read_lease_index(struct range_replica *replica, uint64_t *ret_index);
/* The replica is among those of its worker that read, as long as a read waits there. */
void range_read_follow(struct range_replica *replica);
uint64_t range_read_steps_max(const struct range_worker *worker); /* of one read */
void range_read_enqueue(struct range_pending *pending);
/* A stale read whose turn has no steps left for it. */
void range_read_enqueue_stale(struct range_pending *pending);
/* It had an index before it waited for a lock. */
void range_read_again(struct range_pending *pending);
void range_read_ask(struct range_worker *worker);
void range_read_indexed(struct range_replica *replica, const struct raft_read_state *state);
/* Leadership is over: what has no index yet gets NOT_LEADER. */
void range_read_step_down(struct range_replica *replica);

/* With the life and the role of the replica (replica.h). */
void range_read_attach(struct range_replica *replica);
void range_read_detach(struct range_replica *replica);

#endif
