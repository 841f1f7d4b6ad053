/* The scenario `backup`, as the rest of the simulator sees it. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_BACKUP_H
#define FLOTILLA_TESTS_SIM_BACKUP_BACKUP_H

#include "tests/sim/world.h"

/* Runs the world to its end, by which time the cluster is another one. Returns how many requests
 * its clients made. */
uint64_t sim_backup_run(struct sim *sim);

#endif
