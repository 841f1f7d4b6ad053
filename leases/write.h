/* Leases in interactive transactions (router/interactive/interactive.h). */
#ifndef FLOTILLA_LEASES_WRITE_H
#define FLOTILLA_LEASES_WRITE_H

#include "router/router.h"

/* The request, with lease_attach applied to a copy of its command in `arena`. A transaction's port
 * passes every request through this. One that names no lease is returned as it is. */
struct router_request lease_attach_request(const struct router_request *request,
                                           struct arena *arena);

#endif
