/* A node's face to the cluster: the service flotilla.v1.Node (rpc/proto/flotilla/v1/node.proto) and
 * the streams to the other nodes; the production implementation of struct range_transport.
 *
 * Between two nodes there is one stream for Raft frames and one, on a connection of its own, for
 * snapshot frames, so that a snapshot never delays an append. Both are dialled by the node with the
 * lower id and carry frames both ways; of two streams with the same node the newer one counts. Only
 * the newest process of a node's directory is heard: the handshake names it.
 *
 *   order at start:  rpc_node_new → range_store_open(rpc_node_transport(node)) → rpc_node_start
 *   order at stop:   rpc_node_stop → workers stop and are joined → range_store_free → rpc_node_free
 *                    (rpc_server_free before rpc_node_free)
 *
 * A router that cannot reach a node itself may do so through this one (node_relays.c).
 *
 * Threads: the loop thread, except the transport's functions and the sessions given to the store.
 */
#ifndef FLOTILLA_RPC_NODE_SERVICE_H
#define FLOTILLA_RPC_NODE_SERVICE_H

#include "base/resources/budget.h"
#include "range/store.h"
#include "rpc/grpc/client.h"
#include "rpc/grpc/server/server.h"

struct router;
struct rpc_node;
struct rpc_viewer;

/* Adds the service to a server that has not started yet. Until rpc_node_start its streams are
 * refused with UNAVAILABLE. */
struct rpc_node *rpc_node_new(struct rpc_loop *loop, struct rpc_server *server);
void rpc_node_free(struct rpc_node *node); /* after rpc_node_stop and range_store_free */
/* Routers' requests are served on this branch of the server, too. Before that starts. The loop must
 * be there until rpc_node_stop and range_store_free have returned. */
void rpc_node_serve_requests(struct rpc_node *node, struct rpc_loop *loop,
                             struct rpc_server *server);
/* That loop's router takes the writes that others forward (router/proxy.h). Before the loop runs.
 * The router must be there until rpc_node_stop has returned. */
void rpc_node_set_proxy(struct rpc_node *node, const struct rpc_loop *loop, struct router *router);
/* For a node that is about to stop. The writes that it has taken are still answered. */
void rpc_node_stop_proxies(struct rpc_node *node);

/* Valid for the node's life. Sending before start, or to a node without an address, drops. */
const struct range_transport *rpc_node_transport(struct rpc_node *node);

/* For a store that sends no beats, before the start: unused streams to other nodes stay open.
 * Otherwise two followers would have to dial each other before they could elect a leader. */
void rpc_node_keep_streams(struct rpc_node *node);
/* The nodes of a cluster that is not born yet connect, or its first votes would be lost. */
void rpc_node_set_born(struct rpc_node *node, bool born);
/* `identity` has both ids; it is given to the server as well. */
void rpc_node_start(struct rpc_node *node, struct range_store *store,
                    const struct rpc_identity *identity);
/* A layer's search of the node's rows, which Node/Status makes in place of its own answer. The
 * layer puts what it finds into the response, in the arena. */
struct rpc_node_search {
    struct range_store *store;
    struct storage_engine *engine;
    const struct rpc_viewer *viewer;
    struct slice from; /* the caller's cursor */
};
struct Flotilla__V1__StatusResponse;
typedef void rpc_node_search_fn(const struct rpc_node_search *search, struct arena *arena,
                                struct Flotilla__V1__StatusResponse *response);

/* What Node/Status says beside what the store and the address book know (node_status.c). */
enum rpc_node_state { RPC_NODE_STARTING, RPC_NODE_SERVING, RPC_NODE_STOPPING };
struct rpc_node_facts {
    enum rpc_node_state state;
    bool serves_clients;                  /* unless told not to */
    const char *advertise_client;         /* borrowed; NULL or empty: none */
    uint64_t placement_answered_us;       /* a heartbeat, on the loop's clock; 0: never */
    uint64_t disk_bytes, disk_free_bytes; /* 0: not known */
    bool disk_at_reserve;
    struct budget budget;
    struct storage_engine *engine; /* NULL: the node does not serve */
    rpc_node_search_fn *search;    /* NULL: none */
};
typedef void rpc_node_facts_fn(void *ctx, struct rpc_node_facts *ret_facts);
/* Before the server starts; called on the loop thread, once per question. */
void rpc_node_set_facts(struct rpc_node *node, rpc_node_facts_fn *facts, void *ctx);

/* Closes all streams; the store is not called any more once this has returned. */
void rpc_node_stop(struct rpc_node *node);

/* The address book, as placement tells it; own id is ignored. Unchanged entries cost nothing.
 * `incarnation`: of the process that registered last; streams with earlier ones are closed. */
void rpc_node_set_address(struct rpc_node *node, uint64_t node_id, const char *address,
                          uint64_t incarnation);
/* The whole book was set since the last call. Other nodes are not heard any more: a forgotten one
 * that still runs would get votes for replicas whose tombstones are gone
 * (range/replica/tombstone.c). */
void rpc_node_end_book(struct rpc_node *node);
/* Appends "HOST:PORT," for each other node of the address book. */
void rpc_node_list_peers(const struct rpc_node *node, struct buf *out);

#endif
