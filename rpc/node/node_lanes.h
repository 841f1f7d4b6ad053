/* The lanes (range/lanes/lanes.h) to each other node, between the store and the Raft streams.
 * Any thread may call. */
#ifndef FLOTILLA_RPC_NODE_LANES_H
#define FLOTILLA_RPC_NODE_LANES_H

#include "range/store.h"
#include "rpc/link/peers.h"

struct rpc_node_lanes;

struct rpc_node_lanes *rpc_node_lanes_new(struct rpc_peers *peers);
void rpc_node_lanes_free(struct rpc_node_lanes *all); /* nobody sends any more */
void rpc_node_lanes_send(struct rpc_node_lanes *all, uint64_t to_node, struct slice frame);
/* Any frame of a Raft stream; returns as range_store_raft_frame. */
enum status rpc_node_lanes_receive(struct rpc_node_lanes *all, struct range_store *store,
                                   uint64_t from_node, struct slice frame) MUST_CHECK;
/* Before the store hears that the node was unreachable. A send may lead here. */
void rpc_node_lanes_lost(struct rpc_node_lanes *all, uint64_t node_id);

#endif
