/* The scenario `overload`: far more transfers than the nodes can apply. */
#ifndef FLOTILLA_TESTS_SIM_OVERLOAD_H
#define FLOTILLA_TESTS_SIM_OVERLOAD_H

#include "tests/sim/world.h"

/* Runs the whole scenario, and returns the number of transfers that were done. */
uint64_t sim_overload_run(struct sim *sim);

#endif
