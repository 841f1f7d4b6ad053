/* A ready part finds its range, and leaves for that range's leader or waits for one. */
#include "router/core/operations.h"
#include "router/core/scan_ahead.h"

static struct route *find_route(const struct router_part *part) {
    const struct router_call *call = part->call;
    const struct route_cache *cache = &call->router->cache;
    if (router_call_by_range(call)) return route_cache_by_id(cache, call->range_id);
    if (call->op == ROUTER_SCAN && call->reverse)
        return route_cache_find_before(cache, router_part_end(part));
    if (call->op == ROUTER_MERGE) return route_cache_find_before(cache, call->anchor);
    return route_cache_find(cache, router_part_key(part));
}

struct route *router_part_route(struct router_part *part) {
    ASSERT(part->state == PART_READY);
    router_part_detach(part);
    part->call->missing = SLICE_EMPTY;
    if (part->call->op == ROUTER_GET && !router_get_trim(part)) return NULL;
    struct route *route = find_route(part);
    if (!route) router_part_await_map(part);
    arena_reset(&part->call->router->scratch);
    return route;
}

void router_part_dispatch(struct router_part *part, struct route *route) {
    struct router *router = part->call->router;
    if (!router_room_to_ask(part)) return;
    if (part->call->op == ROUTER_GET) router_get_fit(part, route);
    if (part->call->op == ROUTER_SCAN) router_scan_fit(part, route);
    if (part->call->op == ROUTER_SCAN && router_ahead_serves(part)) return;
    if (part->call->op == ROUTER_SPLIT && !router_split_fit(part, route)) return;
    if (part->call->op == ROUTER_MERGE && !router_merge_fit(part, route)) return;
    if (part->call->op == ROUTER_WATCH || part->call->op == ROUTER_EXPORT ||
        part->call->op == ROUTER_IMPORT)
        router_watch_fit(part, route);
    if (router_call_is_direct(part->call)) {
        router_close_dispatch(part, route);
        return;
    }
    if (router_part_stale(part)) {
        router_stale_dispatch(part, route);
        return;
    }
    if (router_nearby_dispatch(part, route)) return;
    part->range_id = route->descriptor.range_id;
    part->sent = route->descriptor.epoch;
    if (route_lacks_leader(router, route)) {
        route_wait(router, route, part);
        return;
    }
    bool overloaded = router_overload_refuses(part, route);
    if (overloaded && router_overload_persists(part))
        router_part_pause(part, part->call->retry_after_us);
    else if (overloaded || router_part_too_late(part))
        router_call_expire(part->call, part);
    else
        router_part_send(part, route, route->leader_node);
}
