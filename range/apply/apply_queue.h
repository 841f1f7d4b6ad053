/* Committed entries that wait for an apply round (apply.h). */
#ifndef FLOTILLA_RANGE_APPLY_QUEUE_H
#define FLOTILLA_RANGE_APPLY_QUEUE_H

#include "range/worker/apply.h"

void range_apply_add(struct range_replica *replica, const struct raft_entry *entries,
                     uint32_t count);
/* What waits of the replica is not applied any more. */
void range_apply_detach(struct range_replica *replica);
/* Payload bytes of what waits. */
size_t range_apply_bytes(const struct range_replica *replica);
/* Whether something of it is waiting. */
bool range_apply_waits(const struct range_replica *replica);
/* Those who are held may have what they wait for by now. Once a turn, before the first round. */
void range_apply_resume(struct range_worker *worker);
/* A snapshot contains what waits to be applied. The core has its configuration already, so that a
 * change of an older one could not be applied any more. */
void range_apply_skip(struct range_replica *replica);
/* Of a replica that waits for a neighbour: the others go on meanwhile. */
void range_apply_hold(struct range_worker *worker, struct range_apply_job *job);

/* With the life and the role of the replica (replica.h). */
void range_apply_attach(struct range_replica *replica);

#endif
