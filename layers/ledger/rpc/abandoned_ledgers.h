/* Counts the ledgers whose marker's command has died (layers/ledger/rows/marker.h), for an alert.
 * The node searches the ranges that it leads every few seconds, as for the status
 * (paused_ledgers.h).
 *
 * Its wall clock may differ from the oracle. So a marker's age is the time for which the node has
 * seen the same version.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_LEDGER_RPC_ABANDONED_LEDGERS_H
#define FLOTILLA_LEDGER_RPC_ABANDONED_LEDGERS_H

#include "base/telemetry/metrics.h"
#include "range/store.h"
#include "rpc/grpc/loop.h"

#define LEDGER_METRICS(X)                  \
    X(ledgers_abandoned, GAUGE, "ledgers", \
      "ledgers, in ranges that this node leads, that an interrupted command has left paused")

METRICS_DECLARE(LEDGER_METRICS)
void ledger_metrics_register(void); /* once per process, before threads start */

struct ledger_watch;

/* Borrows all three. */
struct ledger_watch *ledger_watch_new(struct rpc_loop *loop, struct range_store *store,
                                      struct storage_engine *engine);
void ledger_watch_free(struct ledger_watch *watch); /* NULL is fine */

#endif
