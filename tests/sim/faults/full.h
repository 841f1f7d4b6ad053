/* All disks are down to their reserve, and deleting keys is the way out. */
#ifndef FLOTILLA_TESTS_SIM_FULL_H
#define FLOTILLA_TESTS_SIM_FULL_H

struct sim;

/* Runs a world that is healed and at rest, and has a retention, through the fault and its end. */
void sim_full_run(struct sim *sim);

#endif
