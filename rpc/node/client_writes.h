/* The message ClientWrites, in which nodes and routers report their clients' writes to placement.
 * Threads: any. */
#ifndef FLOTILLA_RPC_NODE_CLIENT_WRITES_H
#define FLOTILLA_RPC_NODE_CLIENT_WRITES_H

#include "base/containers/arena.h"
#include "flotilla/v1/node.pb-c.h"
#include "rpc/grpc/server/timing.h"

/* What rpc_timing_take_writes returns, as a message in the arena. */
Flotilla__V1__ClientWrites *rpc_client_writes_take(struct arena *arena, uint64_t now_us);
/* Takes any message, and leaves out what is beyond the bounds. Times are moved to the reader's
 * clock. */
void rpc_client_writes_from_proto(const Flotilla__V1__ClientWrites *from, uint64_t now_us,
                                  struct rpc_client_writes *ret_writes);

#endif
