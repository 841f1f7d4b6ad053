/* The longest waits for locks on one node, in bounded memory, for the console. Not thread-safe. */
#ifndef FLOTILLA_RPC_NODE_LOCK_WAITS_H
#define FLOTILLA_RPC_NODE_LOCK_WAITS_H

#include "range/contention.h"

struct rpc_viewer;

#define RPC_LOCK_WAITS_MAX 64u
#define RPC_LOCK_WAIT_KEY_BYTES_MAX 256u

/* Zeroed: nobody waits. */
struct rpc_lock_waits {
    uint32_t total; /* including those that were not kept */
    uint32_t count, cap;
    struct rpc_lock_wait {
        struct range_contention wait;
        struct buf bytes; /* of its slices */
    } * items;            /* in no order */
};

/* Copies the wait, with its keys cut. Beyond the maximum, the shortest wait is dropped. */
void rpc_lock_waits_add(struct rpc_lock_waits *waits, const struct range_contention *wait);
/* Leaves them zeroed. */
void rpc_lock_waits_done(struct rpc_lock_waits *waits);

/* The wait without the keys that the viewer may not read. It borrows from `wait`. */
struct range_contention rpc_lock_wait_redact(const struct rpc_viewer *viewer,
                                             const struct range_contention *wait);

#endif
