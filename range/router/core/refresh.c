/* Asking placement for the part of the range map that is missing, and asking again with back-off as
 * long as somebody needs it. Whoever waits for another part is asked for next, at once. */
#include <inttypes.h>

#include "range/router/internal.h"

#define REFRESH_PAUSE_US_MIN 20000u

/* A range that nobody has led for long may have been merged away, and nobody has said so: an old
 * answer can bring it back when its place is empty. So placement is asked for its keys. */
static struct router_lack next_suspect(struct router *router) {
    LIST_FOR_EACH (link, &router->searching) {
        struct route *route = CONTAINER_OF(link, struct route, in_searching);
        if (route->rounds < ROUTER_SEARCH_ROUNDS_BEFORE_REFRESH) continue;
        list_remove(&route->in_searching);
        list_push_back(&router->searching, &route->in_searching);
        return (struct router_lack){.kind = ROUTER_LACKS_KEY,
                                    .key = slice_from_buf(&route->descriptor.start)};
    }
    return (struct router_lack){.kind = ROUTER_LACKS_CHANGES};
}

/* Each that waits is asked for in turn: one of them may stay without an answer. */
static struct router_lack next_lack(struct router *router) {
    struct list_node *first = list_pop_front(&router->unrouted);
    if (!first) return next_suspect(router);
    list_push_back(&router->unrouted, first);
    const struct router_part *part = CONTAINER_OF(first, const struct router_part, link);
    const struct router_call *call = part->call;
    if (router_call_by_range(call))
        return (struct router_lack){.kind = ROUTER_LACKS_RANGE, .range_id = call->range_id};
    if (call->op == ROUTER_SCAN && call->reverse)
        return (struct router_lack){.kind = ROUTER_LACKS_BEFORE, .key = call->end};
    if (call->op == ROUTER_MERGE)
        return (struct router_lack){.kind = ROUTER_LACKS_BEFORE, .key = call->anchor};
    return (struct router_lack){.kind = ROUTER_LACKS_KEY, .key = router_part_key(part)};
}

static void ask(struct router *router) {
    router->refresh_wanted = false;
    router->refreshes_total++;
    uint64_t pause_us = router_backoff_us(router, REFRESH_PAUSE_US_MIN,
                                          router->config.backoff_max_us, router->refresh_attempts);
    router->refresh_attempts++;
    router_timer_set(router, &router->refresh_timer, router->now_us + pause_us);
    struct router_lack lack = next_lack(router);
    router->io.refresh(router->io.ctx, &lack);
}

void router_want_refresh(struct router *router) {
    router->refresh_wanted = true;
    if (router->refresh_timer.node.slot == 0) ask(router);
}

/* The pause after the last question is over. */
void router_refresh_timer(struct router *router) {
    if (router->refresh_wanted || !list_empty(&router->unrouted)) {
        ask(router);
    } else {
        router->refresh_attempts = 0;
    }
}

void router_reroute(struct router *router) {
    LIST_FOR_EACH_SAFE (link, &router->unrouted) {
        router_part_ready(CONTAINER_OF(link, struct router_part, link));
    }
}

/* Every key has a range, if only placement has heard of it; but a range that is asked for by its id
 * and that placement does not know is not worth waiting for. */
void router_no_range(struct router *router, uint64_t range_id, uint64_t now_us) {
    struct buf text = {0};
    buf_printf(&text, "range %" PRIu64 " does not exist; flotilla admin status has those that do",
               range_id);
    router_enter(router, now_us);
    LIST_FOR_EACH_SAFE (link, &router->unrouted) {
        struct router_part *part = CONTAINER_OF(link, struct router_part, link);
        if (router_call_by_range(part->call) && part->call->range_id == range_id)
            router_part_refuse(part, ROUTER_INVALID, slice_from_buf(&text));
    }
    router_settle(router);
    buf_done(&text);
}

/* The map may be older than what refusals taught: each range is judged by its epoch, and a leader
 * is believed only where none is known. */
void router_set_ranges(struct router *router, const struct router_range *ranges, size_t count,
                       uint64_t now_us) {
    router_enter(router, now_us);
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
    router_settle(router);
}
