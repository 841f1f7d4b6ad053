/* For a command that would write rows of a new format. Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_CLIENT_CLUSTER_VERSION_H
#define FLOTILLA_RPC_KV_CLIENT_CLUSTER_VERSION_H

#include "base/slice.h"
#include "rpc/grpc/loop.h"

/* Asks the routers or nodes at these comma-separated addresses, and runs the loop meanwhile. A
 * server of release 0.4.0 or older counts as version 7. UNAVAILABLE with a sentence. */
enum status kv_ask_cluster_version(struct rpc_loop *loop, const char *addresses,
                                   uint64_t timeout_us, struct buf *error,
                                   uint32_t *ret_version) MUST_CHECK;

#endif
