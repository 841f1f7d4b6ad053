/* The scenario `bulk`: large writes over slow links. */
#ifndef FLOTILLA_TESTS_SIM_BULK_H
#define FLOTILLA_TESTS_SIM_BULK_H

#include "tests/sim/world.h"

/* Runs the whole scenario, and returns the number of writes that were done. */
uint64_t sim_bulk_run(struct sim *sim);

#endif
