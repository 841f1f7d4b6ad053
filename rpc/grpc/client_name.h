/* The name that a program gives itself in its calls (base/access/caller.h).
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_GRPC_CLIENT_NAME_H
#define FLOTILLA_RPC_GRPC_CLIENT_NAME_H

#include "rpc/grpc/loop.h"

/* For all later calls and streams of the loop's clients, except the internal streams. It takes any
 * text, and keeps what a server would show of it. Empty, as at first: no name is sent. */
void rpc_loop_set_client_name(struct rpc_loop *loop, const char *name);
const char *rpc_loop_client_name(const struct rpc_loop *loop); /* valid as long as the loop */

#endif
