/* The life of whole replicas: birth, role, split, merge, removal and restart. */
#ifndef FLOTILLA_RANGE_REPLICA_H
#define FLOTILLA_RANGE_REPLICA_H

#include "range/core/core.h"

struct range_client;
struct range_raft_envelope;

/* ---- absorb.c ---- */

/* struct range_entry_type. Leaves apply.held when the right replica is not ready yet. */
void range_absorb_apply(struct range_replica *left, const struct raft_entry *entry,
                        struct slice body);

/* Who else holds keys of the descriptor here: OK: nobody, or ranges that are no more. BUSY: that
 * cannot be told now. INVALID: ranges that live. */
enum status range_absorb_judge(struct range_worker *worker,
                               const struct range_descriptor *descriptor) MUST_CHECK;
/* Ends their replicas, whose tombstones go into the batch. False: not all yet, call it again. */
bool range_absorb_overlapped(struct range_worker *worker, const struct range_descriptor *descriptor,
                             struct storage_batch *batch);

/* A request for a range whose keys went to its left neighbour hears who has them. False: nobody of
 * whom this node knows. */
bool range_absorb_redirect(struct range_worker *worker, struct range_client *client,
                           const struct range_request *request);

/* The same of a range of this worker; the descriptor is encoded. */
void range_absorb_overlaps(struct range_worker *worker, uint64_t range_id, struct slice newer);

/* ---- ballot.c ---- */

/* What was cast is durable: it is told. */
void range_ballot_synced(struct range_worker *worker);
/* A replica is born: true when it had voted before, in this term or a later one, which it goes on
 * with. */
bool range_ballot_take_over(struct range_worker *worker, uint64_t range_id,
                            struct raft_hard_state *hard_state);
void range_ballot_free(struct range_worker *worker);

/* ---- cede.c ---- */

/* In an apply round, which ends with this entry: deletes the rows of `keys`, which begin where the
 * replica's descriptor ends by now. One entry may cede several times. */
void range_cede(struct range_replica *replica, const struct range_descriptor *keys);
/* That round (apply.ceded) is durable: the keys' locks are forgotten, and others may hold them. */
void range_cede_durable(struct range_worker *worker);

/* ---- create.c ---- */

void range_create_replica(struct range_worker *worker, struct slice descriptor, bool campaign);
/* In an apply round of the parent, whose descriptor is that of the left half by now: this node's
 * replica of the right half, or, when a later one was removed here before, the end of its rows.
 * `leader`: replica id that all of the group have voted for. `leads`: it is this one, and leads as
 * soon as its birth is durable. */
void range_create_right_half(struct range_replica *parent, const struct range_descriptor *right,
                             uint64_t leader, bool leads);
/* The log batch is durable: activates the next replica that it has made, and returns the id of its
 * range; 0: no more. */
uint64_t range_create_next_durable(struct range_worker *worker);

/* ---- early.c ---- */

/* What is kept for the range, borrowed until it is dropped; NULL: nothing. */
const struct range_raft_envelope *range_early_find(const struct range_worker *worker,
                                                   uint64_t range_id, uint64_t *ret_from_node);
void range_early_drop(struct range_worker *worker, uint64_t range_id); /* what was found */
/* Nobody was born for these. */
void range_early_tick(struct range_worker *worker);
void range_early_free(struct range_worker *worker);

/* ---- recover.c ---- */

enum status range_recover(struct range_store *store, struct buf *error) MUST_CHECK;

/* ---- remove.c ---- */

/* The replica is removed: its Raft core ends here, its data goes with the next log batch. */
void range_remove_begin(struct range_replica *replica);
/* Somebody says so, in the message of a `removed` envelope. */
void range_remove_notified(struct range_replica *replica, struct slice message);
void range_remove_stage(struct range_worker *worker);
void range_remove_durable(struct range_worker *worker);
/* It was a replica and is none: ids are not used twice. */
bool range_remove_is_gone(const struct range_descriptor *descriptor, uint64_t replica_id);
/* Asks another replica what has become of this one, as a follower that misses its leader does. */
void range_remove_ask(struct range_replica *replica, uint64_t node_id, uint64_t replica_id);
/* A quiet replica makes sure that it still is one. */
void range_remove_ask_membership(struct range_replica *replica);
/* Tells it. */
void range_remove_tell(const struct range_replica *replica, uint64_t node_id, uint64_t replica_id);
/* Deletes the rows of a span, of all families. */
void range_remove_put_rows_deletion(const struct range_descriptor *descriptor,
                                    struct storage_batch *batch);

/* ---- role.c ---- */

/* To be called after everything that can change role, term or leader. Refuses what waited for a
 * leadership that is over. */
void range_replica_follow_role(struct range_replica *replica);
/* To be called after everything that can make it go quiet or wake. */
void range_replica_follow_quiet(struct range_replica *replica);

/* ---- stray.c ---- */

/* A Raft message for a replica that is not active here. */
void range_stray_message(struct range_worker *worker, uint64_t from_node,
                         const struct range_raft_envelope *envelope);

/* Somebody complains to a replica that does not lead either: it says what it knows is committed. */
void range_stray_complaint(struct range_replica *replica, uint64_t from_node,
                           const struct raft_message *message);

/* ---- tombstone.c ---- */

/* Its worker's look at it, in turn with all others. May free it. */
void range_tombstone_look(struct range_replica *tombstone);

/* ---- work.c ---- */

/* Keeps a copy until the log batch of the turn is durable. */
void range_work_wait_for_sync(struct range_worker *worker, const struct range_work *work);
/* Everything that the work promises is durable. */
void range_work_release(const struct range_work *work);

/* ---- replica.c ---- */

/* Known to the worker from now on: CREATING, or TOMBSTONE if the record is one. */
struct range_replica *range_replica_new(struct range_worker *worker,
                                        const struct range_replica_record *record);
void range_replica_free(struct range_replica *replica);
/* The log and apply state are in the engine: starts the Raft group member. `bound`: a leader may
 * count on a promise that was given here before, by an earlier life of it or of the range it was
 * split from. */
void range_replica_activate(struct range_replica *replica, const struct raft_hard_state *hard_state,
                            bool bound);

#endif
