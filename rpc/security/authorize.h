/* Authorization: the one place where a caller is held against the role of a method.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_SECURITY_AUTHORIZE_H
#define FLOTILLA_RPC_SECURITY_AUTHORIZE_H

#include "rpc/grpc/log_throttle.h"
#include "rpc/security/authenticate.h"

/* One per server. */
struct rpc_authorizer {
    struct rpc_loop *loop;
    struct access_policy *policy;     /* counted; NULL: none is known yet */
    struct retired_nodes retired;     /* whose certificates are refused */
    struct rpc_token_verifier tokens; /* zeroed: none is accepted */
    struct rpc_log_throttle throttle; /* of refusals */
    uint64_t suppressed;              /* refusals since the last one that was logged */
};

struct rpc_authorizer *rpc_server_authorizer(struct rpc_server *server);

/* `header`: the value of `authorization`. UNAUTHENTICATED or UNAVAILABLE, with a text. */
enum rpc_code rpc_verify_token(const struct rpc_authorizer *authorizer, struct slice header,
                               struct buf *error, struct rpc_token_claims *ret_claims) MUST_CHECK;

/* False if there is no token. */
bool rpc_token_expired(const struct rpc_token_claims *token);

/* UNAUTHENTICATED: credentials are missing, valid no longer, or of a user who does not exist.
 * PERMISSION_DENIED: they are valid, but not enough. UNAVAILABLE: no policy is known yet. Each with
 * a text. */
enum rpc_code rpc_authorize(const struct rpc_authorizer *authorizer,
                            const struct rpc_credentials *credentials, enum rpc_role role,
                            struct buf *error) MUST_CHECK;

/* As rpc_call_audit, with the event's own address. `authorizer` is NULL when it is gone. */
void rpc_audit(struct rpc_authorizer *authorizer, const struct rpc_credentials *credentials,
               const char *path, const struct audit_event *event);

#endif
