/* The store beside a router: frames go there and back without a stream. */
#include "base/assert.h"
#include "rpc/router/local_session.h"
#include "rpc/router/node_client_internal.h"

static void local_replies(void *ctx, struct slice frame) {
    struct rpc_node_client *client = ctx;
    enum status status =
        router_replies(client->router, client->local_node, frame, rpc_loop_now_us(client->loop));
    ASSERT(status == STATUS_OK); /* It never was on a wire. */
}

static enum status send_local(struct rpc_node_client *client, struct slice frame) {
    if (!client->store) return STATUS_UNAVAILABLE;
    enum status status =
        range_store_requests(client->store, rpc_local_session_base(client->session), frame);
    ASSERT(status != STATUS_CORRUPTION && status != STATUS_TOO_LARGE); /* the router's bug */
    return status == STATUS_OK || status == STATUS_BUSY ? status : STATUS_UNAVAILABLE;
}

void rpc_node_client_set_store(struct rpc_node_client *client, uint64_t node_id,
                               struct range_store *store) {
    ASSERT(rpc_loop_on_thread(client->loop));
    ASSERT(client->local_node == 0 && client->nodes.count == 0);
    client->local_node = node_id;
    client->store = store;
    client->send_local = send_local;
    client->session = rpc_local_session_new(client->loop, local_replies, client);
}

void rpc_node_client_unset_store(struct rpc_node_client *client) {
    ASSERT(rpc_loop_on_thread(client->loop));
    if (!client->store) return;
    client->store = NULL;
    rpc_local_session_close(client->session);
    client->session = NULL;
}
