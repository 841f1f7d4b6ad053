/* Heartbeats of a coordinator, which renew the time to live of its locks
 * (txn/participant/transaction.h). Most transactions end before their first one. One is under way
 * at a time, so a slow range gets fewer of them. */
#include "range/router/coordinator/transaction.h"

/* It outlives its transaction while one is under way. */
struct router_heartbeat {
    struct router_alarm alarm; /* when the next one is due; not set: one is under way */
    struct router_transaction *transaction; /* NULL: it was stopped */
};

static void schedule(struct router_heartbeat *heartbeat) {
    struct router *router = heartbeat->transaction->coordinator->router;
    router_timer_set(router, &heartbeat->alarm.timer, router->now_us + ROUTER_HEARTBEAT_US);
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct router_heartbeat *heartbeat = ctx;
    (void)reply; /* after a failure, too, all there is to do is to send the next one */
    if (heartbeat->transaction)
        schedule(heartbeat);
    else
        memory_free(heartbeat);
}

static void beat(struct router_alarm *alarm) {
    struct router_heartbeat *heartbeat = CONTAINER_OF(alarm, struct router_heartbeat, alarm);
    const struct router_transaction *transaction = heartbeat->transaction;
    const struct txn_part header = {.phase = TXN_HEARTBEAT,
                                    .id = transaction->id,
                                    .anchor = transaction->anchor,
                                    .key = transaction->anchor};
    const struct txn_command command = {.part = &header};
    const struct router_request request = {.op = ROUTER_WRITE, .command = &command};
    router_call_start(transaction->coordinator->router, &request, CALL_URGENT_STEP, 0, on_answer,
                      heartbeat);
}

void coordinator_heartbeat_start(struct router_transaction *transaction) {
    transaction->heartbeat = MEMORY_NEW(struct router_heartbeat);
    *transaction->heartbeat = (struct router_heartbeat){{.fire = beat}, transaction};
    schedule(transaction->heartbeat);
}

void coordinator_heartbeat_stop(struct router_transaction *transaction) {
    struct router_heartbeat *heartbeat = transaction->heartbeat;
    if (!heartbeat) return;
    transaction->heartbeat = NULL;
    heartbeat->transaction = NULL;
    if (heartbeat->alarm.timer.node.slot == 0) return; /* its answer frees it */
    router_timer_clear(transaction->coordinator->router, &heartbeat->alarm.timer);
    memory_free(heartbeat);
}
