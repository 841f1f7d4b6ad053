/* The router's entry points. They drive the routing core, and hand the coordinator what the core
 * cannot settle: a write that spans ranges, and a lock in the way. */
#include "router/coordinator/coordinator.h"
#include "router/core/core.h"
#include "router/denied_key.h"
#include "router/entry.h"
#include "router/expiring/expiring.h"
#include "router/once/once.h"
#include "router/once/scoped.h"
#include "router/proxy.h"

struct router *router_new(const struct router_config *config, const struct router_io *io) {
    struct router *router = MEMORY_NEW(struct router);
    router_core_init(router, config, io);
    router->coordinator = router_coordinator_new(router);
    router->expiring = router_expiring_new();
    return router;
}

void router_free(struct router *router) {
    if (!router) return;
    ASSERT(router_enter(router, 0)); /* not inside a callback */
    router->closing = true; /* what callbacks submit is refused, and nothing else happens */
    router_coordinator_drain(router->coordinator);
    while (!list_empty(&router->calls))
        router_call_abandon(CONTAINER_OF(router->calls.next, struct router_call, in_router),
                            SLICE_LITERAL("the router is shutting down"));
    router_expiring_free(router->expiring);
    router_coordinator_free(router->coordinator);
    router_core_done(router);
    memory_free(router);
}

static void dispatch(struct router *router, struct router_part *part) {
    struct router_call *call = part->call;
    if (call->op == ROUTER_WRITE && router_coordinator_returns(call)) return;
    struct route *route = router_part_route(part);
    if (!route || !router_admit_call(part, route)) return;
    if (call->op == ROUTER_WRITE && router_coordinator_parks(call)) return;
    if (call->op == ROUTER_WRITE && router_coordinator_begin_bulk(router->coordinator, call))
        return;
    bool fits = call->op != ROUTER_WRITE || router_write_fits(part, route);
    if (fits && call->op == ROUTER_WRITE && router_coordinator_hold(router->coordinator, call))
        return;
    if (fits)
        router_part_dispatch(part, route);
    else if (call->service == CALL_CLIENT)
        router_coordinator_begin(router->coordinator, call);
    else /* its range was split since its transaction was cut */
        router_call_answer(call, &(struct txn_outcome){.result = TXN_REFUSED_WRONG_RANGE});
}

static void settle(struct router *router) {
    do {
        while (!list_empty(&router->ready))
            dispatch(router, CONTAINER_OF(router->ready.next, struct router_part, link));
    } while (router_timer_fire_next(router));
}

bool router_enter(struct router *router, uint64_t now_us) {
    bool outermost = !router->entered;
    if (now_us > router->now_us) router->now_us = now_us;
    router->entered = true;
    return outermost;
}

void router_leave(struct router *router, bool outermost) {
    if (!outermost) return;
    settle(router);
    router->entered = false;
}

void router_submit(struct router *router, const struct router_request *request, uint64_t now_us,
                   router_done_fn *done, void *ctx) {
    bool outermost = router_enter(router, now_us);
    if (request->hold_ends)
        done(ctx, &(struct router_reply){.code = ROUTER_INVALID,
                                         .text = SLICE_LITERAL("this call cannot end holds")});
    else if (request->once && request->once->scope.len > 0)
        router_scoped_submit(router, request, done, ctx);
    else if (request->once && request->op == ROUTER_GET)
        router_once_look_up(router, request, done, ctx);
    else if (request->once)
        router_once_submit(router, request, done, ctx);
    else
        router_expiring_submit(router, request, done, ctx);
    router_leave(router, outermost);
}

void router_submit_narrowed(struct router *router, const struct router_request *request,
                            uint64_t now_us, router_done_fn *done, void *ctx) {
    struct router_request narrowed = *request;
    narrowed.narrowed = true;
    router_submit(router, &narrowed, now_us, done, ctx);
}

const struct range_protected_prefix *router_protected_prefix(const struct router *router) {
    return router->config.protected_prefix;
}

/* Batches begin last, so that they have all writes of this flush. */
static bool has_frames(struct router *router, bool outermost) {
    while (outermost && (router_coordinator_send_forwards(router->coordinator) ||
                         router_coordinator_begin_batch(router->coordinator)))
        settle(router);
    return !list_empty(&router->unflushed);
}

/* A node that does not take its frame makes its parts ready again, perhaps for other nodes; it is
 * then down, or they pause, so this ends. */
void router_flush(struct router *router, uint64_t now_us) {
    bool outermost = router_enter(router, now_us);
    if (outermost) settle(router);
    while (has_frames(router, outermost)) {
        router_node_send(router,
                         CONTAINER_OF(router->unflushed.next, struct router_node, in_unflushed));
        if (outermost) settle(router);
    }
    router_coordinator_answer_sources(router->coordinator);
    router_stages_flush(router);
    router_leave(router, outermost);
}

void router_tick(struct router *router, uint64_t now_us) {
    router_leave(router, router_enter(router, now_us));
}

bool router_drain(struct router *router, uint64_t now_us) {
    bool outermost = router_enter(router, now_us);
    router_coordinator_stop_handing_over(router->coordinator);
    router_coordinator_drain(router->coordinator);
    router_leave(router, outermost);
    LIST_FOR_EACH (link, &router->calls) { /* what watches and searches ask holds nothing */
        const struct router_call *call = CONTAINER_OF(link, struct router_call, in_router);
        const bool is_of_search = call->op == ROUTER_DESCRIBE && call->service != CALL_CLIENT;
        if (call->op != ROUTER_WATCH && call->op != ROUTER_CLOSE && !is_of_search &&
            !router_coordinator_keeps_lock(call))
            return false;
    }
    return router_coordinator_idle(router->coordinator);
}

static enum status hear_ranges(struct router *router, uint64_t node_id, struct slice frame) {
    router_node(router, node_id)->silent = false;
    struct decoder calls;
    struct slice call;
    enum status status = range_frame_open(frame, &calls);
    while (status == STATUS_OK && range_frame_next(&calls, &call)) {
        struct range_reply reply;
        struct router_part *locked = NULL;
        arena_reset(&router->reply_arena);
        status = range_reply_decode(call, &router->reply_arena, &router->reply_descriptor, &reply);
        if (status == STATUS_OK) status = router_on_reply(router, node_id, &reply, &locked);
        if (locked) router_coordinator_on_locked(router->coordinator, locked, reply.text);
    }
    return status == STATUS_OK && !calls.failed ? STATUS_OK : STATUS_CORRUPTION;
}

enum status router_replies(struct router *router, uint64_t node_id, struct slice frame,
                           uint64_t now_us) {
    bool outermost = router_enter(router, now_us);
    enum status status =
        range_is_forward_frame(frame)
            ? router_coordinator_receive_from_proxy(router->coordinator, node_id, frame)
            : hear_ranges(router, node_id, frame);
    router_leave(router, outermost);
    return status;
}

enum status router_proxy_receive(struct router *router, struct router_peer *peer,
                                 struct slice frame, uint64_t now_us) {
    bool outermost = router_enter(router, now_us);
    enum status status = router_coordinator_proxy_receive(router->coordinator, peer, frame);
    router_leave(router, outermost);
    return status;
}

void router_node_down(struct router *router, uint64_t node_id, uint64_t now_us) {
    bool outermost = router_enter(router, now_us);
    router_on_node_down(router, node_id);
    router_coordinator_lose_proxy(router->coordinator, node_id);
    router_leave(router, outermost);
}

void router_node_up(struct router *router, uint64_t node_id, uint64_t now_us) {
    bool outermost = router_enter(router, now_us);
    router_on_node_up(router, node_id);
    router_leave(router, outermost);
}

void router_set_ranges(struct router *router, const struct router_range *ranges, size_t count,
                       uint64_t now_us) {
    bool outermost = router_enter(router, now_us);
    router_on_ranges(router, ranges, count);
    router_leave(router, outermost);
}

void router_set_cluster_version(struct router *router, uint32_t version) {
    if (version > router->cluster_version) router->cluster_version = version;
}

void router_no_range(struct router *router, uint64_t range_id, uint64_t now_us) {
    bool outermost = router_enter(router, now_us);
    router_on_no_range(router, range_id);
    router_leave(router, outermost);
}

void router_deny_key(struct router *router, struct slice key, struct slice text, uint64_t now_us) {
    bool outermost = router_enter(router, now_us);
    router_on_denied_key(router, key, text);
    router_leave(router, outermost);
}

void router_resolve_locks(struct router *router, struct slice locks, uint64_t now_us) {
    bool outermost = router_enter(router, now_us);
    router_coordinator_resolve(router->coordinator, locks);
    router_leave(router, outermost);
}
