/* The cache is healed by whatever arrives, a refusal's descriptor or the whole map, in any order.
 * Of the same range the newer epoch wins. Of different ranges that overlap, the higher span version
 * wins, since a split or merge gives its results a higher one than all that went into it. */
#include <inttypes.h>

#include "router/core/routes.h"

void router_evict(struct router *router, struct route *route) {
    route_search_stop(router, route);
    route_cache_remove(&router->cache, route);
    (void)idmap_remove(&router->cache.by_id, route->descriptor.range_id); /* it is `route` */
    range_descriptor_done(&route->descriptor);
    buf_done(&route->complaint);
    memory_free(route);
}

static bool epoch_newer(const struct range_epoch *a, const struct range_epoch *b) {
    if (a->span_version != b->span_version) return a->span_version > b->span_version;
    return a->conf_version > b->conf_version;
}

/* The route at that place of the cache; NULL: it does not overlap, or there is none. */
static struct route *overlapping_at(const struct route_cache *cache, size_t at,
                                    const struct range_descriptor *descriptor) {
    struct route *route = at < cache->count ? cache->ordered[at] : NULL;
    return route && range_descriptors_overlap(&route->descriptor, descriptor) ? route : NULL;
}

static bool is_newer(const struct route_cache *cache, const struct range_descriptor *descriptor) {
    const struct route *same = route_cache_by_id(cache, descriptor->range_id), *other;
    if (same && !epoch_newer(&descriptor->epoch, &same->descriptor.epoch)) return false;
    size_t at = route_cache_seek(cache, slice_from_buf(&descriptor->start));
    while ((other = overlapping_at(cache, at++, descriptor)))
        if (other != same && other->descriptor.epoch.span_version >= descriptor->epoch.span_version)
            return false;
    return true;
}

static void evict_overlapping(struct router *router, const struct range_descriptor *descriptor) {
    size_t at = route_cache_seek(&router->cache, slice_from_buf(&descriptor->start));
    struct route *other;
    while ((other = overlapping_at(&router->cache, at, descriptor))) {
        if (other->descriptor.range_id == descriptor->range_id)
            at++;
        else
            router_evict(router, other);
    }
}

static struct route *route_new(struct router *router, uint64_t range_id) {
    struct route *route = MEMORY_NEW(struct route);
    route->timer.kind = TIMER_SEARCH;
    route->serial = ++router->routes_made;
    route->retry_credit = ROUTER_RETRY_CREDIT_MAX;
    list_init(&route->waiting);
    list_init(&route->spanning);
    list_init(&route->in_searching);
    idmap_put(&router->cache.by_id, &route->by_id, range_id);
    return route;
}

bool router_learn(struct router *router, const struct range_descriptor *descriptor) {
    if (!is_newer(&router->cache, descriptor)) return false;
    evict_overlapping(router, descriptor);
    struct route *route = route_cache_by_id(&router->cache, descriptor->range_id);
    if (route) {
        route_cache_remove(&router->cache, route); /* its start may change */
        route_search_stop(router, route);
    } else {
        route = route_new(router, descriptor->range_id);
    }
    range_descriptor_copy(&route->descriptor, descriptor);
    if (route->leader_node != 0 && !range_descriptor_on_node(descriptor, route->leader_node))
        route->leader_node = 0;
    route_cache_insert(&router->cache, route);
    router_parts_ready(&router->unrouted);
    return true;
}

void router_learn_halves(struct router *router, uint64_t node_id, const struct range_reply *reply) {
    if (reply->descriptor) (void)router_learn(router, reply->descriptor); /* if it is newer */
    if (!reply->sibling || !router_learn(router, reply->sibling)) return;
    struct route *right = route_cache_by_id(&router->cache, reply->sibling->range_id);
    if (right->leader_node == 0 && !right->searching) right->leader_node = node_id;
}

/* Every key has a range, if only placement has heard of it; but a range that is asked for by its id
 * and that placement does not know is not worth waiting for. */
void router_on_no_range(struct router *router, uint64_t range_id) {
    struct buf text = {0};
    buf_printf(&text,
               "range %" PRIu64 " does not exist; `flotilla admin ranges` lists those that do",
               range_id);
    LIST_FOR_EACH_SAFE (link, &router->unrouted) {
        struct router_part *part = CONTAINER_OF(link, struct router_part, link);
        if (router_call_by_range(part->call) && part->call->range_id == range_id)
            router_part_refuse(part, ROUTER_INVALID, slice_from_buf(&text));
    }
    buf_done(&text);
}

/* The map may be older than what refusals taught: each range is judged by its epoch, and a leader
 * is believed only where none is known. */
void router_on_ranges(struct router *router, const struct router_range *ranges, size_t count) {
    if (count > 0) router->map_seen = true;
    bool learned = false;
    for (size_t i = 0; i < count; i++) {
        /* Older ones change nothing. */
        if (router_learn(router, &ranges[i].descriptor)) learned = true;
        struct route *route = route_cache_by_id(&router->cache, ranges[i].descriptor.range_id);
        if (!route || route->leader_node != 0 || ranges[i].leader_node == 0) continue;
        if (route->searching) {
            route->preferred_node = ranges[i].leader_node;
        } else {
            route->leader_node = ranges[i].leader_node;
        }
    }
    if (learned) { /* who still waits lacks another part */
        router->refresh_attempts = 0;
        router_timer_clear(router, &router->refresh_timer);
    }
}
