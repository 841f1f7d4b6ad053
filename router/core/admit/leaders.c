/* A write across ranges does not begin while one of its ranges has no known leader. It waits for
 * the search (search.c), without locks or permits. */
#include "base/numbers.h"
#include "router/core/admit/admit.h"
#include "router/core/routes.h"

static bool has_permit(const struct router_call *call) {
    for (uint32_t i = 0; i < call->admittance.permit_count; i++)
        if (call->admittance.permits[i].permit.queue) return true;
    return false;
}

/* NULL: all have leaders, or the write has to wait for the range map first. */
static struct route *find_leaderless(struct router *router, const struct txn_command *command) {
    struct route *found = NULL;
    for (uint32_t i = 0; i < command->op_count + command->guard_count; i++) {
        const struct slice key = i < command->op_count ? command->ops[i].key
                                                       : command->guards[i - command->op_count].key;
        struct route *route = route_cache_find(&router->cache, key);
        if (!route) return NULL;
        if (!found && route_lacks_leader(router, route)) found = route;
    }
    return found;
}

/* The anchor's range alone can answer a repeat. So the others are waited for only until they would
 * count as stalled. */
static uint64_t patience_end_us(const struct router_call *call) {
    const uint64_t stall_us =
        ROUTER_STALL_ATTEMPT_TIMEOUTS * call->router->config.attempt_timeout_us;
    return call->begun_us +
           min_u64(stall_us, pace_patience_us(call->begun_us, call->deadline.node.key));
}

bool router_admit_awaits_leader(struct router_call *call, const struct txn_command *command) {
    struct router *router = call->router;
    struct router_part *part = router_call_part(call);
    if (part->obstacle == OBSTACLE_NO_LEADER) part->obstacle = OBSTACLE_NONE;
    if (router->may_not_describe || has_permit(call)) return false;
    struct route *leaderless = find_leaderless(router, command);
    if (!leaderless) return false;
    struct route *anchor = route_cache_find(&router->cache, call->anchor);
    if (anchor && route_lacks_leader(router, anchor)) {
        route_wait_spanning(anchor, part);
        return true;
    }
    if (router->now_us >= patience_end_us(call)) return false;
    route_wait_spanning(leaderless, part);
    router_timer_set(router, &part->timer, patience_end_us(call));
    return true;
}
