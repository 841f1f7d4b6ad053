/* The scenario `spikes`: all nodes' syncs take 200 to 400 ms at once, as on shared storage. */
#ifndef FLOTILLA_TESTS_SIM_SPIKES_H
#define FLOTILLA_TESTS_SIM_SPIKES_H

#include "tests/sim/world.h"

void sim_spikes_configure(struct sim *sim);
/* Runs the time of faults. The disks are still slow when it returns. */
void sim_spikes_run(struct sim *sim);

#endif
