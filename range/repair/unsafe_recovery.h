/* A range goes on without its replicas on fenced nodes (fence.h), also when they were its majority.
 *
 * Nothing is rewritten. The survivor that unsafe_plan.h has chosen is elected by all surviving
 * voters (raft_force_quorum) and commits its whole log. Splits, merges and joint configurations
 * that were half done end by their own rules. Then, by entries of the log:
 *
 *   THAW         if it is frozen for a merge that no survivor of its left neighbour has heard of
 *   RAISE_EPOCH  above what routers and placement may remember of the lost history; replica ids too
 *   a change     removes the lost replicas; a learner that leads becomes a voter
 *
 * Surviving nodes may lack replicas that the descriptor lists. The request has those that were
 * `deleted`, and as node_id one more node without its voter. These replicas are not waited for, and
 * are removed with the lost ones.
 *
 *   RAISE_EPOCH := floor u64 [‖ range id varint ‖ start, end: varint length ‖ bytes]
 *
 * The second part is for a range that has missed splits. It cedes [start, end), which newer ranges
 * have, and deletes its rows there. What it has behind `end` becomes a range of that id with the
 * old span_version, and is recovered in its turn. */
#ifndef FLOTILLA_RANGE_UNSAFE_RECOVERY_H
#define FLOTILLA_RANGE_UNSAFE_RECOVERY_H

#include "range/maintenance.h"

struct range_replica;
struct range_worker;

/* Does what is next, if that can be done now. To be repeated until no replica is a lost one. */
void range_unsafe_recovery_step(struct range_replica *replica,
                                const struct range_maintenance *request);
/* Whether an active replica is forced, or has no majority until one is. */
bool range_unsafe_recovery_pending(const struct range_replica *replica);
/* Whether it stays although `newer` has removed it: all replicas of that descriptor are lost. */
bool range_unsafe_recovery_keeps(const struct range_replica *replica,
                                 const struct range_descriptor *newer);
/* Removes a replica that the plan has found obsolete, unless it has changed since. */
void range_unsafe_recovery_discard(struct range_replica *replica,
                                   const struct range_maintenance *request);

/* struct range_entry_type (raise_epoch.c) */
enum status range_raise_epoch_check(struct slice body, struct buf *why) MUST_CHECK;
bool range_raise_epoch_alone(struct slice body);
void range_raise_epoch_apply(struct range_replica *replica, const struct raft_entry *entry,
                             struct slice body);

#endif
