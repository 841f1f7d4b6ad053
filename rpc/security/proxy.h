/* Calls that a server makes to its own gRPC port, for a client of another port.
 *
 * The proxy dials anonymously and shows a random ticket. The ticket stands for what that client has
 * proved, so permissions, revocation, the login throttle and the audit log all see the client and
 * not the proxy. It means nothing to another process, or after the client has left.
 *
 * Threads: any. */
#ifndef FLOTILLA_RPC_SECURITY_PROXY_H
#define FLOTILLA_RPC_SECURITY_PROXY_H

#include "rpc/grpc/core.h"
#include "rpc/security/authenticate.h"

#define RPC_PROXY_TICKET_BYTES 16U
#define RPC_PROXY_TOKEN_BYTES_MAX 4096U

struct rpc_proxy;

/* `address` is as gRPC writes one. The certificate must be verified, or zeroed. Both are copied. */
struct rpc_proxy *rpc_proxy_new(const char *address, const struct certificate *certificate);
void rpc_proxy_free(struct rpc_proxy *proxy); /* NULL is fine */

/* Later calls carry this token; empty: none. False: no login gives such a token. Only for the
 * thread that makes the calls. */
bool rpc_proxy_set_token(struct rpc_proxy *proxy, struct slice token) MUST_CHECK;

/* Adds the ticket and the token to a call's metadata. NULL adds nothing. */
void rpc_proxy_write(const struct rpc_proxy *proxy, struct rpc_handshake_metadata *metadata);
/* If the metadata has a valid ticket, puts its client's certificate and address into
 * `credentials`. */
void rpc_proxy_read(const grpc_metadata_array *metadata, struct rpc_credentials *credentials);

#endif
