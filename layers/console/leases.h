/* A node's part of the view of leases, locks and holds. Placement may read no rows, so its leader
 * asks one node, which surveys them through its router and redacts the result for each viewer.
 * Threads: the loop thread. */
#ifndef FLOTILLA_CONSOLE_LEASES_H
#define FLOTILLA_CONSOLE_LEASES_H

#include "router/router.h"
#include "rpc/placement/console_service.h"

struct console_leases;

/* To a server that has not started yet. It refuses all questions until console_leases_start. */
struct console_leases *console_leases_new(struct rpc_loop *loop, struct rpc_server *server);
void console_leases_start(struct console_leases *leases, struct router *router);
/* Stop before the router is freed, and free afterwards. NULL is fine for both. */
void console_leases_stop(struct console_leases *leases);
void console_leases_free(struct console_leases *leases);

#endif
