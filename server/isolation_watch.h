/* Notices that a node or router is cut off from all other servers, by rpc/link/isolation.h.
 *
 * Both talk to placement's leader about once a second, so normally this costs nothing. When it
 * falls silent, the nodes are asked for their health. A member that does not lead counts for
 * nothing: it may run on the same machine.
 *
 * Threads: the first loop's. */
#ifndef FLOTILLA_CMD_ISOLATION_WATCH_H
#define FLOTILLA_CMD_ISOLATION_WATCH_H

#include "base/slice.h"
#include "rpc/grpc/loop.h"

struct isolation_watch;
struct placement_client;

struct isolation_watch_config {
    struct rpc_loop *loop;
    const struct placement_client *placement;
    /* Appends "HOST:PORT," for each other node. With none, the server is never cut off. */
    void (*list_nodes)(void *ctx, struct buf *out);
    /* For a router, which has no use for a node that is itself cut off. A node takes any answer, or
     * two that were cut off would wait for each other. */
    bool needs_serving_node;
    void (*changed)(void *ctx, bool is_cut_off);
    void (*dismiss)(void *ctx); /* after `changed`, and again every few seconds */
    void *ctx;
};

struct isolation_watch *isolation_watch_new(const struct isolation_watch_config *config);
void isolation_watch_free(struct isolation_watch *watch);             /* NULL is fine */
bool isolation_watch_is_cut_off(const struct isolation_watch *watch); /* NULL: false */

#endif
