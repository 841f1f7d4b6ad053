/* Authentication: the certificate behind a call, at its server and at its client.
 *
 * The core has verified the certificate in the handshake. A connection outlasts that moment, so its
 * end, its authorities and the revocation list are looked at for every call, and while it lasts.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_SECURITY_AUTHENTICATE_H
#define FLOTILLA_RPC_SECURITY_AUTHENTICATE_H

#include "base/containers/hashmap.h"
#include "rpc/grpc/server/server.h"
#include "rpc/security/tls/certificate.h"

struct grpc_call;

/* What the other end of a call has shown. Zeroed: nothing, it is anonymous. */
struct rpc_credentials {
    struct certificate certificate; /* of plaintext: only its principal, PRINCIPAL_INSECURE */
    struct rpc_token_claims token;  /* its principal is anonymous when there is none */
};

/* What is remembered of a TLS connection, so that its calls parse no certificate. */
struct rpc_tls_session {
    struct certificate certificate;
    bool authenticated; /* the server's: a call has shown valid credentials */
};

/* One per loop. */
struct rpc_authenticator {
    struct idmap sessions;   /* by the address of the connection's auth context */
    struct list_node by_use; /* the same, the least recently used first */
    struct idmap node_names; /* by node id */
};

void rpc_authenticator_init(struct rpc_authenticator *authenticator);
void rpc_authenticator_done(struct rpc_authenticator *authenticator);
struct rpc_authenticator *rpc_loop_authenticator(struct rpc_loop *loop);

/* Valid until this is called again. NULL: the call has no TLS connection. */
struct rpc_tls_session *rpc_tls_session_of(struct rpc_loop *loop, struct grpc_call *call);

const struct principal *rpc_credentials_principal(const struct rpc_credentials *credentials);
/* "has expired", "is revoked" and the like; NULL: it is valid, or there is none. */
const char *rpc_certificate_problem(const struct rpc_loop *loop,
                                    const struct certificate *certificate);

/* Placement says that `node:NAME` is this node. Empty: only `node:ID` is. */
void rpc_bind_node_name(struct rpc_loop *loop, uint64_t node_id, struct slice name);
/* Whether the principal is the node, or a member of placement, as its handshake claims.
 * PERMISSION_DENIED: no. UNAVAILABLE: placement has yet to tell of that node. Both with a text. */
enum rpc_code rpc_check_claim(struct rpc_loop *loop, const struct principal *principal,
                              const struct rpc_handshake *claim, struct buf *error) MUST_CHECK;

#endif
