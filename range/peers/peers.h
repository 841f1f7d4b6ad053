/* Other nodes: messages to them, whether they are alive, and leadership handed to them. */
#ifndef FLOTILLA_RANGE_PEERS_H
#define FLOTILLA_RANGE_PEERS_H

#include "range/core/core.h"

struct range_answer;
struct range_pending;
struct range_probe;
struct range_removed_notice;

/* ---- beating.c ---- */

void range_beating_tick(struct range_worker *worker);
void range_beating_if_overdue(struct range_worker *worker, uint64_t ticks); /* not yet delivered */

/* ---- liveness.c ---- */

/* Nodes of the replica's descriptor get beats from now on. */
void range_liveness_watch(const struct range_replica *replica);
bool range_liveness_is_watched(const struct range_replica *replica); /* they all do */
/* The replica has come from another worker, which may have known another node as silent that this
 * one hears. */
void range_liveness_look_again(struct range_replica *replica);
void range_liveness_tick(struct range_worker *worker);
/* Whether a worker of that node has been silent for an election time-out. */
bool range_liveness_away(const struct range_worker *worker, uint64_t node_id);
/* Whether all were heard within that time: not quite the opposite, as they may not have had the
 * time. */
bool range_liveness_heard(const struct range_worker *worker, uint64_t node_id);
/* With how many nodes the worker shares ranges, as of its last beat; 0 if nobody beats. */
uint32_t range_liveness_peer_count(const struct range_worker *worker);

/* With the life and the role of the replica (replica.c). */
void range_liveness_attach(struct range_replica *replica);
void range_liveness_detach(struct range_replica *replica);

/* ---- outbox.c ---- */

void range_outbox_add(struct range_replica *replica, const struct raft_message *message);
void range_outbox_flush(struct range_worker *worker);
/* From a replica that is not active here. */
void range_outbox_add_stray(struct range_worker *worker, uint64_t node_id, uint64_t range_id,
                            const struct raft_message *message);
void range_outbox_add_removed(struct range_worker *worker, uint64_t node_id, uint64_t range_id,
                              const struct range_removed_notice *notice);
void range_outbox_add_answer(struct range_worker *worker, uint64_t node_id, uint64_t range_id,
                             const struct range_answer *answer);
void range_outbox_add_probe(struct range_worker *worker, uint64_t node_id,
                            const struct range_probe *probe);
void range_outbox_free(struct range_worker *worker);

/* ---- resting.c ---- */

void range_resting_offer(struct range_replica *replica); /* before its Raft core is ticked */
void range_resting_begin(struct range_replica *replica); /* it has gone quiet */
void range_resting_tick(struct range_worker *worker);

/* ---- transfer.c ---- */

void range_transfer_request(struct range_pending *pending);
void range_transfer_to_node(struct range_worker *worker, uint64_t range_id, uint64_t to_node);
void range_transfer_drain(struct range_worker *worker);
/* A barred leader hands its leadership on (core/suspects.c); other replicas do nothing. */
void range_transfer_if_barred(struct range_replica *replica);
/* All may be asked again to lead, also those who handed it back. */
void range_transfer_forget_returns(struct range_worker *worker);
void range_transfer_follow(struct range_replica *replica);
/* The replicas may have other places in the descriptor than `before`. */
void range_transfer_changed(struct range_replica *replica, const struct range_descriptor *before);
/* At each tick: a leader whose transfer has failed stands for a new term. */
void range_transfer_regain_lease(struct range_replica *replica);

/* With the life and the role of the replica (replica.c). */
void range_transfer_attach(struct range_replica *replica);
void range_transfer_lead(struct range_replica *replica);
void range_transfer_step_down(struct range_replica *replica);
void range_transfer_detach(struct range_replica *replica);

/* ---- unfit.c ---- */

/* Takes in placement's verdict. Returns whether this node is unfit. */
bool range_unfit_tick(struct range_worker *worker);
/* The replica has come from a worker that may have held another verdict, or has other suspects. */
void range_unfit_follow(struct range_replica *replica);
/* Whether the range's leadership is kept away from that node. */
bool range_unfit_is_shunned(const struct range_replica *replica, uint64_t node_id);

#endif
