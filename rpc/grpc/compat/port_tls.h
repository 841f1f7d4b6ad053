/* Gives a listening address of the core the certificates of a loop, and their renewals.
 *
 * Threads: the loop's. */
#ifndef FLOTILLA_RPC_GRPC_COMPAT_PORT_TLS_H
#define FLOTILLA_RPC_GRPC_COMPAT_PORT_TLS_H

#include "rpc/grpc/compat/compat.h"
#include "rpc/security/tls/tls.h"

struct rpc_port_tls;

/* `tls` has a certificate, and outlives the result. The caller releases the credentials, which ask
 * each client for a certificate and verify it if there is one. */
struct rpc_port_tls *rpc_port_tls_new(struct rpc_tls *tls,
                                      grpc_server_credentials **ret_credentials);
void rpc_port_tls_free(struct rpc_port_tls *port); /* after the server is destroyed; NULL is fine */

#endif
