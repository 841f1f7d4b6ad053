/* The rules by which a transfer is declined, as far as they need no balance. Folder-private. */
#ifndef FLOTILLA_LEDGER_CALLS_JUDGE_H
#define FLOTILLA_LEDGER_CALLS_JUDGE_H

#include "layers/ledger/calls/authorization.h"

/* Each of these returns the cause NONE if it has no objection. */

/* Whether the pending transfer can still end. `end` may be NULL. */
struct ledger_decline ledger_judge_pending(const struct ledger_record *pending,
                                           const struct ledger_end *end);
/* These three give `record`, which has its kind and flags, its legs, in the arena. `reversed` has
 * an amount for each leg of the original. */
struct ledger_decline ledger_judge_adjustment(struct arena *arena,
                                              const struct ledger_transfer *asked,
                                              const struct ledger_authorization *pending,
                                              struct ledger_record *record);
struct ledger_decline ledger_judge_posting(struct arena *arena, const struct ledger_transfer *asked,
                                           const struct ledger_authorization *pending,
                                           struct ledger_record *record);
struct ledger_decline ledger_judge_reversal(struct arena *arena,
                                            const struct ledger_transfer *asked,
                                            const struct ledger_record *original,
                                            const txn_amount *reversed,
                                            struct ledger_record *record);
/* `terms` has those of each leg's account. */
struct ledger_decline ledger_judge_states(const struct ledger_record *record,
                                          const struct ledger_terms *terms);

#endif
