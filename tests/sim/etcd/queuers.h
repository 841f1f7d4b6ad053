/* Waiters for one of Flotilla's own locks. They call any router, in short rounds. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_QUEUERS_H
#define FLOTILLA_TESTS_SIM_ETCD_QUEUERS_H

#include "tests/sim/world.h"

struct queuers;

struct queuers *queuers_new(struct sim *sim);
void queuers_stop(struct queuers *all, const struct sim_router *router); /* as in sim_guest */
/* The faults are over, and every waiter has had its turn or given up. */
bool queuers_are_done(const struct queuers *all);
void queuers_free(struct queuers *all); /* once they are done, and all routers have stopped */

#endif
