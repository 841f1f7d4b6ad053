/* For log lines that others can cause at will, and could fill the disk with: at most one of a kind
 * in RPC_REFUSALS_LOG_INTERVAL_US.
 *
 * Threads: any. */
#ifndef FLOTILLA_RPC_LOG_THROTTLE_H
#define FLOTILLA_RPC_LOG_THROTTLE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "rpc/limits.h"

/* Zeroed, it admits the first line. */
struct rpc_log_throttle {
    _Atomic uint64_t next_us; /* monotonic */
};

/* True: the caller writes its line, and nobody else does for an interval. */
static inline bool rpc_log_throttle_admits(struct rpc_log_throttle *throttle, uint64_t now_us) {
    uint64_t due_us = atomic_load(&throttle->next_us);
    return now_us >= due_us &&
           atomic_compare_exchange_strong(&throttle->next_us, &due_us,
                                          now_us + RPC_REFUSALS_LOG_INTERVAL_US);
}

#endif
