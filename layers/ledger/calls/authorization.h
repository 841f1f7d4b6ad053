/* A pending transfer with what has become of it. Its *steps* are its adjustments and postings. Each
 * has a record of its own, and rewrites the pending transfer's end row, which then has its
 * *progress* (rows.h). So the record and that row say all, and steps have increasing versions.
 *
 * - An adjustment adds its legs to what remains. No leg may change sides.
 * - A posting that keeps it open moves each remaining leg towards zero, and not beyond. If the rest
 *   no longer balances then, or nothing remains, a posting without legs is declined.
 * - Any other posting, a void or an expiry releases all that remains. `rest` still shows that.
 * - One late posting may follow an expiry. It releases nothing, and the end stays an expiry.
 *
 * Everything borrows from the arguments and the arena. Threads: any. */
#ifndef FLOTILLA_LEDGER_CALLS_AUTHORIZATION_H
#define FLOTILLA_LEDGER_CALLS_AUTHORIZATION_H

#include "layers/ledger/ledger.h"

struct ledger_authorization {
    /* The record, but with the legs that remain and the present deadline. They give the held
     * amounts, the indexes, and the entries of a void or an expiry. */
    struct ledger_record rest;
    const struct ledger_leg *first_legs;
    /* Its row, ready for ledger_end_encode. PENDING without progress: it has none. For a void or an
     * expiry, set the kind and the version. */
    struct ledger_end end;
    /* Oldest first. There are none without progress: a lone, last posting is only in `end`. */
    uint32_t posting_count, adjustment_count;
    const struct slice *postings, *adjustments;
};

/* `end` may be NULL. False: its progress cannot be read, or is not of that record. */
bool ledger_authorization_of(struct arena *arena, const struct ledger_record *pending,
                             const struct ledger_end *end,
                             struct ledger_authorization *ret_authorization);
/* Takes the record of a step that was done. False: that cannot be its next step, for example since
 * it has released other amounts, and nothing has changed. Copies of the struct stay as they were.
 */
bool ledger_authorization_advance(struct arena *arena, struct ledger_authorization *authorization,
                                  const struct ledger_record *step);

/* What `step` must state as released for that amount in the pending transfer's leg `at`. Only the
 * step's kind and flags count. Negative: it cannot have that amount. */
txn_amount ledger_authorization_release(const struct ledger_authorization *authorization,
                                        const struct ledger_record *step, uint32_t at,
                                        txn_amount amount);
/* It takes no more steps that would keep it open. Such a call is INVALID. So is a reversal that
 * names a pending transfer with several postings. */
bool ledger_authorization_is_full(const struct ledger_authorization *authorization);

/* Gives a history that has its record the end, the steps, the rest and the present deadline. `end`
 * and the result are as for ledger_authorization_of. */
bool ledger_history_follow(struct arena *arena, struct ledger_history *history,
                           const struct ledger_end *end);

#endif
