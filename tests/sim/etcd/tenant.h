/* A client that takes leases and holds in turn, through any router, and renews or confirms them at
 * about the time when they run out. Its keys lie before those of the ledger. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_TENANT_H
#define FLOTILLA_TESTS_SIM_ETCD_TENANT_H

#include "leases/leases.h"
#include "tests/sim/world.h"

struct tenant;

struct lease_env tenant_env(struct sim_router *router);
struct tenant *tenant_new(struct sim *sim, uint32_t number);
/* The faults are over, and it has seen its last lease or hold end. */
bool tenant_is_done(const struct tenant *tenant);
void tenant_free(struct tenant *tenant); /* once it is done */

#endif
