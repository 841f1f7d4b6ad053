/* An outage that outlasts every window of time, in the middle of a sale. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_OUTAGE_H
#define FLOTILLA_TESTS_SIM_ETCD_OUTAGE_H

#include "tests/sim/world.h"

/* Needs a healthy cluster whose other clients are done, since their request ids will expire. The
 * routers must run the nodes' reapers and collectors of records. */
void sim_outage_run(struct sim *sim);

#endif
