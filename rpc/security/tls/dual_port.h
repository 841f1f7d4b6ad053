/* Plaintext beside TLS on one port, for the time in which a cluster changes from one to the other.
 *
 * Threads: the loop's, unless said. */
#ifndef FLOTILLA_RPC_SECURITY_DUAL_PORT_H
#define FLOTILLA_RPC_SECURITY_DUAL_PORT_H

#include <grpc/grpc.h>

#include "base/slice.h"
#include "rpc/grpc/loop.h"

struct dual_port;

/* `core` has bound `port` for TLS, and is not started yet. IO with a sentence. */
enum status dual_port_new(struct rpc_loop *loop, grpc_server *core, uint16_t port,
                          struct buf *error, struct dual_port **ret_dual) MUST_CHECK;
void dual_port_free(struct dual_port *dual); /* NULL is fine */

/* For every connection that was just accepted; any thread. True: it came to a dual port and does
 * not begin with TLS, and `fd` is taken. */
bool dual_port_divert(int fd);

#endif
