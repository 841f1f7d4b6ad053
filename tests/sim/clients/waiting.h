/* The scenario `waiting`. */
#ifndef FLOTILLA_TESTS_SIM_CLIENTS_WAITING_H
#define FLOTILLA_TESTS_SIM_CLIENTS_WAITING_H

#include "tests/sim/world.h"

uint64_t sim_waiting_run(struct sim *sim); /* returns the writes that were done */

#endif
