/* What a command must know before it writes moved entries. It needs no permission.
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_CLIENT_CLUSTER_FACTS_H
#define FLOTILLA_RPC_KV_CLIENT_CLUSTER_FACTS_H

#include "base/slice.h"
#include "rpc/grpc/loop.h"

struct kv_cluster_facts {
    uint32_t version;
    uint64_t reached_ts; /* the oracle has issued it */
};

/* Asks the routers or nodes at these comma-separated addresses, and runs the loop meanwhile.
 * UNAVAILABLE with a sentence. */
enum status kv_ask_cluster_facts(struct rpc_loop *loop, const char *addresses, uint64_t timeout_us,
                                 struct buf *error, struct kv_cluster_facts *ret_facts) MUST_CHECK;

#endif
