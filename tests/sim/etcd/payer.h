/* A client that makes pending transfers, through any router. It confirms each wholly or in part,
 * extends it, releases it or lets it lapse, and then compares what it is told of the hold with the
 * two balances. Its keys lie before those of the ledger. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_PAYER_H
#define FLOTILLA_TESTS_SIM_ETCD_PAYER_H

#include "tests/sim/world.h"

#define PAYER_WINDOW_MS UINT64_C(2000) /* for the sweepers */

struct payer;

struct payer *payer_new(struct sim *sim);
/* The faults are over, and it has seen its last hold end. */
bool payer_is_done(const struct payer *payer);
void payer_free(struct payer *payer); /* once it is done */

#endif
