/* A node that has started finds out whether it has caught up. Only leaders know (range/drain.h), so
 * it asks the other nodes. One that does not answer holds nothing up, or no cluster could start.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_NODE_LAG_H
#define FLOTILLA_RPC_NODE_LAG_H

#include "rpc/node/node_service.h"

struct rpc_catch_up;

/* After rpc_node_start, once the address book is there. */
struct rpc_catch_up *rpc_catch_up_new(struct rpc_node *node);
void rpc_catch_up_free(struct rpc_catch_up *catch_up); /* before the node; NULL is fine */
/* Appends why the node is not ready, or nothing. NULL: it has not begun to ask. */
void rpc_catch_up_explain(const struct rpc_catch_up *catch_up, struct buf *reason);

#endif
