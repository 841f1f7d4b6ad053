/* The rule by which a ledger chooses amounts. These functions are pure; chooser.h applies them.
 *
 * A *source* is a leg that says UP_TO or ALL. A *sweep* is an ALL in a currency that has a REST.
 * Each currency is settled by itself:
 *
 * 1. A source's *room* is its available amount above its floor, and 0 at or below that. An account
 *    without a floor counts as having the floor 0.
 * 2. The sources give their room in the order of the legs. UP_TO gives at most its amount.
 * 3. If the fixed legs sum to a credit, the sources stop once they have covered it. A sweep does
 *    not. Every source stops when all debits together reach LEDGER_AMOUNT_MAX.
 * 4. REST gets what balances the currency, and is then judged like a fixed leg. Beside a sweep it
 *    never pays.
 * 5. The transfer lacks funds if a currency is not covered, or if no leg of any currency
 *    moves anything. The decline names the last source of that currency, or of all.
 *
 * A leg that gets 0 stays in the record. States and `forced` change no amount: a frozen source that
 * has something to give declines the transfer unless that is forced, and the sources of a forced
 * transfer still stop at their floors. A decline for a state comes before one by rule 5. */
#ifndef FLOTILLA_LEDGER_CALLS_CHOICE_H
#define FLOTILLA_LEDGER_CALLS_CHOICE_H

#include "layers/ledger/ledger.h"

struct ledger_chosen {
    txn_amount amount;
    bool is_exhausted; /* a source that would have given more, if it had more */
};

static inline bool ledger_leg_is_source(const struct ledger_leg *leg) {
    return leg->choice == LEDGER_CHOICE_UP_TO || leg->choice == LEDGER_CHOICE_ALL;
}

bool ledger_has_choices(const struct ledger_transfer *transfer);

/* For a transfer that has choices, in place of the checks that its legs sum to zero. The second
 * follows the first, and takes the terms of each leg. False: `error` has a sentence. */
bool ledger_validate_choices(const struct ledger_transfer *transfer, struct buf *error);
bool ledger_validate_choices_balance(const struct ledger_transfer *transfer,
                                     const struct ledger_terms *terms, struct buf *error);

/* Of a transfer that has passed both. The arrays have an item for each leg, and `available` counts
 * only for sources. Returns the cause NONE or INSUFFICIENT_FUNDS, and fills `chosen` either way. */
struct ledger_decline ledger_choose(const struct ledger_transfer *transfer,
                                    const struct ledger_terms *terms, const txn_amount *available,
                                    struct ledger_chosen *chosen);

#endif
