#include "router/bulk.h"

#include "base/numbers.h"
#include "router/coordinator/coordinator.h"
#include "router/entry.h"

void router_fence_raise(struct router *router, struct router_fence *fence,
                        const struct txn_command *intervals, uint64_t deadline_us,
                        uint64_t now_us) {
    ASSERT(!fence->call && fence->settled && intervals->op_count == 0);
    const struct router_request request = {.op = ROUTER_WRITE,
                                           .command = intervals,
                                           .is_admitted = true, /* its work has read before */
                                           .deadline_us =
                                               min_u64(deadline_us, now_us + ROUTER_FENCE_LIFE_US)};
    bool outermost = router_enter(router, now_us);
    router_coordinator_submit_fence(router->coordinator, &request, fence);
    router_leave(router, outermost);
}

void router_fence_lower(struct router_fence *fence) {
    struct router *router = fence->call->router;
    bool outermost = router_enter(router, 0); /* The fence's heartbeats keep the time fresh. */
    router_coordinator_lower_fence(fence);
    router_leave(router, outermost);
}
