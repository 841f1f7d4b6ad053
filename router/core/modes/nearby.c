/* Reads that a nearby follower may serve, with the promise that the leader would give.
 *
 * The nearest replica is that of the router's own node, or else the one with the shortest round
 * trip. Replicas that are about equally near take turns. One replica is asked, and whatever keeps
 * it from answering sends the read to the leader. Nothing that comes of it says who leads. An
 * unfit or drained follower is not asked.
 *
 * The round trip is that of a probe, which names a range that cannot exist, so that a node of any
 * version refuses it at once. The reads themselves cannot tell it: a follower's answer includes its
 * own round trip to the leader. Only nodes that could serve such reads are probed. */
#include "router/core/operations.h"

static void probe(struct router *router, struct router_node *node) {
    if (router->now_us < node->probe_due_us) return;
    const struct range_request request = {.call_id = router->next_attempt_id++,
                                          .kind = RANGE_GET,
                                          .range_id = UINT64_MAX,
                                          .read_mode = RANGE_READ_STALE};
    node->probe_id = request.call_id;
    node->probe_sent_us = router->now_us;
    node->probe_due_us = router->now_us + ROUTER_NEARBY_PROBE_US;
    range_request_encode(router_node_frame(router, node), &request);
}

bool router_nearby_probe_answered(struct router *router, uint64_t node_id, uint64_t call_id) {
    struct router_node *node = router_node(router, node_id);
    if (node->probe_id == 0 || node->probe_id != call_id) return false;
    node->probe_id = 0;
    round_trip_note(&node->trip, node->probe_sent_us, router->now_us);
    return true;
}

/* UINT64_MAX: the node is not to be asked. */
static uint64_t distance_us(struct router *router, uint64_t node_id) {
    struct router_node *node = router_node(router, node_id);
    if (!router_node_usable(router, node_id) || router_node_avoided(router, node_id))
        return UINT64_MAX;
    if (node_id != router->near_node) probe(router, node);
    if (router->now_us < node->shunned_until_us) return UINT64_MAX;
    if (node_id == router->near_node) return 0;
    return node->trip.least_us > 0 ? node->trip.least_us : UINT64_MAX;
}

/* 0: none is known to be near. */
static uint64_t nearest_node(struct router *router, const struct range_descriptor *range) {
    if (range_descriptor_on_node(range, router->near_node) &&
        distance_us(router, router->near_node) == 0)
        return router->near_node;
    uint64_t distances_us[RANGE_REPLICAS_MAX];
    uint64_t least_us = UINT64_MAX;
    for (uint32_t i = 0; i < range->replica_count; i++) {
        distances_us[i] = distance_us(router, range->replicas[i].node_id);
        if (distances_us[i] < least_us) least_us = distances_us[i];
    }
    if (least_us == UINT64_MAX) return 0;
    uint64_t near[RANGE_REPLICAS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < range->replica_count; i++)
        if (distances_us[i] - least_us <= ROUTER_NEARBY_SLACK_US)
            near[count++] = range->replicas[i].node_id;
    return count > 0 ? near[router->nearby_reads++ % count] : 0;
}

bool router_nearby_dispatch(struct router_part *part, struct route *route) {
    const struct router_call *call = part->call;
    part->at_follower = false;
    /* Only a leader can make a new timestamp. */
    if (!call->follower || part->for_leader || call->at == RANGE_AT_NOW) return false;
    uint64_t node_id = nearest_node(call->router, &route->descriptor);
    if (node_id == 0 || node_id == route->leader_node) return false;
    part->at_follower = true;
    router_part_send(part, route, node_id);
    return true;
}

static void fall_back(struct router_part *part) {
    part->for_leader = true;
    part->call->router->redirects_total++;
    router_part_ready(part);
}

void router_nearby_refused(struct router_part *part, const struct range_reply *reply) {
    struct router *router = part->call->router;
    if (reply->descriptor) (void)router_learn(router, reply->descriptor); /* if it is newer */
    fall_back(part);
}

/* It may be far behind, or cut off from its leader: the next reads do not wait for it too. */
void router_nearby_unanswered(struct router_part *part) {
    struct router *router = part->call->router;
    router_node(router, part->node_id)->shunned_until_us = router->now_us + ROUTER_NEARBY_SHUN_US;
    fall_back(part);
}
