/* What every part may ask of a replica, and the rows that hold its state. Calls none of them. */
#ifndef FLOTILLA_RANGE_REPLICA_STATE_H
#define FLOTILLA_RANGE_REPLICA_STATE_H

#include <stdbool.h>
#include <stdint.h>

struct range_apply_state;
struct range_replica;
struct range_worker;
struct storage_batch;

/* Active replicas only; NULL otherwise. */
struct range_replica *range_worker_find(const struct range_worker *worker, uint64_t range_id);
/* In whatever state, tombstones included. */
struct range_replica *range_worker_find_any(const struct range_worker *worker, uint64_t range_id);

/* Marks that the replica may have work in this turn; hands the turn's time to its Raft core. */
void range_replica_touch(struct range_replica *replica);
/* Nothing of it is under way in its worker, in memory or on its way to the disk: whoever holds the
 * worker between two turns may do with it what it likes. */
bool range_replica_is_idle(const struct range_replica *replica);
/* Leads, and has applied an entry of its own term: then everything that earlier leaders put into
 * the log is applied, and last_commit_ts is above the timestamps of all of it. And no change of
 * replicas is on its way: what is appended behind one is counted by the configuration before it,
 * together with a replica that deletes it as soon as it hears of its own removal. */
bool range_replica_may_propose(const struct range_replica *replica);
/* Where a replica of the range is, as far as this one knows; 0: unknown. */
uint64_t range_replica_node_of(const struct range_replica *replica, uint64_t replica_id);
/* A message came from there. */
void range_replica_note_peer(struct range_replica *replica, uint64_t replica_id, uint64_t node_id);
/* The leader's node as this replica believes; 0: unknown. */
uint64_t range_replica_leader_node(const struct range_replica *replica);
/* Puts the replica record into a batch. */
void range_replica_put_record(const struct range_replica *replica, struct storage_batch *batch);
void range_replica_put_apply_state(const struct range_replica *replica, struct storage_batch *batch,
                                   const struct range_apply_state *state);

#endif
