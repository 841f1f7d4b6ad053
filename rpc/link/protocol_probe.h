/* Asks servers who they are and which internal protocol they speak, by opening a stream to each.
 *
 * Threads: the loop's thread, outside of a turn; it runs the loop until it returns. */
#ifndef FLOTILLA_RPC_PROTOCOL_PROBE_H
#define FLOTILLA_RPC_PROTOCOL_PROBE_H

#include "base/slice.h"
#include "rpc/grpc/loop.h"

struct rpc_protocol_probe {
    uint64_t cluster_id;
    bool placement;         /* the servers are members of placement; else nodes */
    struct slice addresses; /* comma-separated */
    uint64_t timeout_us;    /* for all of them together */
};

/* True: `out` gets a sentence about the first server that speaks another protocol. A server that
 * does not answer in time counts as one that does not. */
bool rpc_protocol_probe_run(struct rpc_loop *loop, const struct rpc_protocol_probe *probe,
                            struct buf *out) MUST_CHECK;
/* The id of the node of that cluster that serves at `address`; 0: there is none. */
uint64_t rpc_protocol_probe_node(struct rpc_loop *loop, const struct rpc_protocol_probe *probe,
                                 const char *address);

#endif
