/* Loads placement's timestamp oracle as many busy nodes do. Each has a node's client and its own
 * connection, but does not register and sends no heartbeats.
 *
 * A worker has one request in flight at most. Its writes come at a fixed rate whatever the oracle
 * does, so a late request asks for more timestamps. Latency counts from when a request was due. */
#ifndef FLOTILLA_RPC_TIMESTAMP_LOAD_H
#define FLOTILLA_RPC_TIMESTAMP_LOAD_H

#include "rpc/placement/timestamp_probe.h"

#define RPC_TIMESTAMP_LOAD_WORKERS 8U /* of each node */

struct rpc_timestamp_load {
    uint32_t nodes;
    uint32_t requests_per_s; /* of a worker whose answers are prompt */
};

/* As rpc_timestamp_probe_run. The results begin when every worker has had an answer. */
enum status rpc_timestamp_load_run(struct rpc_loop *loop, struct rpc_timestamp_load load,
                                   struct rpc_timestamp_probe *probe, struct buf *error) MUST_CHECK;

#endif
