/* The scenario `erasure`, which runs range/eraser/. */
#ifndef FLOTILLA_TESTS_SIM_CLIENTS_ERASURE_H
#define FLOTILLA_TESTS_SIM_CLIENTS_ERASURE_H

#include "tests/sim/world.h"

static inline bool sim_erases(const struct sim *sim) {
    return strcmp(sim->options.scenario, "erasure") == 0;
}

void sim_erasure_configure(struct sim *sim);
uint64_t sim_erasure_run(struct sim *sim); /* returns the number of questions to nodes */

#endif
