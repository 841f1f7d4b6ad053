/* Checks passwords on a thread of its own, one at a time, so that the loop never waits for a hash.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_SECURITY_PASSWORD_CHECKER_H
#define FLOTILLA_RPC_SECURITY_PASSWORD_CHECKER_H

#include "rpc/security/login/login_service.h"

struct password_checker;

struct password_checker *password_checker_new(struct rpc_loop *loop, uint32_t token_lifetime_s);
/* Ends the attempt, now or later. `policy` has the salts, and is not kept. */
void password_checker_submit(struct password_checker *checker, const struct access_policy *policy,
                             struct login_attempt *attempt);
/* Runs the loop, which must not be running, until every attempt has ended. */
void password_checker_free(struct password_checker *checker);

#endif
