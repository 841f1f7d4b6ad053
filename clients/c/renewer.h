/* Keeps locks for update alive while the program is outside of the library: a thread with a
 * connection of its own. So they outlive neither the process nor a long pause of it.
 *
 * A locked interval is kept by the router that hears of it, and this connection may have another
 * router than the library's. So it claims each interval at once, and releases it itself.
 *
 * Private to the library. Threads: that of the library's connection. */
#ifndef FLOTILLA_RPC_LIBRARY_RENEWER_H
#define FLOTILLA_RPC_LIBRARY_RENEWER_H

#include "base/containers/list.h"
#include "clients/c/route.h"
#include "router/claims/interval_set.h"

struct library_renewer;

/* Of one transaction; its fields are the renewer's. Zeroed: not renewed. */
struct library_renewal {
    struct list_node link;
    struct router_request request;
    struct range_claim claim;
    struct router_interval_set intervals; /* borrowed from the transaction */
    uint64_t deadline_us;
    bool seen; /* by an earlier round */
    /* So that a server can tell whether the transaction is idle: */
    _Atomic bool is_in_step, has_stepped;
    _Atomic enum reason ended; /* why a server has refused it; then `text` is set */
    char text[256];
};

/* Borrows both. It takes TLS and the name from `owner`. The thread begins with the first lock. */
struct library_renewer *library_renewer_new(const struct library_route_config *route,
                                            const struct rpc_loop *owner);
void library_renewer_free(struct library_renewer *renewer); /* NULL is fine */
void library_renewer_move(struct library_renewer *renewer); /* `route` has other addresses now */
/* Before a step that asks a server. If one has ended the transaction, that is passed on to it. */
void library_renewer_begin_step(struct library_renewal *renewal, struct router_txn *txn);
/* After each step. From now on renews what the transaction holds now. NULL: nothing; say so before
 * it is freed. */
void library_renewer_set(struct library_renewer *renewer, struct library_renewal *renewal,
                         struct router_txn *txn);

#endif
