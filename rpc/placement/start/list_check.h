/* A server or command asks all the placement members that it was given which cluster they serve. */
#ifndef FLOTILLA_RPC_PLACEMENT_START_LIST_CHECK_H
#define FLOTILLA_RPC_PLACEMENT_START_LIST_CHECK_H

#include "base/slice.h"
#include "base/status.h"
#include "rpc/grpc/loop.h"

/* `cluster_id` is the server's own; if it is 0, it becomes that of the answers. Members of other
 * clusters are logged. MISMATCH: the server cannot tell which answers are its own cluster's.
 * INVALID: an address is malformed. `error` explains both. Runs the loop for up to a second.
 * A command gives NULL: it logs nothing, and waits only briefly after the first answer. */
enum status placement_list_check(struct rpc_loop *loop, const char *addresses,
                                 _Atomic uint64_t *cluster_id, struct buf *error) MUST_CHECK;

#endif
