/* The core's life, the start of a call, timers that are due, and reports. */
#include "base/numbers.h"
#include "base/resources/reached.h"
#include "router/core/operations.h"

static void fill_defaults(struct router_config *config) {
    if (config->default_timeout_us == 0) config->default_timeout_us = ROUTER_TIMEOUT_US_DEFAULT;
    if (config->backoff_min_us == 0) config->backoff_min_us = ROUTER_BACKOFF_MIN_US_DEFAULT;
    if (config->backoff_max_us == 0) config->backoff_max_us = ROUTER_BACKOFF_MAX_US_DEFAULT;
    if (config->backoff_max_us < config->backoff_min_us)
        config->backoff_max_us = config->backoff_min_us;
    if (config->attempt_timeout_us == 0)
        config->attempt_timeout_us = ROUTER_ATTEMPT_TIMEOUT_US_DEFAULT;
    if (config->outstanding_max == 0) config->outstanding_max = ROUTER_OUTSTANDING_MAX_DEFAULT;
    if (config->outstanding_bytes_max == 0)
        config->outstanding_bytes_max = ROUTER_OUTSTANDING_BYTES_MAX_DEFAULT;
}

void router_core_init(struct router *router, const struct router_config *config,
                      const struct router_io *io) {
    router->config = *config;
    fill_defaults(&router->config);
    router->io = *io;
    prng_init(&router->prng, config->seed);
    router->next_attempt_id = 1;
    router->refresh_timer.kind = TIMER_REFRESH;
    list_init(&router->calls);
    list_init(&router->ready);
    list_init(&router->unrouted);
    list_init(&router->paused);
    list_init(&router->searching);
    list_init(&router->unflushed);
    list_init(&router->spare_calls);
    list_init(&router->spare_parts);
    arena_init(&router->reply_arena, 0);
    arena_init(&router->scratch, 0);
}

static void free_spares(struct router *router) {
    struct list_node *link;
    while ((link = list_pop_front(&router->spare_calls))) {
        struct router_call *call = CONTAINER_OF(link, struct router_call, in_router);
        arena_done(&call->arena);
        memory_free(call);
    }
    while ((link = list_pop_front(&router->spare_parts)))
        memory_free(CONTAINER_OF(link, struct router_part, link));
}

void router_core_done(struct router *router) {
    ASSERT_CMP(router->attempts.count, ==, 0);
    while (router->cache.count > 0)
        router_evict(router, router->cache.ordered[router->cache.count - 1]);
    memory_free(router->cache.ordered);
    idmap_done(&router->cache.by_id);
    router_range_queues_done(router);
    router_nodes_done(router);
    free_spares(router);
    idmap_done(&router->attempts);
    idmap_done(&router->overdue);
    heap_done(&router->timers);
    arena_done(&router->reply_arena);
    arena_done(&router->scratch);
    range_descriptor_done(&router->reply_descriptor);
    buf_done(&router->encoded);
}

static void expire(struct router_call *call) {
    if (call->op == ROUTER_WATCH && router_watch_outlasts_search(call)) return;
    LIST_FOR_EACH (link, &call->parts)
        router_silence_late(CONTAINER_OF(link, struct router_part, in_call));
    router_call_expire(call, NULL);
}

bool router_timer_fire_next(struct router *router) {
    struct heap_node *due = heap_min(&router->timers);
    if (!due || due->key > router->now_us) return false;
    struct router_timer *timer = CONTAINER_OF(heap_pop(&router->timers), struct router_timer, node);
    switch (timer->kind) {
    case TIMER_CALL:
        expire(CONTAINER_OF(timer, struct router_call, deadline));
        break;
    case TIMER_PART:
        router_part_timer(CONTAINER_OF(timer, struct router_part, timer));
        break;
    case TIMER_SEARCH:
        route_search_timer(router, CONTAINER_OF(timer, struct route, timer));
        break;
    case TIMER_ALARM: {
        struct router_alarm *alarm = CONTAINER_OF(timer, struct router_alarm, timer);
        alarm->fire(alarm);
        break;
    }
    case TIMER_REFRESH:
        router_refresh_timer(router);
        break;
    }
    return true;
}

/* Refusals cost time too, so the pause grows while they outnumber the calls that are served. */
static void refuse_as_full(struct router *router, router_done_fn *done, void *ctx) {
    limit_reached(LIMIT_ROUTER_REQUESTS);
    const struct router_reply reply = {
        .code = ROUTER_BUSY,
        .text = SLICE_LITERAL("too many requests are under way in the router; retry after a pause"),
        .retry_after_us = pace_refuse(&router->pace, router->now_us, &router->prng)};
    done(ctx, &reply);
}

static bool call_begin(struct router_call *call, const struct router_request *request) {
    switch (request->op) {
    case ROUTER_GET:
        return router_get_begin(call, request);
    case ROUTER_SCAN:
        return router_scan_begin(call, request);
    case ROUTER_WRITE:
        return router_write_begin(call, request);
    case ROUTER_CHANGE_REPLICAS:
        return router_change_begin(call, request);
    case ROUTER_SPLIT:
    case ROUTER_MERGE:
        return router_split_begin(call, request);
    case ROUTER_WATCH:
        return router_watch_begin(call, request);
    case ROUTER_EXPORT:
        return router_export_begin(call, request);
    case ROUTER_IMPORT:
        return router_import_begin(call, request);
    case ROUTER_RENEW:
        return router_renew_begin(call, request);
    case ROUTER_CLOSE:
        return router_close_begin(call, request);
    case ROUTER_TRANSFER:
    case ROUTER_DESCRIBE:
        call->range_id = request->range_id;
        call->to_node = request->to_node;
        return true;
    }
    router_call_fail(call, ROUTER_INVALID, SLICE_LITERAL("unknown kind of request"));
    return false;
}

struct router_call *router_call_start(struct router *router, const struct router_request *request,
                                      enum call_service service, uint64_t pause_us,
                                      router_done_fn *done, void *ctx) {
    const struct router_config *config = &router->config;
    if (router->closing) {
        done(ctx, &(struct router_reply){.code = ROUTER_UNAVAILABLE,
                                         .text = SLICE_LITERAL("the router is shutting down")});
        return NULL;
    }
    enum router_place place = router_place_for(router, request, service);
    if (place == PLACE_NONE) {
        refuse_as_full(router, done, ctx);
        return NULL;
    }
    struct router_call *call = router_call_new(router);
    struct router_part *part = router_part_new(call);
    call->op = request->op;
    call->is_admitted = request->is_admitted;
    router_place_take(call, place);
    call->service = service;
    call->narrowed = request->narrowed;
    if (request->user.len > 0) call->user = arena_copy(&call->arena, request->user);
    call->done = done;
    call->ctx = ctx;
    if (!call_begin(call, request) || !router_room_begin(call, request->account)) return NULL;
    router_standby_adapt(call);
    if (!router_op_is_of_watch(call->op)) router_call_charge(call);
    router_admit_begin(call, request);
    uint64_t deadline_us = request->deadline_us > 0
                               ? request->deadline_us
                               : router->now_us + pause_us + config->default_timeout_us;
    if (call->instant_failures >= ROUTER_INSTANT_FAILURES_MAX) { /* it must outlast this turn */
        router->spins_total++;
        pause_us = max_u64(pause_us, config->backoff_min_us);
        deadline_us = max_u64(deadline_us, router->now_us + 1);
    }
    router_timer_set(router, &call->deadline, deadline_us);
    if (deadline_us <= router->now_us) return call; /* it expires, and nothing is sent */
    if (pause_us > 0)
        router_part_pause(part, pause_us);
    else
        router_part_ready(part);
    return call;
}

uint64_t router_next_us(const struct router *router) {
    const struct heap_node *next = heap_min(&router->timers);
    return next ? next->key : UINT64_MAX;
}

void router_view(const struct router *router, struct router_view *ret_view) {
    *ret_view = (struct router_view){.ranges = router->cache.count,
                                     .outstanding = router->outstanding,
                                     .retries_total = router->retries_total,
                                     .redirects_total = router->redirects_total,
                                     .refreshes_total = router->refreshes_total};
}

const struct range_descriptor *router_range_of(const struct router *router, struct slice key,
                                               uint64_t *ret_leader_node) {
    const struct route *route = route_cache_find(&router->cache, key);
    if (!route) return NULL;
    *ret_leader_node = route->leader_node;
    return &route->descriptor;
}

bool router_range_is_failing(const struct router *router, struct slice key) {
    const struct route *route = route_cache_find(&router->cache, key);
    return route && (route_is_failing(router, route) || route->stalled_us > route->heard_us);
}

bool router_locate(const struct router *router, struct slice key, uint64_t *ret_range_id,
                   uint64_t *ret_leader_node) {
    const struct range_descriptor *range = router_range_of(router, key, ret_leader_node);
    if (range) *ret_range_id = range->range_id;
    return range != NULL;
}
