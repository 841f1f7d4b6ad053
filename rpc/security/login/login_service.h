/* The service flotilla.v1.Auth: it queues, throttles, audits and answers logins, and lets the
 * server accept their tokens. Its owner checks the passwords: placement itself (policy_source.h),
 * others by asking placement (policy_feed.h).
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_SECURITY_LOGIN_SERVICE_H
#define FLOTILLA_RPC_SECURITY_LOGIN_SERVICE_H

#include "base/access/secret.h"
#include "rpc/grpc/server/server.h"
#include "rpc/security/login/login_queue.h"

#define LOGIN_METHOD "/flotilla.v1.Auth/Login"
/* Part of the protocol: by this text a router tells placement's verdict on a password from a
 * refusal of its own certificate. Both are UNAUTHENTICATED. */
#define LOGIN_WRONG "the name or the password is wrong"
#define LOGIN_TIMEOUT_US (5u * 1000u * 1000u) /* of one attempt */

struct login_service;
struct login_tokens;

/* How another API answers its logins. Each consumes the call. */
struct login_answers {
    void (*accept)(struct rpc_call *call, struct slice response); /* a packed LoginResponse */
    void (*wrong)(struct rpc_call *call);
    enum rpc_code busy; /* of a login that did not get its turn; the API's clients retry it */
};

struct login_attempt {
    struct login_ticket ticket;
    const struct login_answers *answers;
    struct login_service *service;
    struct rpc_call *call;
    char user[ACCESS_NAME_BYTES_MAX + 1];
    char address[96]; /* of the client */
    struct secret password;
};

/* Must end the attempt, now or later, by login_accept or login_refuse. */
typedef void login_check_fn(void *ctx, struct login_attempt *attempt);

/* Before the server starts. */
struct login_service *login_service_new(struct rpc_loop *loop, struct rpc_server *server,
                                        login_check_fn *check, void *ctx);
/* At placement: it also serves the logins that routers and nodes forward. */
void login_service_serve_forwarded(struct login_service *service);
/* A login that came by another API, on the same loop. Wipes the password. `answers` is static. */
void login_service_begin(struct login_service *service, struct rpc_call *call,
                         const struct login_answers *answers, const char *user, uint8_t *password,
                         size_t password_len);
/* When every check has ended, and immediately before rpc_server_free. Refuses those that wait. */
void login_service_free(struct login_service *service);

/* Both free the attempt. `response`: a packed LoginResponse. `code`: UNAUTHENTICATED for a wrong
 * name or password; the client may try again after any other. */
void login_accept(struct login_attempt *attempt, struct slice response);
void login_refuse(struct login_attempt *attempt, enum rpc_code code);

/* Lets a server accept tokens, as a login service does for its own: for a branch, which serves no
 * logins. It is freed after the server. */
struct login_tokens *login_tokens_new(struct rpc_server *server);
void login_tokens_free(struct login_tokens *tokens); /* NULL is fine */

/* password_checker.c: checks passwords on a thread of its own, one at a time, so that the loop
 * never waits for a hash.
 *
 * Threads: the loop thread. */

struct password_checker;

struct password_checker *password_checker_new(struct rpc_loop *loop, uint32_t token_lifetime_s);
/* Ends the attempt, now or later. `policy` has the salts, and is not kept. */
void password_checker_submit(struct password_checker *checker, const struct access_policy *policy,
                             struct login_attempt *attempt);
/* Runs the loop, which must not be running, until every attempt has ended. */
void password_checker_free(struct password_checker *checker);

#endif
