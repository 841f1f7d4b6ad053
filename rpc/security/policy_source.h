/* Users and roles at a member of placement: its server follows the policy that the member has
 * applied, routers and nodes fetch it (policy_feed.h), and passwords are checked against it.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_SECURITY_POLICY_SOURCE_H
#define FLOTILLA_RPC_SECURITY_POLICY_SOURCE_H

#include "placement/placement.h"
#include "rpc/grpc/server/server.h"

struct policy_source;

/* Before the server starts. `clock` is the driver's. Logins are served if the loop has TLS. */
struct policy_source *policy_source_new(struct rpc_loop *loop, struct rpc_server *server,
                                        struct placement_driver *driver, const struct clock *clock,
                                        uint32_t token_lifetime_s);
/* Runs the loop until the logins under way have ended. After that the loop must not run before
 * rpc_server_free. NULL is fine. */
void policy_source_free(struct policy_source *source);

#endif
