/* What is known of a range's leader: when a search (search.c) begins and ends, and who waits. */
#include "router/core/routes.h"

void route_begin_round(struct route *route) {
    route->asked = 0;
    route->absent = 0;
    route->hints_followed = 0;
}

void route_search(struct router *router, struct route *route, uint64_t not_node) {
    route->leader_node = 0;
    route->unheard_us = 0;
    if (route->searching) return;
    route->searching = true;
    list_push_back(&router->searching, &route->in_searching);
    route->preferred_node = 0;
    /* The one that was believed to lead is asked last; without such, the search goes on where the
     * last one ended. */
    for (uint32_t i = 0; i < route->descriptor.replica_count; i++)
        if (route->descriptor.replicas[i].node_id == not_node) route->candidate = i + 1;
    route_begin_round(route);
    router_timer_set(router, &route->timer, router->now_us);
}

/* Waiting parts go back to be dispatched. */
void route_search_stop(struct router *router, struct route *route) {
    router_parts_ready(&route->waiting);
    router_parts_ready(&route->spanning);
    if (!route->searching) return;
    route->searching = false;
    list_remove(&route->in_searching);
    router_timer_clear(router, &route->timer);
    route->probe_id = 0;
}

void route_leave_probe(struct route *route) {
    if (route->probe_id != 0)
        route->probes[route->probes_total++ % ROUTER_PROBES_KEPT] = route->probe_id;
    route->probe_id = 0;
}

/* Who asked a silent replica for everybody shall not be the last to be served. */
static void recall_probes(struct router *router, struct route *route) {
    route_leave_probe(route);
    for (uint32_t i = 0; i < route->probes_total && i < ROUTER_PROBES_KEPT; i++) {
        struct idmap_node *attempt = idmap_get(&router->attempts, route->probes[i]);
        if (!attempt) continue;
        struct router_part *probe = CONTAINER_OF(attempt, struct router_part, attempt);
        if (probe->node_id != route->leader_node && router_part_repeatable(probe))
            router_timer_set(router, &probe->timer, router->now_us);
    }
    route->probes_total = 0;
}

void route_found(struct router *router, struct route *route, uint64_t leader_node) {
    route->leader_node = leader_node;
    route->heard_us = router->now_us;
    route->unheard_us = 0;
    route->hints_followed = 0;
    route->silent_node = 0;
    route->hinted_node = 0;
    recall_probes(router, route);
    route_search_stop(router, route);
}

static void wait_in(struct router *router, struct route *route, struct list_node *parts,
                    struct router_part *part) {
    part->state = PART_WAITING;
    part->obstacle = OBSTACLE_NO_LEADER;
    list_push_back(parts, &part->link);
    if (!route->searching) route_search(router, route, route->leader_node);
}

void route_wait(struct router *router, struct route *route, struct router_part *part) {
    wait_in(router, route, &route->waiting, part);
}

void route_wait_spanning(struct route *route, struct router_part *part) {
    part->range_id = route->descriptor.range_id;
    wait_in(part->call->router, route, &route->spanning, part);
}

/* The next candidate is asked when the timer, due now, is looked at: by then the part that was the
 * probe has found its new place. */
void route_probe_failed(struct router *router, struct route *route, uint64_t attempt_id) {
    if (attempt_id == 0) return; /* a part that was never sent */
    if (!route->searching || route->probe_id != attempt_id) return;
    route->probe_id = 0;
    router_timer_set(router, &route->timer, router->now_us);
}
