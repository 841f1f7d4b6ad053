/* The scenario `etcd` (README.md). */
#ifndef FLOTILLA_TESTS_SIM_ETCD_ETCD_H
#define FLOTILLA_TESTS_SIM_ETCD_ETCD_H

#include "tests/sim/world.h"

/* Runs the world, and returns the number of requests. */
uint64_t sim_etcd_run(struct sim *sim);

#endif
