/* Changes of a range's replicas, and the orders of placement. */
#ifndef FLOTILLA_RANGE_ADMIN_H
#define FLOTILLA_RANGE_ADMIN_H

#include "range/core/core.h"

struct range_membership;

/* ---- change.c ---- */

/* How a leader sees the replicas of its range. `ret_known` borrows from the replica, and from
 * `progress`, which has room for RANGE_REPLICAS_MAX. */
void range_change_look(const struct range_replica *replica, struct range_replica_progress *progress,
                       struct range_replicas *ret_known);
/* Proposes the change that a request asks the leader for. INVALID, with a text. BUSY: another one
 * is under way, who is to vote has not caught up, or the leadership is being handed over. */
enum status range_change_propose(struct range_replica *replica, const struct range_request *request,
                                 struct buf *text, struct raft_log_id *ret_id) MUST_CHECK;
void range_change_apply(struct range_replica *replica, const struct raft_entry *entry);
/* To be called when an entry was applied and somebody waits: answers who is done. */
void range_change_settle(struct range_replica *replica, struct raft_log_id applied);
void range_change_tick(struct range_replica *replica);
/* The descriptor was replaced, by a change or a snapshot. */
void range_change_follow(struct range_replica *replica, const struct range_descriptor *before);

/* With the life and the role of the replica (replica.c). */
void range_change_attach(struct range_replica *replica);
void range_change_lead(struct range_replica *replica);
void range_change_step_down(struct range_replica *replica);

/* ---- membership.c ---- */

/* CORRUPTION; UNSUPPORTED: written by a newer version. */
enum status range_membership_decode(struct slice bytes,
                                    struct range_membership *ret_membership) MUST_CHECK;

/* ---- orders.c ---- */

void range_orders_init(struct range_order_reports *reports);
void range_orders_done(struct range_order_reports *reports);

void range_orders_take(struct range_worker *worker, struct range_order order);
void range_orders_tick(struct range_worker *worker);
/* The replica goes to another worker, and its order with it. */
void range_orders_move(struct range_replica *replica, struct range_worker *to);
/* The replica takes part in nothing any more. */
void range_orders_forget(struct range_replica *replica);

#endif
