/* The operation CLEAR, which deletes the keys of a span by one row (storage/clears/clears.h).
 * Private to txn/, but for the sweep.
 *
 * A clear takes effect at the commit, and hides the versions from before. So within its command, it
 * only has to drop what earlier operations have staged, and to hide stored values from later ones.
 */
#ifndef FLOTILLA_TXN_CLEAR_CLEAR_H
#define FLOTILLA_TXN_CLEAR_CLEAR_H

#include "txn/evaluation.h"

/* The operation at `index`. It is refused if it needs consent (txn/safeguards.h). */
void txn_clear_stage(struct txn_evaluation *eval, uint32_t index);
/* Whether a clear that is staged has the key. */
bool txn_clear_is_staged(const struct txn_evaluation *eval, struct slice key);

/* The staged clears as locks of the kind CLEAR, in order, and joined where they overlap. `model`
 * gives the other fields. The keys must still be staged. Returns how many. */
uint32_t txn_clear_locks(const struct txn_evaluation *eval, struct txn_lock model,
                         struct txn_lock **ret_locks);
/* After the versions that its command writes in that span. */
enum status txn_clear_commit(const struct txn_evaluation *eval, const struct txn_lock *lock,
                             uint64_t commit_ts) MUST_CHECK;

#endif
