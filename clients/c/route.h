/* Where a client's requests go: to routers, or through a router of its own straight to the nodes.
 * Requests and replies are those of router/router.h either way.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_LIBRARY_ROUTE_H
#define FLOTILLA_RPC_LIBRARY_ROUTE_H

#include "router/interactive/interactive.h"
#include "rpc/grpc/loop.h"

struct library_route;

struct library_route_config {
    const char *addresses; /* comma-separated; they outlive the route */
    bool own_router;       /* they are placement's; else those of routers or nodes */
    bool fail_fast;        /* while nobody takes the connection, requests fail instead of waiting */
    bool insecure;         /* as for kv_leaders_new */
};

/* INVALID with a sentence: an address is unreadable. */
enum status library_route_new(struct rpc_loop *loop, const struct library_route_config *config,
                              struct buf *error, struct library_route **ret_route) MUST_CHECK;
/* Answers what is under way first: UNKNOWN or UNAVAILABLE. Not within a callback. NULL is fine. */
void library_route_free(struct library_route *route);

/* What is submitted there leaves with the next turn of the loop. */
struct router_port library_route_port(struct library_route *route);
struct router *library_route_router(struct library_route *route); /* NULL: it has none of its own */

/* A router has taken the connection, or placement has told the range map. */
bool library_route_ready(const struct library_route *route);
/* Why it is not ready, as far as it knows: UNAVAILABLE, BUSY or DENIED, and a sentence is
 * appended to `why`. Otherwise OK. */
enum router_code library_route_failure(const struct library_route *route, struct buf *why);
/* For a callback that will take long: what was submitted leaves now, unless the router is its own.
 */
void library_route_flush(struct library_route *route);
/* Hurries what goes on behind the answers. True: nothing is under way. */
bool library_route_drain(struct library_route *route);

#endif
