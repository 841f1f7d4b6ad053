/* Adds that share their key with those of open transactions. Folder-private. */
#ifndef FLOTILLA_TXN_ESCROW_H
#define FLOTILLA_TXN_ESCROW_H

#include "txn/evaluation.h"

/* Sets eval->escrows. */
void txn_escrow_choose(struct txn_evaluation *eval);
/* Judges an add beside those of `sums`: as txn_op_apply, or LOCKED if it depends on the open ones.
 * `value` is the key's newest version, and its number becomes the sum of all that is committed. */
enum txn_result txn_escrow_judge(const struct txn_span *span, const struct txn_adds *sums,
                                 const struct txn_op *op, struct txn_value *value);
/* Locks the keys of eval->escrows like `lock`, which is an ESCROW or ADDED. */
void txn_escrow_take(const struct txn_evaluation *eval, struct txn_lock lock);
/* Commits an ESCROW at `commit_ts`; 0: rolls it back. Nothing may be staged. */
enum status txn_escrow_end(struct txn_evaluation *eval, struct txn_lock lock,
                           uint64_t commit_ts) MUST_CHECK;

#endif
