/* The nodes and routers that `flotilla admin activity` asks, all at once.
 * Threads: the loop's, outside of a turn. */
#ifndef FLOTILLA_CMD_ADMIN_ACTIVITY_SERVERS_H
#define FLOTILLA_CMD_ADMIN_ACTIVITY_SERVERS_H

#include "cmd/admin/admin_ask.h"
#include "rpc/activity/client.h"

struct activity_server {
    struct activity_servers *all;
    char *label, *address; /* "node 3", "router", "server"; both in the arena */
    bool is_silent;        /* a router that has stopped reporting to placement */
    bool has_failed;       /* it is asked no more */
    struct rpc_activity_asker asker;
};

/* Its owner sets the first group, and zeroes the rest. */
struct activity_servers {
    struct admin_asker *placement;
    void *ctx;
    void (*listed)(void *ctx, const struct activity_server *server,
                   const struct rpc_activity_listed *activity);
    void (*ended)(void *ctx, uint64_t id, bool commits);
    cJSON *unanswered; /* an array, which gets {server, address, problem} */

    struct activity_server *items;
    size_t count, cap, waiting;
    bool is_over;
    bool is_denied; /* a server has refused the caller */
    struct arena arena;
};

/* Each failure is added to `unanswered`, and said on standard error; a denial only once. */
void activity_servers_find(struct activity_servers *servers, const char *placement, bool by_name);
void activity_servers_give(struct activity_servers *servers, const char *addresses);
void activity_servers_list(struct activity_servers *servers);
void activity_servers_end(struct activity_servers *servers,
                          const struct rpc_activity_target *targets, size_t count);
void activity_servers_done(struct activity_servers *servers);

#endif
