/* The routers that report to placement, for the commands that ask them or tell of them.
 * Threads: the loop's, outside of a turn. */
#ifndef FLOTILLA_CMD_ADMIN_ROUTER_LIST_H
#define FLOTILLA_CMD_ADMIN_ROUTER_LIST_H

#include "base/containers/arena.h"
#include "rpc/grpc/client.h"

struct listed_router {
    const char *address;
    bool is_silent; /* it has stopped reporting */
    bool is_insecure;
    uint64_t certificate_expiry_s; /* Unix time; 0: it has not told */
};

struct router_list {
    struct listed_router *items;
    size_t count, cap;
    uint64_t complete_in_ms; /* not 0: placement's leader is new, and some may be missing */
    enum rpc_code code; /* not OK: no member has given the whole list, and `problem` says why */
    struct buf problem;
    struct arena arena;
};

/* Asks the members in `placement` in turn, each for `timeout_us`. The caller frees the list. */
void router_list_fetch(struct rpc_loop *loop, const char *placement, uint64_t timeout_us,
                       struct router_list *ret_list);
void router_list_done(struct router_list *list);

#endif
