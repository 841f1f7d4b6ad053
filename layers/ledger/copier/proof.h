/* The check (ledger/check/check.h) as the copier needs it: a verdict, and one finding to name.
 * Private to ledger/copier/. */
#ifndef FLOTILLA_LEDGER_COPIER_PROOF_H
#define FLOTILLA_LEDGER_COPIER_PROOF_H

#include "layers/ledger/check/check.h"

/* Zeroed, but for the first two. It must not move. */
struct ledger_proof {
    struct slice ledger;
    uint64_t seed;
    struct ledger_check *check; /* NULL until the first row */
    struct buf finding;         /* the first */
    bool is_unsound;
};

void ledger_proof_take(struct ledger_proof *proof, const struct range_row *row);
/* Of a row that has yet to be written. */
void ledger_proof_take_unwritten(struct ledger_proof *proof, struct slice key, struct slice value);
/* Sets `is_unsound`. False: it could name a finding if it took the same rows once more. */
bool ledger_proof_end(struct ledger_proof *proof);
const char *ledger_proof_finding(struct ledger_proof *proof);
void ledger_proof_clear(struct ledger_proof *proof); /* frees its memory; it stays valid */

#endif
