/* An operator starts copies of the cluster's directories, while the original is hurt. */
#ifndef FLOTILLA_TESTS_SIM_COPIES_H
#define FLOTILLA_TESTS_SIM_COPIES_H

struct sim;

/* Runs the world through the lives of several copies. */
void sim_copies_run(struct sim *sim);

#endif
