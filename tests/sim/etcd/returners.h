/* Watchers that return when all is over, each to a few keys and from some old timestamp. Most of
 * those lie below the safe points by then. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_RETURNERS_H
#define FLOTILLA_TESTS_SIM_ETCD_RETURNERS_H

#include "tests/sim/backup/model.h"

struct returners;

/* The model is complete, has nothing above `last_ts`, and outlives them. */
struct returners *returners_new(struct sim_router *router, const struct model *model,
                                uint64_t last_ts);
/* As in sim_guest. */
uint64_t returners_turn(struct returners *returners, uint64_t host_us);
void returners_stop(struct returners *returners);
/* Whether each has been told everything, or "compacted". */
bool returners_are_done(const struct returners *returners);
void returners_free(struct returners *returners);

#endif
