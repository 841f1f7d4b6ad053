/* If a client cannot write for long, status says why. */
#ifndef FLOTILLA_TESTS_SIM_RULES_HEALTH_H
#define FLOTILLA_TESTS_SIM_RULES_HEALTH_H

struct sim;

/* Runs the world, in some seeds. All must be well before, and is again afterwards. */
void sim_rules_try_half_failure(struct sim *sim);

#endif
