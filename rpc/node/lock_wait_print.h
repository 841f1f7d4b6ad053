/* A wait for a lock, as `flotilla admin contention` and the console show it. The caller has
 * redacted the wait. */
#ifndef FLOTILLA_RPC_NODE_LOCK_WAIT_PRINT_H
#define FLOTILLA_RPC_NODE_LOCK_WAIT_PRINT_H

#include "base/json.h"
#include "range/contention.h"

/* Appends one line. */
void rpc_lock_wait_print(const char *node, const struct range_contention *wait, struct buf *out);
/* Adds one object to the array `waits`. */
void rpc_lock_wait_add_json(uint64_t node_id, const struct range_contention *wait, cJSON *waits);

#endif
