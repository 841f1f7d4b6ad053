/* The states of a part (state.h has the table), and the timers that end them. */
#include "router/core/routes.h"
#include "txn/reserved.h"

void router_timer_set(struct router *router, struct router_timer *timer, uint64_t at_us) {
    heap_remove(&router->timers, &timer->node);
    heap_push(&router->timers, &timer->node, at_us);
}

void router_timer_clear(struct router *router, struct router_timer *timer) {
    heap_remove(&router->timers, &timer->node);
}

uint64_t router_backoff_us(struct router *router, uint64_t min_us, uint64_t max_us,
                           uint32_t attempts) {
    uint64_t pause_us = attempts < 20 ? min_us << attempts : max_us;
    if (pause_us > max_us) pause_us = max_us;
    return prng_between(&router->prng, pause_us / 2 + 1, pause_us + 1);
}

void router_part_detach(struct router_part *part) {
    struct router *router = part->call->router;
    if (part->state == PART_FRAMED || part->state == PART_SENT)
        ASSERT(idmap_remove(&router->attempts, part->attempt.id) == &part->attempt);
    router_overload_leave(part);
    router_timer_clear(router, &part->timer);
    list_remove(&part->link);
    part->state = PART_READY;
}

void router_part_ready(struct router_part *part) {
    router_part_detach(part);
    list_push_back(&part->call->router->ready, &part->link);
}

void router_parts_ready(struct list_node *parts) {
    while (!list_empty(parts))
        router_part_ready(CONTAINER_OF(parts->next, struct router_part, link));
}

void router_part_hold(struct router_part *part) {
    router_part_detach(part);
    part->state = PART_HELD;
}

void router_part_pause(struct router_part *part, uint64_t pause_us) {
    struct router *router = part->call->router;
    router_part_detach(part);
    part->state = PART_PAUSED;
    list_push_back(&router->paused, &part->link);
    router_timer_set(router, &part->timer, router->now_us + pause_us);
}

void router_part_back_off(struct router_part *part) {
    struct router *router = part->call->router;
    router_part_pause(part, router_backoff_us(router, router->config.backoff_min_us,
                                              router->config.backoff_max_us, part->pauses++));
}

struct slice router_part_key(const struct router_part *part) {
    const struct router_call *call = part->call;
    if (call->op == ROUTER_GET) return call->keys[call->order[part->first]];
    if (call->missing.len > 0) return call->missing;
    bool of_span = call->op == ROUTER_SCAN || call->op == ROUTER_WATCH || call->op == ROUTER_EXPORT;
    return of_span ? call->start : call->anchor;
}

struct slice router_part_end(const struct router_part *part) {
    const struct router_call *call = part->call;
    return call->narrowed ? txn_users_end(call->end) : call->end;
}
