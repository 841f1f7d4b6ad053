/* The markers (layers/ledger/rows/marker.h) in the ranges that a node leads, for the status. The
 * node seeks once for each ledger, in its own replicas, so that no range wakes up. A call of
 * Node/Status does a bounded part of that.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_NODE_PAUSED_LEDGERS_H
#define FLOTILLA_RPC_NODE_PAUSED_LEDGERS_H

#include "flotilla/v1/node.pb-c.h"
#include "range/store.h"
#include "rpc/security/viewer.h"

struct rpc_ledger_search {
    struct range_store *store;
    struct storage_engine *engine;
    const struct rpc_viewer *viewer;
    struct slice from;
};

/* In the arena. NULL: the engine has failed. */
Flotilla__V1__PausedLedgers *rpc_node_find_paused_ledgers(const struct rpc_ledger_search *search,
                                                          struct arena *arena);

#endif
