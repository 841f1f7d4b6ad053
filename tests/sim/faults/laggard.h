/* One range falls behind on one node, while its neighbours there go on. Whatever a replica reads of
 * them then differs from node to node. */
#ifndef FLOTILLA_TESTS_SIM_LAGGARD_H
#define FLOTILLA_TESTS_SIM_LAGGARD_H

#include "tests/sim/world.h"

/* For a while, or until the network heals, the node loses all Raft messages of the range. */
void sim_laggard_hold(struct sim *sim, struct sim_node *node, uint64_t range_id, uint64_t for_us);
/* What the node gets of a Raft frame: the frame itself, or a part of it in `kept`. */
struct slice sim_laggard_filter(const struct sim_node *to, struct slice frame, struct buf *kept);

#endif
