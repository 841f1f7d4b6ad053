/* The scenario `standby`, as the rest of the simulator sees it. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_STANDBY_STANDBY_H
#define FLOTILLA_TESTS_SIM_BACKUP_STANDBY_STANDBY_H

#include "tests/sim/world.h"

/* Runs the world to its end. Its cluster is the standby, and the primary is its neighbour. Returns
 * how many requests the primary's clients made. */
uint64_t sim_standby_run(struct sim *sim);

#endif
