/* Node/Maintain: carries the requests of range/maintenance.h to one node's store. */
#ifndef FLOTILLA_RPC_NODE_MAINTENANCE_H
#define FLOTILLA_RPC_NODE_MAINTENANCE_H

#include "range/maintenance.h"
#include "rpc/grpc/client.h"

struct rpc_node;

/* Before the node's server starts. */
void rpc_node_serve_maintenance(struct rpc_node *node);

/* Asks the node `whom`, and runs the loop until it has answered or the time is over: for commands,
 * outside of any callback. Replaces `reply`; with a sentence on UNAVAILABLE, and on INVALID,
 * which means that the caller lacks the permission. */
enum status rpc_node_maintain(struct rpc_loop *loop, struct rpc_client *client,
                              const struct rpc_identity *whom,
                              const struct range_maintenance *request, uint64_t timeout_us,
                              struct buf *reply) MUST_CHECK;

#endif
