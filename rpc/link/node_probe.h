/* Asks a node who it is, by opening a stream to it.
 *
 * Threads: the loop's thread, outside of a turn; it runs the loop until it returns. */
#ifndef FLOTILLA_RPC_NODE_PROBE_H
#define FLOTILLA_RPC_NODE_PROBE_H

#include "rpc/grpc/loop.h"

/* The id of the node of that cluster that serves at `address`; 0: there is none. */
uint64_t rpc_probe_node(struct rpc_loop *loop, uint64_t cluster_id, const char *address,
                        uint64_t timeout_us);

#endif
