/* Notices that a node or router is cut off from all other servers, by rpc/link/isolation.h.
 *
 * Both talk to placement about once a second, so normally this costs nothing. When placement falls
 * silent, the other servers are asked for their health, and any answer counts.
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
    void (*changed)(void *ctx, bool is_cut_off);
    void (*dismiss)(void *ctx); /* after `changed`, and again every few seconds */
    void *ctx;
};

struct isolation_watch *isolation_watch_new(const struct isolation_watch_config *config);
void isolation_watch_free(struct isolation_watch *watch);             /* NULL is fine */
bool isolation_watch_is_cut_off(const struct isolation_watch *watch); /* NULL: false */

#endif
