/* A range that does not answer must not keep a transaction's keys locked in the ranges that do.
 *
 * The owner of an attempt, the router that began it, gives it up when a part has gone unanswered
 * for router->stall_us. It withdraws its open questions and rolls back at the anchor, although the
 * silent part may be locked, and the transaction thus committed in the eyes of a recovery. That is
 * safe (tests/models/transactions.pml, GIVES_UP):
 *
 *   - An owner with an open question has told nobody "committed". From here on it tells only what
 *     the anchor answers, and that is COMMITTED if a recovery was quicker.
 *   - A recovery acts on a commit only when the anchor has kept it. It never gives up itself: it
 *     cannot know what the owner has told.
 *
 * A silent anchor can roll back nothing, so its attempts wait and their locks stay.
 *
 * A silent range counts as stalled until its leader answers again. Meanwhile, new attempts that
 * need it prewrite at their anchor alone, which knows whether the request is done already, and are
 * rolled back at once. Their clients wait for the stalled range without holding a lock. */
#include <inttypes.h>

#include "range/router/coordinator/transaction.h"
#include "range/router/metrics.h"

static struct route *route_of(const struct hold_part *part) {
    return route_cache_find(&part->transaction->router->cache, part->key);
}

/* A write that merely takes long gets more time with each attempt, or it would never commit. */
static uint64_t patience_us(const struct router_transaction *transaction) {
    uint32_t stalls = transaction->call ? transaction->call->stalls : 0;
    return transaction->router->stall_us << stalls;
}

/* A range that answers others is only busy, and is waited for as long as the client waits. */
static uint64_t due_us(const struct hold_part *part) {
    const struct route *route = route_of(part);
    uint64_t since_us = part->unanswered_us;
    if (part->transaction->call && route && route->heard_us > since_us) since_us = route->heard_us;
    return since_us + patience_us(part->transaction);
}

static bool is_silent(const struct hold_part *part) {
    return part->question && due_us(part) <= part->transaction->router->now_us;
}

/* Other writes of the same keys must not wait in line behind this one. */
static void leave_queues(struct router_call *call) {
    router_key_wait_leave(&call->router->key_waits, &call->key_wait);
    if (call->key_wait.claims) router_key_wait_drop_claims(&call->key_wait);
}

static void give_up(struct router_transaction *transaction) {
    struct router_call *call = transaction->call;
    metric_add(&metric_router_transactions_stalled_total, 1);
    transaction->given_up = true;
    for (uint32_t i = 0; i < transaction->part_count; i++)
        transaction->parts[i].stalled = is_silent(&transaction->parts[i]);
    if (call && call->stalls < ROUTER_STALL_DOUBLINGS_MAX) call->stalls++;
    coordinator_withdraw(transaction);
}

void router_stall_timer(struct router_timer *timer) {
    struct router_transaction *transaction =
        CONTAINER_OF(timer, struct router_transaction, stall_timer);
    struct router *router = transaction->router;
    uint64_t next_us = router->now_us + router->stall_us;
    bool any_silent = false;
    if (transaction->phase != PREWRITE && transaction->phase != CHECK) return;
    for (uint32_t i = 0; i < transaction->part_count; i++) {
        const struct hold_part *part = &transaction->parts[i];
        if (is_silent(part)) {
            struct route *route = route_of(part);
            if (route) route->stalled_us = router->now_us;
            any_silent = true;
        } else if (part->question && due_us(part) < next_us) {
            next_us = due_us(part);
        }
    }
    if (any_silent && transaction->call) leave_queues(transaction->call);
    if (any_silent && !is_silent(transaction->parts))
        give_up(transaction);
    else
        router_timer_set(router, timer, next_us);
}

void coordinator_watch_for_stalls(struct router_transaction *transaction) {
    struct router *router = transaction->router;
    transaction->stall_timer.kind = TIMER_STALL;
    router_timer_set(router, &transaction->stall_timer, router->now_us + router->stall_us);
    for (uint32_t i = 0; i < transaction->part_count; i++) {
        struct hold_part *part = &transaction->parts[i];
        const struct route *route = route_of(part);
        if (!route || route->stalled_us <= route->heard_us) continue;
        transaction->given_up = true;
        part->stalled = i > 0; /* the anchor's range is waited for by its prewrite */
    }
    if (!transaction->given_up) return;
    leave_queues(transaction->call);
    for (uint32_t i = 1; i < transaction->part_count; i++) {
        transaction->parts[i].hold = HOLD_NEVER;
        transaction->parts[i].untouched = true;
    }
}

static void blame(const struct hold_part *part) {
    struct router_transaction *transaction = part->transaction;
    const struct route *route = route_of(part);
    transaction->failed = ROUTER_UNAVAILABLE;
    if (route)
        buf_printf(&transaction->why, "range %" PRIu64, route->descriptor.range_id);
    else
        buf_printf(&transaction->why, "a range");
    buf_printf(&transaction->why, " does not answer (see `flotilla admin status`)");
}

void coordinator_after_stall(struct router_transaction *transaction) {
    for (uint32_t i = 0; i < transaction->part_count; i++) {
        if (!transaction->parts[i].stalled) continue;
        if (transaction->failed == ROUTER_OK) blame(&transaction->parts[i]);
        return;
    }
    transaction->failed = ROUTER_OK; /* a question that was withdrawn is no reason to stop */
}
