/* Adds that share their key with those of open transactions. Folder-private. */
#ifndef FLOTILLA_TXN_ESCROW_H
#define FLOTILLA_TXN_ESCROW_H

#include "txn/evaluation.h"

/* Sets eval->escrows. */
void txn_escrow_choose(struct txn_evaluation *eval);
/* DONE, REFUSED_BOUND, REFUSED_OVERFLOW, or LOCKED: it depends on those that are open. `number` is
 * that of the key's newest version, and becomes the sum of all that is committed. */
enum txn_result txn_escrow_judge(const struct txn_evaluation *eval, const struct txn_op *op,
                                 int64_t *number);
/* The same beside the adds of `sums`. */
enum txn_result txn_escrow_judge_beside(const struct txn_adds *sums, const struct txn_op *op,
                                        int64_t *number);
/* Locks the keys of eval->escrows like `lock`, which is an ESCROW or ADDED. */
void txn_escrow_take(const struct txn_evaluation *eval, struct txn_lock lock);
/* Commits an ESCROW at `commit_ts`; 0: rolls it back. Nothing may be staged. */
enum status txn_escrow_end(struct txn_evaluation *eval, struct txn_lock lock,
                           uint64_t commit_ts) MUST_CHECK;

#endif
