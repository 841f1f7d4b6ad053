/* The scenario `slowdown`: nodes that carry half of what they can are slow for some seconds. */
#ifndef FLOTILLA_TESTS_SIM_CAPACITY_SLOWDOWN_H
#define FLOTILLA_TESTS_SIM_CAPACITY_SLOWDOWN_H

#include "tests/sim/world.h"

bool sim_slows_down(const struct sim *sim);
/* It makes a cluster of its own (cluster.h). Of `sim` it uses the seed, the notes and the rules. */
void sim_slowdown_run(struct sim *sim, struct sim_result *ret_result);

#endif
