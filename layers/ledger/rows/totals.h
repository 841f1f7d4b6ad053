/* Adds up the totals of a trial balance: of accounts at a server, and of pages at a client. */
#ifndef FLOTILLA_LEDGER_ROWS_TOTALS_H
#define FLOTILLA_LEDGER_ROWS_TOTALS_H

#include "layers/ledger/ledger.h"

/* Zeroed, it is empty. */
struct ledger_totals {
    uint32_t count, capacity;
    struct ledger_total *items; /* by currency, decimals and prefix */
};

/* Adds each of `added` to the total of its currency and prefix. New totals and their texts are
 * copied into the arena. False: a sum does not fit into 128 bits; that one and the rest are not
 * added. */
bool ledger_totals_add(struct arena *arena, struct ledger_totals *totals,
                       const struct ledger_total *added, uint32_t count) MUST_CHECK;

#endif
