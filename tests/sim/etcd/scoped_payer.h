/* A client that runs each payment several times at once under an idempotency key with a scope,
 * through any routers, and with other steps each time. It looks the key up as soon as a run is
 * answered. Its keys lie before those of the ledger. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_SCOPED_PAYER_H
#define FLOTILLA_TESTS_SIM_ETCD_SCOPED_PAYER_H

#include "tests/sim/world.h"

struct scoped_payer;

/* Each of a simulation has another number. All use the same idempotency keys. */
struct scoped_payer *scoped_payer_new(struct sim *sim, uint32_t number);
/* The faults are over, and it has checked its balances for the last time. */
bool scoped_payer_is_done(const struct scoped_payer *payer);
void scoped_payer_free(struct scoped_payer *payer); /* once it is done */

#endif
