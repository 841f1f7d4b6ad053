/* Buyers who hold seats of one show in waves, so that they form groups and lapse in batches. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_BUYERS_H
#define FLOTILLA_TESTS_SIM_ETCD_BUYERS_H

#include "tests/sim/world.h"

struct buyers;

/* They buy while the cluster is hurt, and then count the seats. The routers must run reapers. */
struct buyers *buyers_new(struct sim *sim);
bool buyers_are_done(const struct buyers *buyers);
void buyers_free(struct buyers *buyers); /* when they are done */

#endif
