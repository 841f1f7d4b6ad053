/* The markers (layers/ledger/rows/marker.h) in the ranges that a node leads, for the status. The
 * node seeks once for each ledger, in its own replicas, so that no range wakes up. A call of
 * Node/Status does a bounded part of that.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_LEDGER_RPC_PAUSED_LEDGERS_H
#define FLOTILLA_LEDGER_RPC_PAUSED_LEDGERS_H

#include "rpc/node/node_service.h"

struct Flotilla__V1__PausedLedgers;

/* In the arena. NULL: the engine has failed. */
struct Flotilla__V1__PausedLedgers *ledger_find_paused(const struct rpc_node_search *search,
                                                       struct arena *arena);
/* The same, as the answer of Node/Status. */
rpc_node_search_fn ledger_answer_search;

#endif
