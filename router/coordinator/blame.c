/* Which range a failure names. A call may wait at a healthy range because of another one: a write
 * needs all its ranges, and a lock stays until the ranges of its holder answer. Only the text of a
 * failure depends on this file. */
#include "router/coordinator/internal.h"

/* Of the ranges that fail, keeps the one that has not answered for longest. Either may be NULL. */
static const struct route *worse(const struct router *router, const struct route *found,
                                 const struct route *route) {
    if (!route || !route_is_failing(router, route)) return found;
    return found && found->heard_us <= route->heard_us ? found : route;
}

/* A failing range that owes the transaction an answer. */
static const struct route *among_participants(const struct router_transaction *transaction) {
    const struct route *found = NULL;
    for (uint32_t i = 0; transaction && i < transaction->participant_count; i++) {
        const struct participant *participant = &transaction->participants[i];
        if (participant->unanswered_us > 0)
            found = worse(transaction->coordinator->router, found, coordinator_route(participant));
    }
    return found;
}

/* A write has no participants while it waits for its turn, or for its next attempt. */
static const struct route *among_keys(struct router_call *call) {
    const struct router *router = call->router;
    const struct route *found = NULL;
    const struct txn_command *command = router_write_command(call);
    for (uint32_t i = 0; i < command->op_count + command->guard_count; i++)
        found =
            worse(router, found, route_cache_find(&router->cache, coordinator_key_at(command, i)));
    return found;
}

static const struct route *among_own_ranges(const struct router_call *call) {
    const struct coordinator_client *client = coordinator_client_of(call);
    if (!client) return NULL;
    const struct route *found = among_participants(client->transaction);
    return worse(call->router, found, among_keys(client->call));
}

/* Of the writes that take turns at a key, only the first meets the lock. */
static const struct router_call *head_of_queue(const struct router_call *call) {
    const struct coordinator_client *client = coordinator_client_of(call);
    const struct coordinator_client *head = client ? coordinator_key_head(client) : NULL;
    return head ? head->call : call;
}

static const struct route *behind_lock(const struct router_call *call) {
    const struct router *router = call->router;
    if (call->holder.anchor_range_id == 0) return NULL;
    const struct txn_lock lock = {.id = call->holder.id};
    const struct route *found = among_participants(coordinator_find(router->coordinator, &lock));
    return worse(router, found, route_cache_by_id(&router->cache, call->holder.anchor_range_id));
}

bool coordinator_blame(const struct router_call *call, struct buf *text) {
    const struct route *own = among_own_ranges(call);
    const struct route *route = own ? own : behind_lock(call);
    if (!route) route = behind_lock(head_of_queue(call));
    if (!route) return false;
    buf_clear(text);
    route_describe_failure(text, call, route);
    if (!own) buf_printf(text, "; a key was locked by a transaction that waits for that range");
    return true;
}
