/* Forwarded writes. A real node gathers them in a router of its own. Here every node borrows the
 * router that has not sent them, which is killed, paused and cut off like any host. */
#ifndef FLOTILLA_TESTS_SIM_GATHERER_H
#define FLOTILLA_TESTS_SIM_GATHERER_H

#include "tests/sim/world.h"

void sim_gatherer_send(const struct sim_router *from, uint64_t node_id, struct slice frame);
/* A SIM_FORWARDS or a SIM_FORWARD_REPLIES. */
void sim_gatherer_receive(struct sim_router *router, const struct sim_message *message);

#endif
