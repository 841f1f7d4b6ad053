/* Where ranges are, and who leads them. Private to router/core/. */
#ifndef FLOTILLA_ROUTER_CORE_ROUTES_H
#define FLOTILLA_ROUTER_CORE_ROUTES_H

#include "router/core/calls.h"
#include "router/core/silence.h"

/* ---- cache.c ---- */
/* The range that holds the last keys before `end`; empty end: the last range. */
struct route *route_cache_find_before(const struct route_cache *cache, struct slice end);
/* The place in cache.ordered of the first range that ends after `key`. */
size_t route_cache_seek(const struct route_cache *cache, struct slice key);
void route_cache_insert(struct route_cache *cache, struct route *route);
void route_cache_remove(struct route_cache *cache, struct route *route);

/* The range of the part's last dispatch; NULL: that is not cached. */
static inline struct route *router_part_last_route(const struct router_part *part) {
    return route_cache_by_id(&part->call->router->cache, part->range_id);
}

/* ---- map.c ---- */
/* True when it was newer than what is cached of that range and of every range it overlaps
 * (those are evicted). */
bool router_learn(struct router *router, const struct range_descriptor *descriptor);
/* The present descriptor of the range that was asked, and of the half that it has split off, which
 * the same node leads, as far as it knows. */
void router_learn_halves(struct router *router, uint64_t node_id, const struct range_reply *reply);
void router_evict(struct router *router, struct route *route); /* its waiting parts become ready */

/* ---- refresh.c ---- */
struct router_lack router_part_lack(const struct router_part *part); /* of one that is unrouted */
void router_want_refresh(struct router *router);
void router_refresh_timer(struct router *router);

/* ---- leader.c, search.c ---- */
/* The leader is not known, or not where it was believed to be (`not_node`, 0: no idea). */
void route_search(struct router *router, struct route *route, uint64_t not_node);
void route_wait(struct router *router, struct route *route, struct router_part *part);
void route_wait_spanning(struct route *route, struct router_part *part); /* before it has begun */
void route_found(struct router *router, struct route *route, uint64_t leader_node);
void route_begin_round(struct route *route);
void route_leave_probe(struct route *route); /* the search stops waiting for its answer */
/* The probe was answered otherwise, or will not be. */
void route_probe_failed(struct router *router, struct route *route, uint64_t attempt_id);
void route_search_stop(struct router *router, struct route *route);
void route_search_timer(struct router *router, struct route *route);

/* ---- nodes.c ---- */
bool router_node_usable(struct router *router, uint64_t node_id);
/* To append a call to; it leaves with the next flush. */
struct buf *router_node_frame(struct router *router, struct router_node *node);
void router_nodes_done(struct router *router);

static inline bool route_lacks_leader(struct router *router, const struct route *route) {
    return route->searching || route->leader_node == 0 ||
           !router_node_usable(router, route->leader_node);
}

#endif
