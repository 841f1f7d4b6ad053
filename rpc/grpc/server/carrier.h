/* What carries a call's messages: gRPC's core, or a caller in this process (local.h). Each function
 * does what the core's function of that name does. */
#ifndef FLOTILLA_RPC_GRPC_SERVER_CARRIER_H
#define FLOTILLA_RPC_GRPC_SERVER_CARRIER_H

#include "rpc/grpc/core.h"

/* At most one is set. */
struct rpc_carrier {
    grpc_call *core;
    struct rpc_local *local;
};

static inline bool rpc_carrier_is_set(struct rpc_carrier call) {
    return call.core || call.local;
}

void rpc_carrier_start_batch(struct rpc_carrier call, const grpc_op *ops, size_t count,
                             struct rpc_tag *tag);
void rpc_carrier_cancel(struct rpc_carrier call, grpc_status_code code, const char *text);
char *rpc_carrier_get_peer(struct rpc_carrier call);
void rpc_carrier_unref(struct rpc_carrier call);

/* The message that the call's first RECV_MESSAGE gets. */
void rpc_local_offer_take(struct rpc_local *local, grpc_byte_buffer *request);

#endif
