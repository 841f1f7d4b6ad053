/* The scenario `breaks`: an unsafe recovery loses writes that a backup and a feed have. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_BREAKS_H
#define FLOTILLA_TESTS_SIM_BACKUP_BREAKS_H

#include "tests/sim/world.h"

/* Runs the world to its end. Returns how many requests its clients made. */
uint64_t sim_breaks_run(struct sim *sim);

#endif
