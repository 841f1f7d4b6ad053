/* The coordinator takes a write over by standing in for its callback. The core keeps the call and
 * its deadline. */
#include "router/coordinator/internal.h"

static void on_end(void *ctx, const struct router_reply *reply) {
    struct coordinator_client *client = ctx;
    client->coordinator->end_write(client, reply);
}

struct coordinator_client *coordinator_client_of(const struct router_call *call) {
    return call->done == on_end ? call->ctx : NULL;
}

struct coordinator_client *coordinator_client(struct router_coordinator *coordinator,
                                              struct router_call *call) {
    if (coordinator_client_of(call)) return coordinator_client_of(call);
    struct coordinator_client *client = arena_alloc(&call->arena, sizeof(*client));
    *client = (struct coordinator_client){
        .coordinator = coordinator, .call = call, .done = call->done, .ctx = call->ctx};
    call->done = on_end;
    call->ctx = client;
    return client;
}
