/* Lets pending transfers expire. Every node has an expirer, on its router's thread, which looks
 * after the deadlines in the ranges that the node leads. Two that work at once do no harm.
 * It also gives the ledgers of these ranges their catalog entries (cataloguer.h). */
#ifndef FLOTILLA_LEDGER_JOBS_EXPIRER_H
#define FLOTILLA_LEDGER_JOBS_EXPIRER_H

#include "layers/ledger/ledger.h"

struct ledger_expirer;
struct range_store;

/* The port checks no permission. The clock is borrowed, and gives only the time of day. `seed` is
 * as for ledger_memory_new. */
struct ledger_expirer *ledger_expirer_new(const struct router_port *port, const struct clock *clock,
                                          uint64_t seed);
/* Not from a router's callback. The memory goes with the last reply. NULL is fine. */
void ledger_expirer_free(struct ledger_expirer *expirer);
/* Returns when the next turn is due. Not from a router's callback. The owner flushes the router. */
uint64_t ledger_expirer_turn(struct ledger_expirer *expirer, struct range_store *store);

#endif
