/* A client's login by name and password. A thread of its own logs in again when half of the token's
 * lifetime has passed, also while the client's loops stand still. rpc_tls_set_login makes a loop's
 * calls carry the token.
 *
 * Threads: new, move and free on one; the others on any. */
#ifndef FLOTILLA_RPC_SECURITY_LOGIN_H
#define FLOTILLA_RPC_SECURITY_LOGIN_H

#include "rpc/security/tls/tls.h"

struct rpc_login;

/* All of it is copied. */
struct rpc_login_config {
    const struct rpc_tls *tls; /* it dials TLS, and has no login */
    const char *addresses;     /* of any servers, comma-separated; they are tried in turn */
    const char *user;
    struct slice password;
};

/* Blocks until it has a token, and tries for some ten seconds. With a sentence: MISMATCH, the name
 * or the password is wrong; UNAVAILABLE. */
enum status rpc_login_new(const struct rpc_login_config *config, struct buf *error,
                          struct rpc_login **ret_login) MUST_CHECK;
/* Logs in at another cluster from now on, and waits a second for its token. Nothing for NULL. */
void rpc_login_move(struct rpc_login *login, const char *addresses);
/* One more owner, who frees it too. NULL gives NULL. */
struct rpc_login *rpc_login_share(struct rpc_login *login);
/* Each owner, after its loops that use it. NULL is fine. */
void rpc_login_free(struct rpc_login *login);

/* Grows with each new token: a stream that is to outlive its token is opened again. 0 for NULL. */
uint64_t rpc_login_generation(const struct rpc_login *login);
/* The token should have been renewed by now, and no server has refused the password. So a refusal
 * of the token is not final. Ask this before the generation. False for NULL. */
bool rpc_login_overdue(const struct rpc_login *login);

enum rpc_token_verdict {
    RPC_TOKEN_REFUSED,  /* no other token will come */
    RPC_TOKEN_RENEWING, /* a login is due or under way */
    RPC_TOKEN_RENEWED,  /* there is a newer token already */
};

/* A server has refused the token of this generation. It may be revoked while the password holds, so
 * it becomes overdue, unless that was tried in the last seconds. REFUSED for NULL. */
enum rpc_token_verdict rpc_login_rejected(struct rpc_login *login, uint64_t generation);

/* Inside rpc/: adds the header `authorization`. Nothing for NULL. */
struct rpc_handshake_metadata;
void rpc_login_write(struct rpc_login *login, struct rpc_handshake_metadata *metadata);

#endif
