/* The invariants of write_state.h, for the simulator and for tests. */
#include "router/bulk.h"
#include "router/coordinator/batch/batch.h"

static bool is_set(const struct router_timer *timer) {
    return timer->node.slot != 0;
}

/* A fence that stands is moved on by its owner, who ends the call. */
static bool will_advance(const struct coordinator_client *client) {
    const struct router_transaction *transaction = client->transaction;
    if (transaction->open > 0 || (client->fence && client->fence->standing == transaction))
        return true;
    const struct list_node *link = &transaction->in_lingering;
    return link->next && !list_empty(link) && is_set(&client->coordinator->linger_alarm.timer);
}

static bool will_flush(const struct router_batch_queue_place *place) {
    return place->waits &&
           (!list_empty(&place->queue->in_due) || is_set(&place->queue->alarm.timer));
}

/* A write that is too late for another attempt is parked until its deadline on purpose. One that
 * has been woken may back off again, for the late answer to an attempt that it had given up. */
static bool will_be_unparked(const struct coordinator_client *client) {
    const struct router_part *part = router_call_part(client->call);
    if (part->state != PART_PAUSED || coordinator_wait_is_blocked(&client->wait)) return true;
    return router_part_is_late_after_lock(part, 0) ||
           (part->uncertain && part->timer.node.key < client->call->deadline.node.key);
}

/* Invariant 1. */
static bool will_move_on(const struct coordinator_client *client) {
    const struct router_part *part = router_call_part(client->call);
    switch (client->state) {
    case WRITE_ROUTING:
        return part->state != PART_ADMITTING || client->call->admittance.ticket.line;
    case WRITE_PARKED:
        return will_be_unparked(client);
    case WRITE_FORWARDING:
        return !list_empty(&client->forward.link);
    case WRITE_FORWARDED:
        return is_set(&client->forward.alarm.timer);
    case WRITE_QUEUED:
        return will_flush(&client->member.place);
    case WRITE_BATCHED:
    case WRITE_LEFT_OUT:
    case WRITE_COMMITTING:
        return will_advance(client);
    case WRITE_IN_DOUBT:
        return true; /* its deadline */
    case WRITE_ENDED:
        break;
    }
    return false;
}

/* Invariant 3. */
static bool has_its_transaction(const struct coordinator_client *client) {
    const struct router_transaction *transaction = client->transaction;
    if (client->state == WRITE_COMMITTING) return transaction && transaction->client == client;
    if (client->state != WRITE_BATCHED && client->state != WRITE_LEFT_OUT) return !transaction;
    return transaction && transaction->batch->clients[client->member.index] == client;
}

static bool may_be_applied(enum write_state state) {
    return state == WRITE_FORWARDED || state == WRITE_BATCHED || state == WRITE_COMMITTING ||
           state == WRITE_IN_DOUBT;
}

/* NULL: all invariants hold. */
static const char *flaw_of(const struct coordinator_client *client) {
    const struct router_part *part = router_call_part(client->call);
    if ((part->state == PART_HELD) != write_state_is_held(client->state))
        return "the core does not agree";
    if (!has_its_transaction(client)) return "its transaction does not agree";
    if (client->member.place.waits != (client->state == WRITE_QUEUED))
        return "its batch queue does not agree";
    if (may_be_applied(client->state) && !part->uncertain) return "it counts as not applied";
    if (client->state == WRITE_IN_DOUBT && coordinator_wait_is_queued(&client->wait))
        return "others may wait for it";
    if (!will_move_on(client)) return "nothing will move it on";
    if (!coordinator_wait_will_end(client)) return "nothing will wake its wait queue";
    return NULL;
}

bool router_coordinator_check(const struct router_coordinator *coordinator, struct buf *flaw) {
    LIST_FOR_EACH (link, &coordinator->router->calls) {
        const struct coordinator_client *client =
            coordinator_client_of(CONTAINER_OF(link, struct router_call, in_router));
        const char *text = client ? flaw_of(client) : NULL;
        if (!text) continue;
        buf_printf(flaw, "a write is %s, but %s", write_state_name(client->state), text);
        return false;
    }
    return true;
}
