/* More writes than a range can do: the router must not make it worse.
 *
 *   - What the range has of this router's writes and has not answered is the queue that the next
 * one waits in, wherever it is: in this router's stream, in the node's mailbox, in the log. When
 *     that takes half of the time that a write has left, it is refused here (base/pace.h), and
 *     costs the node nothing. A node that blames its disk is left to refuse by itself.
 *   - BUSY is waited out as long as the range answers others: what it has done pays for a
 *     tenth of an attempt more. So attempts exceed requests by a tenth at most, whatever happens.
 */
#include "base/numbers.h"
#include "range/lanes/lanes.h"
#include "router/core/routes.h"

/* A rate is learnt only from writes that are served. After a stall it may be so low that one write
 * shuts out all others. If that one's client is too impatient, the rate would never rise again. */
#define RATE_PER_S_MIN (UINT64_C(10) * ROUTER_WORK_PER_WRITE)

/* NULL: the part was sent to another one, which is forgotten. */
static struct route *route_of(const struct router_part *part) {
    struct route *route = router_part_last_route(part);
    return route && route->serial == part->route_serial ? route : NULL;
}

/* Of a part that was sent. */
static struct router_node *node_of(const struct router_part *part) {
    struct idmap_node *node = idmap_get(&part->call->router->nodes, part->node_id);
    ASSERT(node != NULL);
    return CONTAINER_OF(node, struct router_node, by_id);
}

/* The steps of transactions pass a range's queue, and their coordinator bounds their number. */
static bool is_paced(const struct router_call *call) {
    return call->op == ROUTER_WRITE && call->service == CALL_CLIENT;
}

void router_overload_send(struct router_part *part, struct route *route) {
    struct router_call *call = part->call;
    if (call->op != ROUTER_WRITE) return;
    part->route_serial = route->serial;
    if (route->writes_open++ == 0) route->writes_since_us = call->router->now_us;
    part->is_open_write = true;
    if (!is_paced(call)) return;
    part->work = call->command.len + ROUTER_WORK_PER_WRITE;
    pace_enter(&route->pace, part->work, call->router->now_us);
}

void router_overload_leave(struct router_part *part) {
    if (!part->is_open_write) return;
    struct route *route = route_of(part);
    if (route) {
        ASSERT_CMP(route->writes_open, >, 0);
        route->writes_open--;
        pace_withdraw(&route->pace, part->work);
    }
    part->is_open_write = false;
    part->work = 0;
}

uint64_t router_part_transfer_us(const struct router_part *part) {
    return range_lanes_allowance_us(part->call->command.len);
}

void router_overload_served(struct router_part *part) {
    struct route *route = router_part_last_route(part);
    if (route && route->retry_credit < ROUTER_RETRY_CREDIT_MAX) route->retry_credit++;
    route = route_of(part);
    if (part->work == 0 || !route) return;
    pace_serve(&route->pace, part->work, part->call->router->now_us);
    pace_allow_for_bursts(&route->pace, node_of(part)->write_us);
    if (route->pace.rate_per_s > 0)
        route->pace.rate_per_s = max_u64(route->pace.rate_per_s, RATE_PER_S_MIN);
    part->work = 0;
}

/* The router cannot tell which of its open writes only wait for a lock. So what it has measured
 * meanwhile is void, and the node, which can tell, is left to refuse by itself. */
void router_overload_locked(const struct router_part *part) {
    struct route *route = route_of(part);
    if (part->work > 0 && route) pace_forget_rate(&route->pace, part->call->router->now_us);
}

/* What may have been done already goes on until it is known: its client is told nothing sooner. So
 * does an urgent step, and a write that has waited for a lock, since many may wake together. */
bool router_overload_persists(const struct router_part *part) {
    return part->uncertain || part->call->service == CALL_URGENT_STEP ||
           (part->call->op == ROUTER_WRITE && part->locks_met > 0);
}

/* Such a node does many writes in the time of one, so its rate only shows how many it was sent. */
static bool waits_for_disk(const struct router *router, const struct route *route) {
    const struct idmap_node *node = idmap_get(&router->nodes, route->leader_node);
    if (!node) return false;
    const struct router_queue *queue = &CONTAINER_OF(node, struct router_node, by_id)->queue;
    return admission_has_slow_disk(&queue->admission, router->now_us);
}

/* A step waits only for a range that stands still. If nothing is open there, it is sent whatever
 * went unanswered before: nothing else might ever ask that range again. */
static uint64_t expected_wait_us(const struct router_call *call, const struct route *route) {
    uint64_t now_us = call->router->now_us;
    if (is_paced(call))
        return waits_for_disk(call->router, route) ? 0 : pace_wait_us(&route->pace, now_us);
    if (route->unheard_us == 0 || route->writes_open == 0) return 0;
    uint64_t stands_us = now_us - max_u64(route->unheard_us, route->writes_since_us);
    return stands_us >= PACE_STALL_US ? stands_us / 2 : 0;
}

bool router_overload_refuses(struct router_part *part, struct route *route) {
    struct router_call *call = part->call;
    struct router *router = call->router;
    if (call->op != ROUTER_WRITE) return false;
    if (expected_wait_us(call, route) <= pace_patience_us(router->now_us, call->deadline.node.key))
        return false;
    part->obstacle = OBSTACLE_BUSY;
    call->retry_after_us = pace_refuse(&route->pace, router->now_us, &router->prng);
    return true;
}

/* Whether a part that was told BUSY is worth another attempt after the pause. */
bool router_overload_may_retry(struct router_part *part, struct route *route, uint64_t pause_us) {
    if (router_overload_persists(part)) return true;
    if (part->busy > ROUTER_BUSY_MAX ||
        part->call->router->now_us + pause_us + ROUTER_ANSWER_MARGIN_US_MAX >=
            part->call->deadline.node.key)
        return false;
    if (!route) return true;
    if (route->retry_credit < ROUTER_RETRY_COST) return false;
    route->retry_credit -= ROUTER_RETRY_COST;
    return true;
}
