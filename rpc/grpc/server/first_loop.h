/* A first loop that leaves the clients to the branches of its servers (server.h). */
#ifndef FLOTILLA_RPC_FIRST_LOOP_H
#define FLOTILLA_RPC_FIRST_LOOP_H

#include "rpc/grpc/loop.h"

/* The core then gives the loop no connections, so each of its servers needs a branch. It gets only
 * the calls for which no branch has a method, or time. Call it before the loop has a server, a
 * client or a link. */
void rpc_loop_take_no_connections(struct rpc_loop *loop);

#endif
