/* The port of a server, as the TLS of its loop says: plaintext, TLS, or both.
 *
 * Threads: the loop's. */
#ifndef FLOTILLA_RPC_SECURITY_LISTENER_H
#define FLOTILLA_RPC_SECURITY_LISTENER_H

#include <grpc/grpc.h>

#include "rpc/grpc/server/listen_addresses.h"
#include "rpc/security/tls/tls.h"

/* Zeroed is ready for use. */
struct rpc_listener {
    struct rpc_tls *tls;
    /* The core keeps certificates for each address apart. NULL without TLS. */
    struct rpc_port_tls *certificates[RPC_LISTEN_ADDRESSES_MAX];
    struct dual_port *dual_port; /* NULL unless it takes both */
};

/* Before the core is started. Binds every address of `address`
 * (rpc/grpc/server/listen_addresses.h). With a sentence, LOCKED: a port is taken; INVALID: an
 * address is of no use, or the loop has TLS but no certificate; IO. */
enum status rpc_listener_bind(struct rpc_listener *listener, struct rpc_loop *loop,
                              grpc_server *core, const char *address, struct buf *error,
                              uint16_t *ret_port) MUST_CHECK;
void rpc_listener_stop(struct rpc_listener *listener); /* before the core is shut down */
void rpc_listener_done(struct rpc_listener *listener); /* after it is destroyed */

#endif
