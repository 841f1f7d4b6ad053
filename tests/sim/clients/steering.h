/* An administrator who gets in placement's way while machines come and go (fates.c). She isolates
 * prefixes, and orders merges whose target then dies. */
#ifndef FLOTILLA_TESTS_SIM_CLIENTS_STEERING_H
#define FLOTILLA_TESTS_SIM_CLIENTS_STEERING_H

#include "tests/sim/world.h"

/* Wishes another isolated prefix, or none. */
void sim_steering_isolate(struct sim *sim);
/* Wishes a merge, and the death of the node that its first replica moves to. */
void sim_steering_merge(struct sim *sim);
/* Passes the wishes on. The member is running, and believes that it leads. */
void sim_steering_tell(struct sim_member *leader);
bool sim_steering_fulfilled(const struct sim *sim, const struct sim_member *leader);

#endif
