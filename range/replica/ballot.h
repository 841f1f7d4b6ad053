/* Votes of replicas that are yet to be born.
 *
 * A range that a split has made begins with the replicas of the whole, and some of their nodes may
 * not have one yet: who slept through the split, and got a snapshot from behind it, is given the
 * right half by a snapshot, too. Until then it would be one voter less; with another one lost,
 * nobody could be elected to send that snapshot. So a node votes for a replica that it is yet to
 * get: any log is as good as none. Its birth takes the vote over.
 *
 * A refusal carries the term of the last vote, as that of a replica does. A pre-vote raises no term
 * (thesis 9.6): a candidate that missed an election would else ask about the same term for ever.
 *
 * The vote has a row of its own beside the hard state. A split may give the range to another worker
 * while the one that its id says has a vote on the way to the disk: that vote is told to nobody,
 * and must not replace what the replica there has written meanwhile.
 *
 * (Replicas that join later vote once they have caught up, so they are there. Initial ranges are
 * not meant: who is missing there is about to be created.) */
#ifndef FLOTILLA_RANGE_BALLOT_H
#define FLOTILLA_RANGE_BALLOT_H

#include "base/containers/list.h"
#include "raft/raft.h"

struct range_worker;

/* Of a worker. */
struct range_worker_ballots {
    struct list_node cast; /* struct ballot: in the log batch, yet to be told */
};

/* Somebody stands for election in a range that has no replica here, and asks for the vote of one.
 */
void range_ballot_ask(struct range_worker *worker, uint64_t from_node, uint64_t range_id,
                      const struct raft_message *message);
/* What was cast is durable: it is told. */
void range_ballot_synced(struct range_worker *worker);
/* A replica is born: true when it had voted before, in this term or a later one, which it goes on
 * with. */
bool range_ballot_take_over(struct range_worker *worker, uint64_t range_id,
                            struct raft_hard_state *hard_state);
void range_ballot_free(struct range_worker *worker);

#endif
