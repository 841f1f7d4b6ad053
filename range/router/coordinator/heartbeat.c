/* Heartbeats of a coordinator, which renew the time to live of its locks
 * (txn/participant/transaction.h). Most transactions end before their first one. One is under way
 * at a time, so a slow range gets fewer of them. */
#include "range/router/internal.h"

struct router_heartbeat {
    struct router_timer timer; /* when the next one is due */
    struct router *router;
    enum { HEARTBEAT_WAITING, HEARTBEAT_SENT, HEARTBEAT_STOPPED } state;
    struct txn_id id;
    struct slice anchor;
};

static void schedule(struct router_heartbeat *heartbeat) {
    struct router *router = heartbeat->router;
    heartbeat->state = HEARTBEAT_WAITING;
    router_timer_set(router, &heartbeat->timer, router->now_us + ROUTER_HEARTBEAT_US);
}

struct router_heartbeat *router_heartbeat_start(struct router *router, const struct txn_id *id,
                                                struct slice anchor) {
    struct router_heartbeat *heartbeat = MEMORY_NEW(struct router_heartbeat);
    *heartbeat = (struct router_heartbeat){
        .timer = {.kind = TIMER_HEARTBEAT}, .router = router, .id = *id, .anchor = anchor};
    schedule(heartbeat);
    return heartbeat;
}

void router_heartbeat_stop(struct router_heartbeat *heartbeat) {
    if (heartbeat->state == HEARTBEAT_SENT) {
        heartbeat->state = HEARTBEAT_STOPPED;
        return;
    }
    router_timer_clear(heartbeat->router, &heartbeat->timer);
    memory_free(heartbeat);
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct router_heartbeat *heartbeat = ctx;
    (void)reply; /* after a failure, too, all there is to do is to send the next one */
    if (heartbeat->state == HEARTBEAT_STOPPED)
        memory_free(heartbeat);
    else
        schedule(heartbeat);
}

void router_heartbeat_timer(struct router_timer *timer) {
    struct router_heartbeat *heartbeat = CONTAINER_OF(timer, struct router_heartbeat, timer);
    const struct txn_part part = {.phase = TXN_HEARTBEAT,
                                  .id = heartbeat->id,
                                  .anchor = heartbeat->anchor,
                                  .key = heartbeat->anchor};
    const struct txn_command command = {.part = &part};
    const struct router_request request = {.op = ROUTER_WRITE, .command = &command};
    heartbeat->state = HEARTBEAT_SENT;
    router_submit(heartbeat->router, &request, heartbeat->router->now_us, on_answer, heartbeat);
}
