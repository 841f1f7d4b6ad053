/* Writes with a ttl, in a cluster whose rows cannot have deadlines yet (docs/internals/expiry.md).
 * Threads: the router's, inside an entry point. */
#ifndef FLOTILLA_ROUTER_EXPIRING_EXPIRING_H
#define FLOTILLA_ROUTER_EXPIRING_EXPIRING_H

#include "router/router.h"

struct router_expiring;

struct router_expiring *router_expiring_new(void);
void router_expiring_free(struct router_expiring *expiring); /* once no call is outstanding */

/* As router_coordinator_submit, for any request. Before cluster version 11, each key with a ttl is
 * attached to a shared lease. The write's anchor, its fingerprint and its outcome do not depend on
 * which. */
void router_expiring_submit(struct router *router, const struct router_request *request,
                            router_done_fn *done, void *ctx);

#endif
