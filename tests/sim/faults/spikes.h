/* The scenario `spikes`: all nodes' syncs take 200 to 400 ms at once, as on shared storage. */
#ifndef FLOTILLA_TESTS_SIM_SPIKES_H
#define FLOTILLA_TESTS_SIM_SPIKES_H

#include "tests/sim/world.h"

void sim_spikes_configure(struct sim *sim);
/* Runs the time of faults. The disks are still slow when it returns. */
void sim_spikes_run(struct sim *sim);
/* A client's write that was sent then has failed. */
void sim_spikes_write_failed(struct sim *sim, uint64_t sent_us, const struct router_reply *reply);

#endif
