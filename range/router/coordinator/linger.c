/* The clean-up of a committed transaction lingers, so that it travels with the next request.
 *
 * Sent at once, each of its three steps takes a timestamp, a log entry and a sync of its own, and
 * the client's next prewrite waits behind them. Sent in one frame with that prewrite, they share
 * all three.
 *
 * This saves work and decides nothing. But locks stay longer, so steps that remove locks do not
 * linger while there are signs that somebody may wait for them: reads, and conflicts. Every request
 * empties the list, so it is no longer than the number of requests that were under way. */
#include "range/router/coordinator/linger.h"

#include "range/router/coordinator/transaction.h"

void router_linger_flush(struct router *router) {
    struct list_node *link;
    router_timer_clear(router, &router->linger.timer);
    while ((link = list_pop_front(&router->linger.transactions))) {
        struct router_transaction *transaction =
            CONTAINER_OF(link, struct router_transaction, in_linger);
        transaction->next_step(transaction);
    }
}

bool router_drain(struct router *router, uint64_t now_us) {
    router_enter(router, now_us);
    router_linger_flush(router);
    router_settle(router);
    LIST_FOR_EACH (link, &router->calls) /* the question of a watch that has ended holds nothing */
        if (CONTAINER_OF(link, struct router_call, in_router)->op != ROUTER_WATCH) return false;
    return router->transactions.count == 0;
}

void router_linger_suspend(struct router *router) {
    router->linger.suspended_until_us = router->now_us + ROUTER_LINGER_SUSPEND_US;
    router_linger_flush(router);
}

void router_linger_on_request(struct router *router, const struct router_request *request) {
    if (request->op != ROUTER_WRITE)
        router_linger_suspend(router);
    else if (!request->command->part)
        router_linger_flush(router);
}

void coordinator_linger(struct router_transaction *transaction, coordinator_step_fn *step) {
    struct router *router = transaction->router;
    bool holds_locks = transaction->phase != RELEASE;
    if (transaction->recovers || transaction->call ||
        (holds_locks && router->now_us < router->linger.suspended_until_us)) {
        step(transaction);
        return;
    }
    if (list_empty(&router->linger.transactions))
        router_timer_set(router, &router->linger.timer, router->now_us + ROUTER_LINGER_US);
    transaction->next_step = step;
    list_push_back(&router->linger.transactions, &transaction->in_linger);
}
