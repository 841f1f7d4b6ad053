/* Moves that bring the replicas of one range to the nodes of another, which has as many. */
#ifndef FLOTILLA_PLACEMENT_PLAN_FOLLOW_H
#define FLOTILLA_PLACEMENT_PLAN_FOLLOW_H

#include "placement/plan/round.h"

/* Adds the steps. Each replica goes to the nearest place, so that the range is not crowded
 * meanwhile. */
void plan_follow_add_moves(const struct plan_view *view, const struct plan_range *follows,
                           const struct plan_range *stays, struct plan_operator *operator_);
/* No move puts replicas closer together than they were before it: the other may be crowded. */
bool plan_follow_keeps_isolation(const struct plan_view *view, const struct plan_range *follows,
                                 const struct plan_operator *operator_);
/* Rules, disks and limits allow every move, and no replica returns to a node that it just left. */
bool plan_follow_is_allowed(const struct plan_round *round, uint32_t range,
                            const struct plan_operator *operator_);
/* Adds the moves and the transfer that give range `follower` the nodes and the leader of range
 * `model`, leaving room for one more step. False: they cannot begin now. */
bool plan_follow_add_steps(const struct plan_round *round, uint32_t follower, uint32_t model,
                           struct plan_operator *operator_);

#endif
