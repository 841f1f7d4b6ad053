/* The scenario `duplicates`. */
#ifndef FLOTILLA_TESTS_SIM_DUPLICATES_RUN_H
#define FLOTILLA_TESTS_SIM_DUPLICATES_RUN_H

#include "tests/sim/world.h"

/* Runs the world. Returns the number of late duplicates. */
uint64_t sim_duplicates_run(struct sim *sim);

#endif
