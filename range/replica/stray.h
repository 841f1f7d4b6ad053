/* Raft messages for a replica that is not here: one that was removed, or one that is yet to be
 * born. */
#ifndef FLOTILLA_RANGE_STRAY_H
#define FLOTILLA_RANGE_STRAY_H

#include "raft/raft.h"

struct range_raft_envelope;
struct range_replica;
struct range_worker;

/* A Raft message for a replica that is not active here. */
void range_stray_message(struct range_worker *worker, uint64_t from_node,
                         const struct range_raft_envelope *envelope);
/* Tells a leader that its replica here has nothing yet, so that it sends a snapshot. */
void range_stray_answer_unborn(struct range_worker *worker, uint64_t from_node,
                               const struct range_raft_envelope *envelope);
/* Somebody complains to a replica that does not lead either: it says what it knows is committed. */
void range_stray_complaint(struct range_replica *replica, uint64_t from_node,
                           const struct raft_message *message);

#endif
