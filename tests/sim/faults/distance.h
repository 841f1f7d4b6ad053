/* The scenario `distance`: placement is far from all nodes, and nothing fails. */
#ifndef FLOTILLA_TESTS_SIM_FAULTS_DISTANCE_H
#define FLOTILLA_TESTS_SIM_FAULTS_DISTANCE_H

#include "tests/sim/world.h"

/* Runs the whole scenario, and returns the number of requests that were served. */
uint64_t sim_distance_run(struct sim *sim);

#endif
