/* Writes under an idempotency key (docs/internals/transactions.md, "Idempotency keys").
 * Threads: the router's, inside an entry point. */
#ifndef FLOTILLA_ROUTER_ONCE_ONCE_H
#define FLOTILLA_ROUTER_ONCE_ONCE_H

#include "router/router.h"

/* As router_coordinator_submit, for a WRITE that has `once`. */
void router_once_submit(struct router *router, const struct router_request *request,
                        router_done_fn *done, void *ctx);
/* Likewise for a GET that has `once`. */
void router_once_look_up(struct router *router, const struct router_request *request,
                         router_done_fn *done, void *ctx);

/* Whether a run that was made in plaintext, and so under no name, may have left a record that has
 * not expired, or may still leave one. Only then does a user's run look for such a record. */
bool router_may_have_plaintext_runs(const struct router *router);

#endif
