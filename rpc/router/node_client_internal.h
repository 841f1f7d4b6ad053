/* The object behind node_client.h: its streams (node_client.c), and the store beside it
 * (node_client_store.c), which only a node links. */
#ifndef FLOTILLA_RPC_NODE_CLIENT_INTERNAL_H
#define FLOTILLA_RPC_NODE_CLIENT_INTERNAL_H

#include "base/containers/hashmap.h"
#include "rpc/router/node_client.h"

struct rpc_node_client {
    struct rpc_loop *loop;
    struct router *router;
    struct rpc_identity identity; /* node id 0: a router */
    struct idmap nodes;           /* struct node_entry */
    struct rpc_timer timer;       /* router_tick */
    struct rpc_turn_hook hook;    /* router_flush */

    /* Beside a store only. `local_node` stays when the store has gone. */
    uint64_t local_node;
    struct range_store *store;
    struct rpc_local_session *session;
    enum status (*send_local)(struct rpc_node_client *client, struct slice frame);
};

#endif
