/* Sending a server's clients elsewhere, while it goes on listening. */
#ifndef FLOTILLA_RPC_GRPC_SERVER_DISMISS_H
#define FLOTILLA_RPC_GRPC_SERVER_DISMISS_H

struct rpc_server;

/* Every connection gets GOAWAY, and ends with its last call. Users' streams get on_stopping. Their
 * calls and streams that are still open after RPC_SERVER_DRAIN_US end with UNAVAILABLE. Those of
 * servers and operators go on, and later connections are served as usual.
 *
 * On the first loop's thread, after the start. It does nothing during a drain. */
void rpc_server_dismiss_clients(struct rpc_server *server);

#endif
