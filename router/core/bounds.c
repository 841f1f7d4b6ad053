/* Which calls the router takes, and what they count against.
 *
 * New work is refused while the outstanding calls, or their bytes, are at their bound. The work
 * that fills the router must still be able to finish, and others may be waiting for its locks:
 *
 * - Steps of the router's own are always taken. The writes and recoveries bound their number.
 * - Further requests of admitted work take a place in the *reserve*, which has the same bounds.
 *   Clients can cause any number of these, but most work has one under way at a time.
 *
 * Both count as outstanding too, and so keep new work out. Watches have bounds of their own. */
#include "router/core/calls.h"

static bool is_own_step(const struct router_request *request, enum call_service service) {
    return service != CALL_CLIENT ||
           (request->op == ROUTER_GET && request->claim && request->claim->for_write);
}

static bool continues_work(const struct router_request *request) {
    const struct range_claim *claim = request->op == ROUTER_GET ? request->claim : NULL;
    bool has_locks = request->claim_age > 0 ||
                     (claim && (claim->holds_others || claim->action != RANGE_CLAIM_ACQUIRE));
    return request->is_admitted || has_locks;
}

static bool is_within(const struct router_config *config, size_t calls, size_t bytes) {
    return calls < config->outstanding_max && bytes < config->outstanding_bytes_max;
}

enum router_place router_place_for(const struct router *router,
                                   const struct router_request *request,
                                   enum call_service service) {
    const struct router_config *config = &router->config;
    if (router_op_is_of_watch(request->op) || is_own_step(request, service) ||
        is_within(config, router->outstanding - router->watch_calls, router->outstanding_bytes))
        return PLACE_ORDINARY;
    if (continues_work(request) && is_within(config, router->reserve.calls, router->reserve.bytes))
        return PLACE_RESERVE;
    return PLACE_NONE;
}

static bool is_paced(const struct router_call *call) {
    return call->service == CALL_CLIENT && !router_op_is_of_watch(call->op);
}

void router_place_take(struct router_call *call, enum router_place place) {
    struct router *router = call->router;
    if (is_paced(call)) pace_enter(&router->pace, 1, router->now_us);
    call->in_reserve = place == PLACE_RESERVE;
    router->outstanding++;
    router->watch_calls += router_op_is_of_watch(call->op);
    router->reserve.calls += call->in_reserve;
}

void router_call_charge(struct router_call *call) {
    size_t more_bytes = call->arena.used_bytes - call->charged_bytes;
    call->charged_bytes += more_bytes;
    call->router->outstanding_bytes += more_bytes;
    if (call->in_reserve) call->router->reserve.bytes += more_bytes;
}

void router_place_leave(const struct router_call *call) {
    struct router *router = call->router;
    if (is_paced(call)) pace_serve(&router->pace, 1, router->now_us);
    router->outstanding--;
    router->outstanding_bytes -= call->charged_bytes;
    router->watch_calls -= router_op_is_of_watch(call->op);
    if (!call->in_reserve) return;
    ASSERT(router->reserve.calls > 0 && router->reserve.bytes >= call->charged_bytes);
    router->reserve.calls--;
    router->reserve.bytes -= call->charged_bytes;
}
