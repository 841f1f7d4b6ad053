/* Matches rows that lie far apart, in bounded memory. Private to ledger/check/.
 *
 * A row states a fact with a positive weight, and the rows that call for it state the same fact
 * with a negative one. Each fact has a seeded hash of 128 bits, which also chooses its bucket. A
 * bucket sums hashes times weights, so in a sound ledger every bucket ends at zero. The second pass
 * keeps the facts of the buckets that did not, and so finds those whose weights do not cancel. */
#ifndef FLOTILLA_LEDGER_CHECK_FACTS_H
#define FLOTILLA_LEDGER_CHECK_FACTS_H

#include "layers/ledger/rows/rows.h"

/* Fields that a kind of row lacks are zero. */
struct ledger_fact {
    /* AVAILABLE and HELD stand for an entry of that journal, and END for a step of a pending
     * transfer. END with an account is weighted by how the steps have changed its debit. */
    enum ledger_row row;
    struct slice account, transfer;
    struct slice other; /* END: the step; REVERSAL: the reversal */
    enum ledger_kind kind;
    uint64_t version; /* DEADLINE: the deadline */
    /* An entry: its delta, and what its note says. END: a checksum of what a last posting releases.
     * REVERSED: the sign of the original's leg. */
    txn_amount amount, held;
};

struct ledger_facts *ledger_facts_new(uint64_t seed);
void ledger_facts_free(struct ledger_facts *facts);

void ledger_facts_add(struct ledger_facts *facts, const struct ledger_fact *fact,
                      txn_amount weight);

enum ledger_facts_verdict {
    LEDGER_FACTS_CANCEL,
    LEDGER_FACTS_KEEPS_ALL,  /* the next pass will find every fact that does not cancel */
    LEDGER_FACTS_KEEPS_SOME, /* at least one of them */
};

/* Ends the first pass. It chooses buckets with up to `facts_max` facts in all, or a single one. */
enum ledger_facts_verdict ledger_facts_narrow(struct ledger_facts *facts, uint64_t facts_max);

typedef void ledger_unmatched_fn(void *ctx, const struct ledger_fact *fact, txn_amount weight);
/* After the second pass, in the order in which they were first stated. */
void ledger_facts_each_unmatched(const struct ledger_facts *facts, ledger_unmatched_fn *each,
                                 void *ctx);

/* Sums of a sound ledger are exact. Those of a damaged one must not be undefined. */
static inline txn_amount ledger_wrapping_add(txn_amount a, txn_amount b) {
    txn_amount sum;
    (void)__builtin_add_overflow(a, b, &sum); /* it wraps */
    return sum;
}

#endif
