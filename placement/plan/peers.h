/* Two nodes are peers if a range has replicas on both. A node sends each of its peers beats, and
 * a message for every batch of writes, so its cost grows with their number. Operators under way
 * count as done. */
#ifndef FLOTILLA_PLACEMENT_PLAN_PEERS_H
#define FLOTILLA_PLACEMENT_PLAN_PEERS_H

#include "placement/plan/planner.h"

/* A node should have so many peers for each follower of a range: six, with three replicas. */
#define PLAN_PEERS_PER_FOLLOWER 3U

struct plan_peer {
    uint32_t node;
    uint32_t ranges; /* that the two share; positive */
};

struct plan_node_peers {
    struct plan_peer *items; /* ascending by node */
    uint32_t count, cap;
};

struct plan_peers {
    struct plan_node_peers *nodes; /* of the view's nodes; NULL: not counted yet */
    uint32_t node_count;
    uint32_t followers; /* of a range, on average */
};

void plan_peers_count(struct plan_peers *peers, const struct planner *planner,
                      const struct plan_view *view);
void plan_peers_done(struct plan_peers *peers);
/* An operator has begun, or is given up, since the peers were counted. */
void plan_peers_follow(struct plan_peers *peers, const struct plan_view *view,
                       const struct plan_entry *entry, bool has_begun);
uint32_t plan_peers_shared(const struct plan_peers *peers, uint32_t a, uint32_t b);

#endif
