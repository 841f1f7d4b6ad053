/* Clients that keep paying, and repeating old ids, while an operator copies and repairs their
 * ledger. They judge only by what they were told, since a repair rewrites the disks' history. */
#ifndef FLOTILLA_TESTS_SIM_LEDGER_PAYERS_H
#define FLOTILLA_TESTS_SIM_LEDGER_PAYERS_H

#include "tests/layers/ledger/snapshot.h"
#include "tests/sim/backup/site.h"

struct payers *payers_start(struct site *site); /* returns when their accounts are open */
void payers_stop(struct payers *payers);        /* returns when all calls are answered */
void payers_judge(struct payers *payers, const struct ledger_snapshot *last);
uint64_t payers_free(struct payers *payers); /* returns the number of answers */

#endif
