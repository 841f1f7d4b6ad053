/* `flotilla placement --join`: how a fresh data directory becomes a member's. */
#ifndef FLOTILLA_CMD_PLACEMENT_JOIN_H
#define FLOTILLA_CMD_PLACEMENT_JOIN_H

#include "cmd/server/member_identity.h"
#include "rpc/grpc/loop.h"

/* Asks the members at `contacts` (host:port, comma-separated) for an id, for as long as it takes,
 * and fills in `identity`, which is not written. Runs the loop meanwhile. SHUTDOWN: somebody has
 * stopped it; anything else is a refusal for good, and `error` says why. */
enum status placement_join_cluster(struct rpc_loop *loop, const char *contacts,
                                   struct member_identity *identity, struct buf *error) MUST_CHECK;

#endif
