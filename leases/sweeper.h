/* Deletes the reserved rows that are kept for the window of request ids: the ends of holds, and the
 * records of idempotency keys. Every node has a sweeper, on its router's thread, which looks after
 * the ranges that the node leads. Two that work on one range do no harm. */
#ifndef FLOTILLA_LEASES_SWEEPER_H
#define FLOTILLA_LEASES_SWEEPER_H

#include "leases/leases.h"

struct lease_sweeper;
struct range_store;

struct lease_sweeper *lease_sweeper_new(const struct lease_env *env);
/* Not from a router's callback. NULL is fine. */
void lease_sweeper_free(struct lease_sweeper *sweeper);
/* A row goes once its version is older than `window_ms` by the oracle's clock. Returns when the
 * next turn is due. Not from a router's callback. The owner flushes the router. */
uint64_t lease_sweeper_turn(struct lease_sweeper *sweeper, struct range_store *store,
                            uint64_t window_ms);

#endif
