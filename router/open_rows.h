/* Clients may not name reserved rows (txn/reserved.h), except those that a layer opens to them. The
 * layer's handler sees only requests that name a reserved row, so no plain one passes through it.
 *
 * Threads: the router's. */
#ifndef FLOTILLA_ROUTER_OPEN_ROWS_H
#define FLOTILLA_ROUTER_OPEN_ROWS_H

#include "base/containers/arena.h"
#include "router/router.h"

struct router_open_rows {
    /* Whether a client may make this request. Each of its reserved rows must be one of these. */
    bool (*admits)(const struct router_request *request);
    /* Nodes check no permission on a reserved row. So a server checks, and audits, this request
     * instead, which has a plain key in the place of each. */
    struct router_request (*stand_in)(struct arena *arena, const struct router_request *request);
};

/* Whether the request names reserved rows that are open. `rows` may be NULL: none are. */
bool router_open_rows_admit(const struct router_open_rows *rows,
                            const struct router_request *request);
/* As router_submit_narrowed, but such a request passes. */
void router_open_rows_submit(const struct router_open_rows *rows, struct router *router,
                             const struct router_request *request, uint64_t now_us,
                             router_done_fn *done, void *ctx);

#endif
