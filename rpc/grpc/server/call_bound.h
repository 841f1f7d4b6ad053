/* A bound on the calls that the gRPC core keeps for all ports of a process, from their first frame
 * until they are freed.
 *
 * 1. Any connection may take the ordinary places.
 * 2. When those are taken, a connection gets a spare place while it has less than a quarter of
 *    those that are free. So the connection that has filled the server does not keep others out.
 * 3. Each connection gets RPC_SPARE_CALLS_MIN in any case, for the cluster's own streams.
 *
 * Nothing counts how often a client cancels. Not thread-safe. */
#ifndef FLOTILLA_RPC_GRPC_SERVER_CALL_BOUND_H
#define FLOTILLA_RPC_GRPC_SERVER_CALL_BOUND_H

#include "base/containers/hashmap.h"

#define RPC_SPARE_CALLS 1024U
#define RPC_SPARE_CALLS_MIN 8U

/* Zeroed at first. Its owner sets the first field, at any time. */
struct rpc_call_bound {
    uint64_t ordinary_max;
    uint64_t ordinary, spare; /* places that are taken */
    struct idmap connections; /* those that have any */
};

/* False: the call must be refused. */
bool rpc_call_bound_take(struct rpc_call_bound *bound, uint64_t connection_id);
/* Does nothing for a connection without places, such as one that this process has dialled. */
void rpc_call_bound_release(struct rpc_call_bound *bound, uint64_t connection_id);

#endif
