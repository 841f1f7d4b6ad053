/* A range that does not answer must not keep a transaction's keys locked in the ranges that do.
 *
 * The owner of an attempt, the router that began it, gives it up when a participant has been silent
 * for coordinator->stall_us. It withdraws its open questions and rolls back at the anchor, although
 * the silent one may be locked, and the transaction thus committed in the eyes of a recovery. That
 * is safe (tests/models/transactions.pml, GIVES_UP):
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
#include "router/coordinator/commit/commit.h"
#include "router/metrics.h"

/* A slow range is waited for as long as the clients wait. A write that merely takes long gets more
 * time with each attempt, or it would never commit. */
static uint64_t due_us(const struct participant *participant) {
    const struct router_coordinator *coordinator = participant->transaction->coordinator;
    const struct coordinator_client *client = participant->transaction->client;
    const struct router_wait wait = {.awaited = ROUTER_AWAITS_PROGRESS,
                                     .since_us = participant->unanswered_us,
                                     .timeout_us = coordinator->stall_us
                                                   << (client ? client->stalls : 0)};
    const bool has_clients = client || participant->transaction->batch;
    return router_silent_at_us(coordinator->router,
                               has_clients ? coordinator_route(participant) : NULL, wait);
}

static bool is_silent(const struct participant *participant) {
    return participant->question && due_us(participant) <= participant->question->router->now_us;
}

static void give_up(struct router_transaction *transaction) {
    struct coordinator_client *client = transaction->client;
    metric_add(&metric_router_transactions_stalled_total, 1);
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        transaction->participants[i].stalled = is_silent(&transaction->participants[i]);
    if (client && client->stalls < ROUTER_STALL_DOUBLINGS_MAX) client->stalls++;
    coordinator_give_up(transaction);
}

static void look_for_stalls(struct router_alarm *alarm) {
    struct router_transaction *transaction =
        CONTAINER_OF(alarm, struct router_transaction, stall_alarm);
    struct router *router = transaction->coordinator->router;
    uint64_t next_us = router->now_us + transaction->coordinator->stall_us;
    bool any_silent = false;
    if (!coordinator_state_undecided(transaction->state)) return;
    for (uint32_t i = 0; i < transaction->participant_count; i++) {
        const struct participant *participant = &transaction->participants[i];
        if (is_silent(participant)) {
            struct route *route = coordinator_route(participant);
            if (route) route->stalled_us = router->now_us;
            any_silent = true;
        } else if (participant->question && due_us(participant) < next_us) {
            next_us = due_us(participant);
        }
    }
    /* Other writes of the same keys must not wait in line behind this one. */
    if (any_silent && transaction->client) coordinator_client_stop_waiting(transaction->client);
    if (any_silent && !is_silent(transaction->participants))
        give_up(transaction);
    else
        router_timer_set(router, &alarm->timer, next_us);
}

bool coordinator_watch_for_stalls(struct router_transaction *transaction) {
    struct router *router = transaction->coordinator->router;
    bool any_stalled = false;
    transaction->stall_alarm.fire = look_for_stalls;
    router_timer_set(router, &transaction->stall_alarm.timer,
                     router->now_us + transaction->coordinator->stall_us);
    for (uint32_t i = 0; i < transaction->participant_count; i++) {
        struct participant *participant = &transaction->participants[i];
        const struct route *route = coordinator_route(participant);
        if (!route || route->stalled_us <= route->heard_us) continue;
        any_stalled = true;
        participant->stalled = i > 0; /* the anchor's range is waited for by its prewrite */
    }
    if (!any_stalled) return false;
    coordinator_client_stop_waiting(transaction->client);
    for (uint32_t i = 1; i < transaction->participant_count; i++) {
        struct participant *participant = &transaction->participants[i];
        const struct route *route = coordinator_route(participant);
        participant->hold = HOLD_NEVER;
        participant->untouched = true;
        if (route && !participant->stalled)
            router_admit_return(transaction->client->call, route->descriptor.range_id);
    }
    return true;
}
