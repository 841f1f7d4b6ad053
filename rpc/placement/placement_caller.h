/* Where a call to placement comes from. Texts are in the arena, and empty if that is not known. */
#ifndef FLOTILLA_RPC_PLACEMENT_CALLER_H
#define FLOTILLA_RPC_PLACEMENT_CALLER_H

#include "base/containers/arena.h"
#include "placement/router_poll.h"

struct rpc_call;

const char *placement_host_of(const struct rpc_call *call, struct arena *arena);
const char *placement_connection_of(const struct rpc_call *call, struct arena *arena);
/* Also borrows from the call. */
struct placement_caller placement_caller_of(const struct rpc_call *call, struct arena *arena);

#endif
