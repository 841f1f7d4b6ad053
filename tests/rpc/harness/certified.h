/* Loops with certificates. The suites of rpc/ run twice: the second time FLOTILLA_TEST_SECURE is 1,
 * and their loops speak TLS. The authority lives as long as the process; its children share it. */
#ifndef FLOTILLA_TESTS_RPC_CERTIFIED_H
#define FLOTILLA_TESTS_RPC_CERTIFIED_H

#include "rpc/security/tls/tls.h"

/* Every loop takes it for each of the first nodes: suites run several on one loop. */
#define CERTIFIED_NODE "node:any"

bool suite_is_secure(void);
/* Plaintext, unless the suite is secure. */
struct rpc_loop *suite_loop_new(const char *principal);
/* For clients of servers on `loop`: that one, unless the suite is secure. Then it is its guest,
 * which keeps its first principal until it is freed. */
struct rpc_loop *suite_client_loop(struct rpc_loop *loop, const char *principal);
/* The same for the user root. */
struct rpc_loop *suite_user_loop(struct rpc_loop *loop);

struct rpc_loop *certified_loop_new(const char *principal, int64_t lifetime_s);
void certified_renew_last(void); /* the certificate of the loop that was made last */
/* Every loop reads of it within a second. */
void certified_revoke(const struct rpc_loop *holder);

/* `guest` turns whenever `host` does, on its thread, until it is freed. One at a time. */
struct rpc_loop *guest_loop_take(struct rpc_loop *host, struct rpc_loop *guest);
void guest_loop_free(void); /* before the host; fine without a guest */

#endif
