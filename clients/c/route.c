#include "clients/c/route.h"

#include "base/memory.h"
#include "base/prng.h"
#include "layers/ledger/rows/catalog_requests.h"
#include "layers/ledger/rows/protection.h"
#include "leases/write.h"
#include "rpc/kv/leaders.h"
#include "rpc/router/router_runtime.h"

struct library_route {
    struct rpc_loop *loop;
    struct kv_client *routers;  /* this one, */
    struct router_runtime *own; /* or this one */
    struct kv_leaders *leaders; /* with `routers`, which is its home */
    struct rpc_timer turn_timer;
};

static void on_turn(struct rpc_timer *timer) {
    /* Both kinds send at the end of this turn. */
}

static void want_turn(struct library_route *route) {
    rpc_timer_start(route->loop, &route->turn_timer, rpc_loop_now_us(route->loop));
}

enum status library_route_new(struct rpc_loop *loop, const struct library_route_config *config,
                              struct buf *error, struct library_route **ret_route) {
    struct library_route route = {.loop = loop, .turn_timer.fire = on_turn};
    if (config->own_router) {
        const struct router_runtime_config own = {
            .placement = config->addresses,
            .router = {.seed = prng_seed_from_system(),
                       .protected_prefix = &ledger_protected_prefix}};
        enum status status = router_runtime_new(loop, &own, error, &route.own);
        if (status != STATUS_OK) return status;
    } else {
        const struct kv_client_config routers = {.address = config->addresses,
                                                 .fail_fast = config->fail_fast};
        route.leaders = kv_leaders_new(loop, config->addresses, config->insecure);
        route.routers = kv_leaders_add_home(route.leaders, &routers);
    }
    *ret_route = MEMORY_NEW(struct library_route);
    **ret_route = route;
    return STATUS_OK;
}

void library_route_free(struct library_route *route) {
    if (!route) return;
    kv_leaders_free(route->leaders);
    router_runtime_free(route->own);
    rpc_timer_stop(route->loop, &route->turn_timer); /* last: a callback may have submitted */
    memory_free(route);
}

static uint64_t now_us(void *ctx) {
    const struct library_route *route = ctx;
    return rpc_loop_now_us(route->loop);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct library_route *route = ctx;
    const struct lease_env env = {
        .router = library_route_router(route), .ctx = route, .now_us = now_us};
    if (route->own && request->hold_ends)
        lease_end_holds(&env, request, done, done_ctx);
    else if (route->own)
        router_open_rows_submit(&ledger_catalog_rows, env.router, request, now_us(route), done,
                                done_ctx);
    else
        kv_leaders_submit(route->leaders, route->routers, request, done, done_ctx);
    want_turn(route);
}

struct router_port library_route_port(struct library_route *route) {
    return (struct router_port){.ctx = route, .submit = submit, .now_us = now_us};
}

struct router *library_route_router(struct library_route *route) {
    return route->own ? router_runtime_router(route->own) : NULL;
}

bool library_route_ready(const struct library_route *route) {
    return route->own ? router_runtime_mapped(route->own) : kv_client_connected(route->routers);
}

enum router_code library_route_failure(const struct library_route *route, struct buf *why) {
    if (!route->own) return kv_client_failure(route->routers, why);
    struct buf cause = {0};
    enum router_code code = router_runtime_explain(route->own, ROUTER_UNAVAILABLE, &cause);
    if (cause.len == 0) code = ROUTER_OK;
    buf_append(why, slice_from_buf(&cause));
    buf_done(&cause);
    return code;
}

void library_route_flush(struct library_route *route) {
    if (route->leaders) kv_leaders_flush(route->leaders);
}

bool library_route_drain(struct library_route *route) {
    if (!route->own) return kv_client_outstanding(route->routers) == 0;
    struct router *router = router_runtime_router(route->own);
    bool drained = router_drain(router, now_us(route));
    router_flush(router, now_us(route));
    if (!drained) rpc_timer_start(route->loop, &route->turn_timer, router_next_us(router));
    return drained;
}
