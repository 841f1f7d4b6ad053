/* A client that runs each payment several times at once under one idempotency key, through any
 * routers, and with other steps each time. Its keys lie before those of the ledger. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_REPEATER_H
#define FLOTILLA_TESTS_SIM_ETCD_REPEATER_H

#include "tests/sim/world.h"

struct repeater;

struct repeater *repeater_new(struct sim *sim);
/* The faults are over, and it has checked its balance for the last time. */
bool repeater_is_done(const struct repeater *repeater);
void repeater_free(struct repeater *repeater); /* once it is done */

#endif
