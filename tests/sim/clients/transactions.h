/* Clients of interactive transactions (bench/append.h), in the scenario that has them. */
#ifndef FLOTILLA_TESTS_SIM_TRANSACTIONS_H
#define FLOTILLA_TESTS_SIM_TRANSACTIONS_H

#include "tests/sim/world.h"

void sim_transactions_start(struct sim *sim);
void sim_transactions_free(struct sim *sim);
void sim_transactions_cut(struct sim *sim, struct buf *out); /* a key between two of their lists */
void sim_transactions_finish(struct sim *sim);               /* none begins any more */
bool sim_transactions_idle(const struct sim *sim);
void sim_transactions_verify_begin(struct sim *sim);
void sim_transactions_judge(struct sim *sim);

#endif
