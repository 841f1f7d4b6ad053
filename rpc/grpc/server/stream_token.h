/* A server's stream ends with the token of its login, unless its handler says otherwise.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_GRPC_SERVER_STREAM_TOKEN_H
#define FLOTILLA_RPC_GRPC_SERVER_STREAM_TOKEN_H

#include "rpc/grpc/stream.h"

/* From now on the token's expiry does not end the stream. Everything else still does: a changed
 * password, a removed user, and a certificate that has expired or is revoked. */
void rpc_stream_outlive_token(struct rpc_stream *stream);
/* False for a stream without a token. */
bool rpc_stream_token_expired(const struct rpc_stream *stream);
/* Whether the client has sent the metadata `client-api-version`, as etcd's Go client does. That
 * client logs in for every stream, and opens a new one after UNAVAILABLE. */
bool rpc_stream_logs_in_again(const struct rpc_stream *stream);

#endif
