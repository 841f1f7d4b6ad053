/* The loops on which a node or a router serves clients besides its first (--loop-threads).
 *
 * Each has a thread, a branch of the server, the service flotilla.v1.KeyValue, and a router with
 * its own range map and connections. To the cluster it is one more router, so no request's state is
 * shared between threads. In a node it also takes other routers' requests, and with --etcd-listen
 * it has a branch of the gateway. All other services stay on the first loop.
 *
 * Each router has the whole bounds on requests in progress, because one connection may bring all
 * the load. What bounds them together is the clients' share of memory.
 *
 * Threads: the first loop's. Each function waits until all loops have done what it says. */
#ifndef FLOTILLA_CMD_CLIENT_LOOPS_H
#define FLOTILLA_CMD_CLIENT_LOOPS_H

#include "base/config/config.h"
#include "rpc/grpc/server/server.h"
#include "rpc/node/node_service.h"
#include "rpc/router/router_runtime.h"

struct gateway;

/* Entry of an option table whose struct has `uint64_t loop_threads`. */
#define CLIENT_LOOPS_OPTION(type, rule)                                                          \
    {                                                                                            \
        "loop-threads", CONFIG_U64, offsetof(type, loop_threads), CONFIG_AUTO, "threads", 1, 64, \
            "number of threads that serve clients, each with a part of the connections; "        \
            "auto: " rule                                                                        \
    }

/* A node's first loop has all Raft streams, which makes it the busiest. A node with so many loops
 * for clients therefore has the first one in addition, and gives it no connections. */
#define CLIENT_LOOPS_BESIDE_RAFT_MIN 4U

/* Zeroed, it has no loops, and every function but client_loops_start does nothing. */
struct client_loops {
    struct client_loop *items;
    uint32_t count;
};

/* What the first loop has. Its server has not started yet. */
struct client_loops_first {
    struct rpc_loop *loop;
    struct rpc_server *server;
    const struct router_runtime_config *router; /* NULL: it serves no clients */
    bool only_etcd;                             /* the router is for the gateway alone */
    _Atomic uint64_t *cluster_id;               /* placement_client_bind */
    struct rpc_node *node;                      /* NULL in a router */
};

/* Starts `threads` - 1 loops. */
void client_loops_start(struct client_loops *loops, uint32_t threads,
                        const struct client_loops_first *first);
/* After rpc_server_free and range_store_free, and before the first loop is freed. */
void client_loops_done(struct client_loops *loops);

/* As placement_client_recall, with a line that the first loop's client has been given. */
void client_loops_recall(struct client_loops *loops, struct slice line);
/* As kv_service_refuse_streams. */
void client_loops_refuse_streams(struct client_loops *loops, struct slice why);
/* Beside a store, clients are refused until it is set. */
void client_loops_set_store(struct client_loops *loops, uint64_t node_id,
                            struct range_store *store);
void client_loops_unset_store(struct client_loops *loops);
/* Gives each loop a branch of this gateway, which has not started yet. */
void client_loops_serve_etcd(struct client_loops *loops, struct gateway *first);

#endif
