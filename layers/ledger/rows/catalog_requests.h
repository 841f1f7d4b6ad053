/* Catalog entries (catalog.h) are the only reserved rows that a client may name, since the commands
 * that change whole ledgers are clients. A server asks for the permission that the same step would
 * need on the ledger's marker. A server of release 0.6.0 refuses the key as too long.
 *
 * Threads: the router's. */
#ifndef FLOTILLA_LEDGER_ROWS_CATALOG_REQUESTS_H
#define FLOTILLA_LEDGER_ROWS_CATALOG_REQUESTS_H

#include "base/containers/arena.h"
#include "router/router.h"

/* Whether it is a plain GET or WRITE that names an entry, and no other reserved row. A write may
 * only guard an entry's version, and put a valid value. One that says `reserved` is no client's. */
bool ledger_catalog_is_requested(const struct router_request *request);
/* For the check of permissions: such a request, with each entry's marker in its place. */
struct router_request ledger_catalog_as_markers(struct arena *arena,
                                                const struct router_request *request);
/* As router_submit_narrowed, but such a request passes: a write, from cluster version 10 on. */
void ledger_catalog_submit(struct router *router, const struct router_request *request,
                           uint64_t now_us, router_done_fn *done, void *ctx);

#endif
