/* One node half fails while the real planner runs. */
#ifndef FLOTILLA_TESTS_SIM_UNFIT_H
#define FLOTILLA_TESTS_SIM_UNFIT_H

struct sim;

/* Runs the world through the fault and its end. */
void sim_unfit_run(struct sim *sim);

#endif
