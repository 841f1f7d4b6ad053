/* The holder of a lock marks the watch on its key, so that operators can tell it from others. The
 * mark is metadata. */
#ifndef FLOTILLA_RPC_GRPC_HOLDS_LOCK_H
#define FLOTILLA_RPC_GRPC_HOLDS_LOCK_H

#include "rpc/grpc/client.h"

#define RPC_HOLDS_LOCK_KEY "flotilla-holds-lock"

/* As rpc_client_open, with the mark. */
struct rpc_stream *rpc_client_open_holding_lock(struct rpc_client *client, const char *method,
                                                const struct rpc_open_options *options,
                                                const struct rpc_stream_events *events, void *ctx);
/* Of a server's stream. */
bool rpc_stream_holds_lock(const struct rpc_stream *stream);

#endif
