/* Leases and holds in other writes, such as the commits of router/interactive/interactive.h. */
#ifndef FLOTILLA_LEASES_WRITE_H
#define FLOTILLA_LEASES_WRITE_H

#include "leases/leases.h"

/* The request, with lease_attach applied to a copy of its command in `arena`. A transaction's port
 * passes every request through this. One that names no lease is returned as it is. */
struct router_request lease_attach_request(const struct router_request *request,
                                           struct arena *arena);

/* In place of router_submit_narrowed, for a WRITE with `hold_ends`. If a hold is not open, the
 * outcome is HOLD_ENDED. A give-back or step that is refused refuses the whole write, with the
 * number of the command's operations as its index. `env` needs no `random`. */
void lease_end_holds(const struct lease_env *env, const struct router_request *request,
                     router_done_fn *done, void *ctx);

#endif
