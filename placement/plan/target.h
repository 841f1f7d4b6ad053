/* Which node takes a replica, and which the leadership. */
#ifndef FLOTILLA_PLACEMENT_PLAN_TARGET_H
#define FLOTILLA_PLACEMENT_PLAN_TARGET_H

#include "placement/plan/round.h"

/* How much the replicas of a range would share places if the one on `from` were on `to`: 0 is best.
 * Sharing a wide place weighs more than all narrower ones together. */
uint32_t plan_isolation(const struct plan_round *round, uint32_t range, uint32_t to, uint32_t from);

/* How many of the range's other replicas would be unwelcome peers of `to`: new ones, where either
 * has enough, or ones that share too much with it. Nodes that keep to themselves could not pass
 * load on to others. The round's peers must be counted. */
uint32_t plan_unwelcome_peers(const struct plan_round *round, const struct plan_range *range,
                              uint32_t to, uint32_t from);

/* Why no node may take a replica. */
struct plan_obstacles {
    uint32_t away, full, elsewhere, crowded, busy; /* nodes, by the first obstacle of each */
};
/* Whether the node could have the replica that is on `from`, if nothing else were under way; false
 * without an obstacle: it has one. A move that raises the exposure counts as crowded. */
bool plan_may_take(const struct plan_round *round, uint32_t range, uint32_t node, uint32_t from,
                   struct plan_obstacles *obstacles);
/* The node with most room, of those where the range is isolated best; peers of its other replicas
 * get a start. PLAN_NOWHERE: there is none, or each is busy. It never makes isolation worse than it
 * is with `from`, when that one answers. */
uint32_t plan_target(struct plan_round *round, uint32_t range, uint32_t from,
                     struct plan_obstacles *ret_obstacles);
/* The same with more to say. */
struct plan_wish {
    uint32_t range, from;
    uint32_t level, place; /* a place of a level that counts from 1; level 0: anywhere */
    bool crowded;          /* isolation may get worse */
    bool leads;            /* the node must be a wanted leader of the range */
    bool accepts_slow;     /* the node may be unfit, unless it is full */
    bool ignores_rule;     /* the node need not be where the rule wants the replicas */
};
uint32_t plan_target_for(struct plan_round *round, const struct plan_wish *wish,
                         struct plan_obstacles *ret_obstacles);
void plan_obstacles_print(const struct plan_obstacles *obstacles, char text[PLAN_REASON_BYTES_MAX]);
/* Whether the range's rule and the isolated prefixes want it to be led by the node. */
bool plan_is_wanted_leader(const struct plan_round *round, uint32_t range, uint32_t node);
/* Whether the node's voter may be handed the range, as rules and the node's state go. */
bool plan_may_lead(const struct plan_round *round, uint32_t range, uint32_t node);
/* The same whatever is isolated, for a transfer that matters more than that. */
bool plan_may_lead_if_needed(const struct plan_round *round, uint32_t range, uint32_t node);
/* The follower that should lead the range when its leader must not; PLAN_NOWHERE: none may. */
uint32_t plan_heir(const struct plan_round *round, uint32_t range);

#endif
