/* etcd's clients mark the streams that should end, rather than wait, while there is no leader. */
#ifndef FLOTILLA_RPC_GRPC_SERVER_NEEDS_LEADER_H
#define FLOTILLA_RPC_GRPC_SERVER_NEEDS_LEADER_H

#include "rpc/grpc/stream.h"

/* Whether the client has sent the metadata `hasleader: true`. */
bool rpc_stream_needs_leader(const struct rpc_stream *stream);

#endif
