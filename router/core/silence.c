#include "router/core/silence.h"

#include "base/numbers.h"
#include "router/core/routes.h"

#define LAG_FACTOR 2U
#define WRITE_US_AGE_MAX 10000000U
#define WRITE_TIMEOUTS_MAX 4U

/* NULL: it was never asked. */
static struct router_node *find_node(const struct router *router, uint64_t node_id) {
    struct idmap_node *node = idmap_get(&router->nodes, node_id);
    return node ? CONTAINER_OF(node, struct router_node, by_id) : NULL;
}

static uint64_t usual_write_us(const struct router *router, const struct router_node *node) {
    return router->now_us < node->wrote_us + WRITE_US_AGE_MAX ? node->write_us : 0;
}

/* A slow answer counts for less as time passes, and for nothing once it is as old as it was slow.
 */
static uint64_t recent_lag_us(const struct router *router, const struct router_node *node) {
    return node->lag_us - min_u64(router->now_us - node->lagged_us, node->lag_us);
}

uint64_t router_silence_grace_us(const struct router *router, uint64_t node_id) {
    const struct router_node *node = find_node(router, node_id);
    return node ? LAG_FACTOR * recent_lag_us(router, node) : 0;
}

uint64_t router_silence_write_us(const struct router *router, uint64_t node_id) {
    const struct router_node *node = find_node(router, node_id);
    if (!node) return 0;
    return min_u64(2 * usual_write_us(router, node),
                   WRITE_TIMEOUTS_MAX * router->config.attempt_timeout_us);
}

/* ---- the rule ---- */

/* A leader that turns writes away as UNAVAILABLE may still take those that roll them back. */
static uint64_t range_sign_us(const struct router *router, const struct route *route,
                              enum router_awaited awaited) {
    if (awaited != ROUTER_AWAITS_PROGRESS) return route->heard_us;
    return router->now_us < route->complaint_until_us ? 0 : route->wrote_us;
}

/* The ranges of a busy node take turns. A request waits for its turn however long that takes,
 * unless it keeps others waiting. */
static uint64_t node_sign_us(const struct router *router, uint64_t node_id,
                             struct router_wait wait) {
    const struct router_node *node = find_node(router, node_id);
    if (!node) return 0;
    const bool is_busy = node->lag_us > router->config.attempt_timeout_us / 2;
    if (is_busy && wait.awaited != ROUTER_AWAITS_PROGRESS) return node->lagged_us;
    return min_u64(node->lagged_us, wait.since_us + LAG_FACTOR * node->lag_us);
}

uint64_t router_silent_at_us(const struct router *router, const struct route *route,
                             struct router_wait wait) {
    if (!route) return wait.since_us + wait.timeout_us;
    uint64_t sign_us = max_u64(wait.since_us, range_sign_us(router, route, wait.awaited));
    sign_us = max_u64(sign_us, node_sign_us(router, route->leader_node, wait));
    if (wait.awaited == ROUTER_AWAITS_READ) return sign_us + wait.timeout_us;
    return sign_us + max_u64(wait.timeout_us, router_silence_write_us(router, route->leader_node));
}

static bool is_over(const struct router *router, const struct route *route,
                    struct router_wait wait) {
    return router->now_us >= router_silent_at_us(router, route, wait);
}

bool route_is_silent(const struct router *router, const struct route *route, uint64_t timeout_us) {
    const enum router_awaited awaited =
        route->writes_open > 0 ? ROUTER_AWAITS_WRITE : ROUTER_AWAITS_READ;
    return route->unheard_us > 0 &&
           is_over(router, route, (struct router_wait){awaited, route->unheard_us, timeout_us});
}

bool route_is_responsive(const struct router *router, const struct route *route,
                         uint64_t timeout_us) {
    if (!route || route->leader_node == 0 || route->searching ||
        route->stalled_us > route->heard_us || route_is_silent(router, route, timeout_us))
        return false;
    const struct router_wait writes = {ROUTER_AWAITS_PROGRESS, route->writes_since_us, timeout_us};
    return route->writes_open == 0 || !is_over(router, route, writes);
}

/* ---- signs ---- */

static void note_lag(const struct router *router, struct router_node *node, uint64_t took_us) {
    if (took_us < recent_lag_us(router, node)) return;
    node->lag_us = took_us;
    node->lagged_us = router->now_us;
}

/* It rises by halves and falls by eighths, so that a few writes are enough to show a slow disk. */
static void note_write(const struct router *router, struct router_node *node, uint64_t took_us) {
    const uint64_t usual_us = usual_write_us(router, node);
    node->write_us = took_us > usual_us ? usual_us + (took_us - usual_us) / 2
                                        : usual_us - (usual_us - took_us) / 8;
    node->wrote_us = router->now_us;
}

/* A large write shows the link instead, and has an allowance of its own. Other requests may wait at
 * the node on purpose, or pass many keys. */
static void time_answer(const struct router_part *part) {
    const struct router_call *call = part->call;
    const bool is_write = call->op == ROUTER_WRITE && router_part_transfer_us(part) == 0;
    if (!is_write && (call->op != ROUTER_GET || call->claim)) return;
    const struct router *router = call->router;
    struct router_node *node = find_node(router, part->node_id);
    if (!node) return;
    const uint64_t took_us = router->now_us - min_u64(call->last_sent_us, router->now_us);
    note_lag(router, node, took_us);
    if (is_write) note_write(router, node, took_us);
}

void router_silence_heard(const struct router_part *part, const struct range_reply *reply) {
    const enum range_reply_code code = reply->code;
    const struct router *router = part->call->router;
    struct route *route = router_part_last_route(part);
    if (router_part_bypasses_leader(part)) return;
    if (code == RANGE_REPLY_OK) time_answer(part);
    if (!route || route->leader_node != part->node_id) return;
    route->unheard_us = 0;
    const bool serves =
        code == RANGE_REPLY_OK || code == RANGE_REPLY_BUSY || code == RANGE_REPLY_AGAIN;
    if (serves) route->heard_us = router->now_us;
    /* A full queue names a pause. A range that is frozen or awaits recovery names none. */
    const bool works = code == RANGE_REPLY_OK || code == RANGE_REPLY_LOCKED ||
                       code == RANGE_REPLY_AGAIN ||
                       (code == RANGE_REPLY_BUSY && reply->retry_after_us > 0);
    if (part->call->op == ROUTER_WRITE && works) route->wrote_us = router->now_us;
}

void router_silence_heard_forwarded(struct router *router, struct route *route, uint64_t sent_us) {
    route->wrote_us = router->now_us;
    struct router_node *node = find_node(router, route->leader_node);
    if (node) note_lag(router, node, router->now_us - sent_us);
}

void router_silence_sent(struct router *router, struct route *route, uint64_t node_id) {
    if (node_id == route->leader_node && route->unheard_us == 0) route->unheard_us = router->now_us;
}

/* Clients with short deadlines, and writes that must not run twice, never let an attempt last until
 * its timeout. They would ask a hung leader for as long as they come. So a call whose deadline
 * passes starts the search for the leader if the range is silent. Nothing is sent again for it.
 *
 * An answer that comes after its deadline still counts, so the last such attempts are remembered.
 */
void router_silence_late(const struct router_part *part) {
    struct router *router = part->call->router;
    if (part->state != PART_SENT || router_part_bypasses_leader(part)) return;
    router->late[router->late_at++ % ROUTER_LATE_MAX] = (struct router_late){
        .attempt_id = part->attempt.id, .node_id = part->node_id, .range_id = part->range_id};
    struct route *route = router_part_last_route(part);
    if (!route || route->searching || route->leader_node != part->node_id) return;
    const uint64_t timeout_us = router->config.attempt_timeout_us;
    /* A watch is answered in time even if nothing happened. */
    const struct router_wait watch = {ROUTER_AWAITS_READ, part->call->last_sent_us, timeout_us};
    if (part->call->op == ROUTER_WATCH ? !is_over(router, route, watch)
                                       : !route_is_silent(router, route, timeout_us))
        return;
    route->silent_node = part->node_id;
    route_search(router, route, part->node_id);
}

void router_silence_heard_late(struct router *router, uint64_t node_id, uint64_t attempt_id) {
    for (uint32_t i = 0; i < ROUTER_LATE_MAX; i++) {
        struct router_late *late = &router->late[i];
        if (late->attempt_id != attempt_id || late->node_id != node_id) continue;
        struct route *route = route_cache_by_id(&router->cache, late->range_id);
        if (route && route->leader_node == node_id) route->unheard_us = 0;
        *late = (struct router_late){0};
        return;
    }
}
