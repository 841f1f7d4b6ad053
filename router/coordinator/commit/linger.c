/* The clean-up of a committed transaction lingers, so that it travels with the next request.
 *
 * Sent at once, each of its three steps takes a timestamp, a log entry and a sync of its own, and
 * the client's next prewrite waits behind them. Sent in one frame with that prewrite, they share
 * all three.
 *
 * This saves work and decides nothing. But locks stay longer, so steps that remove locks do not
 * linger while there are signs that somebody may wait for them: reads, and conflicts. Every request
 * empties the list, so it is no longer than the number of requests that were under way.
 *
 * A transaction that has handed its keys over has only records left. It waits for the next write.
 */
#include "router/coordinator/commit/commit.h"

static void resume_all(struct list_node *list) {
    struct list_node *link;
    while ((link = list_pop_front(list)))
        coordinator_resume(CONTAINER_OF(link, struct router_transaction, in_lingering));
}

void router_coordinator_drain(struct router_coordinator *coordinator) {
    router_timer_clear(coordinator->router, &coordinator->linger_alarm.timer);
    resume_all(&coordinator->lingering);
    resume_all(&coordinator->handed_over);
}

void coordinator_linger_alarm(struct router_alarm *alarm) {
    router_coordinator_drain(CONTAINER_OF(alarm, struct router_coordinator, linger_alarm));
}

void coordinator_linger_suspend(struct router_coordinator *coordinator) {
    coordinator->linger_suspended_until_us = coordinator->router->now_us + ROUTER_LINGER_SUSPEND_US;
    if (list_empty(&coordinator->handed_over))
        router_timer_clear(coordinator->router, &coordinator->linger_alarm.timer);
    resume_all(&coordinator->lingering);
}

/* Batches of other routers are likely to wait for the keys that it overwrites. */
static bool holds_hot_key(const struct router_transaction *transaction) {
    enum txn_patience patience = transaction->participants->patience;
    if (transaction->state == COORDINATOR_COMMITTED) return patience != TXN_NEVER_WAITS;
    return transaction->state == COORDINATOR_RECORDED && patience == TXN_WAITS;
}

static bool has_handed_over(const struct router_transaction *transaction) {
    if (!transaction->hands_over || transaction->client) return false;
    for (uint32_t i = 0; i < transaction->participant_count; i++) {
        const struct participant *participant = &transaction->participants[i];
        if (participant->first.len > 0 && !participant->released_early) return false;
    }
    return true;
}

/* All go when the first of them is due. */
static void linger_in(struct list_node *list, struct router_transaction *transaction, uint64_t us) {
    if (us == 0) {
        coordinator_resume(transaction);
        return;
    }
    struct router_coordinator *coordinator = transaction->coordinator;
    struct router_timer *timer = &coordinator->linger_alarm.timer;
    uint64_t not_before_us = coordinator->router->now_us + us;
    if (timer->node.slot == 0 || not_before_us < timer->node.key)
        router_timer_set(coordinator->router, timer, not_before_us);
    list_push_back(list, &transaction->in_lingering);
}

void coordinator_linger(struct router_transaction *transaction) {
    struct router_coordinator *coordinator = transaction->coordinator;
    struct router *router = coordinator->router;
    bool holds_locks = transaction->state != COORDINATOR_RELEASED;
    if (has_handed_over(transaction))
        linger_in(&coordinator->handed_over, transaction,
                  delay_bound_us(router->config.delays, DELAY_RECORD_CLEAN_UP));
    else if (transaction->role == COORDINATOR_RECOVERER || transaction->hands_over ||
             transaction->client || holds_hot_key(transaction) ||
             (holds_locks && router->now_us < coordinator->linger_suspended_until_us))
        coordinator_resume(transaction);
    else
        linger_in(&coordinator->lingering, transaction,
                  delay_bound_us(router->config.delays, DELAY_CLEAN_UP));
}
