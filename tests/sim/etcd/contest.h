/* The contenders for one lock, or the candidates and the observer of one election. They call any
 * router, and repeat a call that fails or that they have given up. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_CONTEST_H
#define FLOTILLA_TESTS_SIM_ETCD_CONTEST_H

#include "tests/sim/world.h"

struct contest;

struct contest *contest_new(struct sim *sim, bool elects);
void contest_stop(struct contest *contest, const struct sim_router *router); /* as in sim_guest */
/* The faults are over, and every contender has had its turn. */
bool contest_is_done(const struct contest *contest);
void contest_free(struct contest *contest); /* once it is done, and all routers have stopped */

#endif
