/* Stale reads: any replica may answer, whoever leads. The near node's is asked first, else all in
 * turn; one that does not serve the range is followed by the next, and a whole round in vain by a
 * pause. Unfit and drained nodes are asked after the others. Nothing that comes of it says who
 * leads, and nobody who searches for that is disturbed.
 *
 * With a greatest age, one refusal is enough: the others have heard of writes when that one has, or
 * there were none. From then on it is a read like any other, for the leader.
 *
 * With `follower` and `at`, it is a snapshot at that timestamp. Replicas are asked in the same way,
 * until one has applied the timestamp and has no lock below it. */
#include "router/core/operations.h"

void router_set_near_node(struct router *router, uint64_t node_id) {
    router->near_node = node_id;
}

/* The replicas are asked in passes, each in one of them. */
enum pass { PASS_SOUND, PASS_AVOIDED, PASS_SILENT, PASSES };

static enum pass pass_of(struct router *router, uint64_t node_id) {
    if (router_node(router, node_id)->silent) return PASS_SILENT;
    return router_node_avoided(router, node_id) ? PASS_AVOIDED : PASS_SOUND;
}

/* An avoided replica loses its turn, or the one behind it would get two shares. */
static uint64_t first_replica(struct router *router, const struct range_descriptor *range) {
    const uint32_t count = range->replica_count;
    for (uint32_t i = 0; i < count; i++)
        if (range->replicas[i].node_id == router->near_node &&
            !router_node_avoided(router, router->near_node))
            return i;
    for (uint32_t i = 0; i < count; i++) {
        if (!router_node_avoided(router, range->replicas[router->stale_reads % count].node_id))
            break;
        router->stale_reads++;
    }
    return router->stale_reads++;
}

/* The node to ask next; 0: all have been asked. */
static uint64_t next_node(struct router *router, const struct range_descriptor *range,
                          struct router_part *part) {
    if (part->asked == 0) part->first_asked = first_replica(router, range);
    if (part->asked == 0) part->absent = 0;
    const uint32_t count = range->replica_count;
    for (; count > 0 && part->asked < PASSES * count; part->asked++) {
        uint64_t at = (part->first_asked + part->asked) % count;
        uint64_t node_id = range->replicas[at].node_id;
        if (router_node_usable(router, node_id) && pass_of(router, node_id) == part->asked / count)
            return node_id;
    }
    return 0;
}

void router_stale_dispatch(struct router_part *part, struct route *route) {
    struct router *router = part->call->router;
    if (part->range_id != route->descriptor.range_id) part->asked = 0;
    uint64_t node_id = next_node(router, &route->descriptor, part);
    part->range_id = route->descriptor.range_id;
    if (node_id != 0) {
        part->obstacle = OBSTACLE_NONE;
        router_part_send(part, route, node_id);
        return;
    }
    part->asked = 0;
    part->obstacle = OBSTACLE_NO_REPLICA;
    router_want_refresh(router);
    router_part_back_off(part);
}

void router_stale_refused(struct router_part *part, const struct range_reply *reply) {
    struct router *router = part->call->router;
    if (reply->descriptor) (void)router_learn(router, reply->descriptor); /* if it is newer */
    if (reply->code == RANGE_REPLY_NO_RANGE) router_want_refresh(router);
    if (reply->code == RANGE_REPLY_NOT_LEADER) part->too_old = part->call->max_age_ms > 0;
    router->redirects_total++;
    part->asked++;
    router_part_ready(part);
    if (reply->code != RANGE_REPLY_NO_RANGE) return;
    /* As in a search: placement must be asked for the keys, since it may report no change. */
    struct route *route = router_part_last_route(part);
    if (route && ++part->absent >= route->descriptor.replica_count) router_evict(router, route);
}

void router_stale_answered(struct router_part *part, uint64_t as_of) {
    struct router_call *call = part->call;
    if (!call->stale_seen || as_of < call->as_of) call->as_of = as_of;
    call->stale_seen = true;
}
