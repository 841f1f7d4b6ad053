/* Runs a node's expirer (layers/ledger/jobs/expirer.h) on the loop of the node's first router.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_LEDGER_RPC_EXPIRY_H
#define FLOTILLA_LEDGER_RPC_EXPIRY_H

#include "range/store.h"
#include "router/router.h"
#include "rpc/grpc/loop.h"

/* It must stay in place until the router is freed, which may hold the expirer's last requests. */
struct ledger_expiry {
    struct rpc_loop *loop;
    struct router *router;
    struct range_store *store;
    struct ledger_expirer *expirer; /* NULL: it does not run */
    struct rpc_timer timer;
};

void ledger_expiry_start(struct ledger_expiry *expiry, struct rpc_loop *loop, struct router *router,
                         struct range_store *store);
/* Before range_store_free. A zeroed one is fine. */
void ledger_expiry_stop(struct ledger_expiry *expiry);

#endif
