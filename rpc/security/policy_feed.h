/* Users and roles at a router or node. It asks placement's leader five times a second what has
 * changed in the policy, gives the result to the server (rpc_server_set_policy), and forwards
 * logins. The certificates of removed nodes come the same way. While placement is away the last
 * policy holds, and nobody can log in.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_SECURITY_POLICY_FEED_H
#define FLOTILLA_RPC_SECURITY_POLICY_FEED_H

#include "rpc/grpc/server/server.h"

struct placement_client;
struct policy_feed;

/* Before the server starts. `placement`: addresses, comma-separated; INVALID with a sentence.
 * Without TLS there are no users, and the feed is NULL. */
enum status policy_feed_new(struct rpc_loop *loop, struct rpc_server *server, const char *placement,
                            struct buf *error, struct policy_feed **ret_feed) MUST_CHECK;
/* The feed's own client of placement, borrowed. */
struct placement_client *policy_feed_client(struct policy_feed *feed);
struct login_service *policy_feed_logins(struct policy_feed *feed); /* borrowed; NULL of NULL */
/* Immediately before rpc_server_free: the loop must not run between the two. NULL is fine. */
void policy_feed_free(struct policy_feed *feed);

#endif
