/* An operator who pauses, moves, damages and repairs a ledger beside its clients (payers.h). Each
 * run of the copier is killed at some request, and started again. */
#ifndef FLOTILLA_TESTS_SIM_LEDGER_REPAIRS_H
#define FLOTILLA_TESTS_SIM_LEDGER_REPAIRS_H

#include "tests/sim/backup/site.h"

struct repairs *repairs_new(struct site *site);
/* Heals the cluster after the seed's time, and returns when all calls are answered. */
void repairs_run(struct repairs *repairs);
void repairs_judge(struct repairs *repairs); /* the cluster is at rest */
/* After site_close. Returns the number of calls. */
uint64_t repairs_free(struct repairs *repairs);

#endif
