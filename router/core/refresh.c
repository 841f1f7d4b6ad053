/* Asking placement for the part of the range map that is missing, and asking again with back-off as
 * long as somebody needs it. Whoever waits for another part is asked for next, at once. */
#include "router/core/routes.h"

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

struct router_lack router_part_lack(const struct router_part *part) {
    const struct router_call *call = part->call;
    if (router_call_by_range(call))
        return (struct router_lack){.kind = ROUTER_LACKS_RANGE, .range_id = call->range_id};
    if (call->op == ROUTER_SCAN && call->reverse)
        return (struct router_lack){.kind = ROUTER_LACKS_BEFORE, .key = router_part_end(part)};
    if (call->op == ROUTER_MERGE)
        return (struct router_lack){.kind = ROUTER_LACKS_BEFORE, .key = call->anchor};
    return (struct router_lack){.kind = ROUTER_LACKS_KEY, .key = router_part_key(part)};
}

/* Each that waits is asked for in turn: one of them may stay without an answer. */
static struct router_lack next_lack(struct router *router) {
    struct list_node *first = list_pop_front(&router->unrouted);
    if (!first) return next_suspect(router);
    list_push_back(&router->unrouted, first);
    return router_part_lack(CONTAINER_OF(first, const struct router_part, link));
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

void router_ask_for_range(struct router *router, struct slice key) {
    router->io.refresh(router->io.ctx, &(struct router_lack){.kind = ROUTER_LACKS_KEY, .key = key});
}

void router_part_await_map(struct router_part *part) {
    part->state = PART_UNROUTED;
    list_push_back(&part->call->router->unrouted, &part->link);
    router_want_refresh(part->call->router);
}

/* The pause after the last question is over. */
void router_refresh_timer(struct router *router) {
    if (router->refresh_wanted || !list_empty(&router->unrouted)) {
        ask(router);
    } else {
        router->refresh_attempts = 0;
    }
}

uint32_t router_cluster_version(const struct router *router) {
    return router->cluster_version;
}
