/* The scenario `ledger`: accounts and transfers in one cluster, and then in a second one. */
#ifndef FLOTILLA_TESTS_SIM_LEDGER_RUN_H
#define FLOTILLA_TESTS_SIM_LEDGER_RUN_H

#include "tests/sim/world.h"

static inline bool sim_keeps_ledger(const struct sim *sim) {
    return strcmp(sim->options.scenario, "ledger") == 0;
}

uint64_t sim_ledger_run(struct sim *sim); /* returns the number of calls */

#endif
