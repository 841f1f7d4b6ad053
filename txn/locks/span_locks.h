/* The locks that an evaluation may see: those of its own span. Private to txn/.
 *
 * The table has the locks of all ranges of the node, and a neighbour may be ahead on one node and
 * behind on another. So every question here asserts that it lies in the span, and so does every
 * answer. tests/layering.sh keeps the rest of txn/ away from the table.
 *
 * Each function is its namesake in locks.h. A lock is copied into the evaluation's arena. */
#ifndef FLOTILLA_TXN_LOCKS_SPAN_LOCKS_H
#define FLOTILLA_TXN_LOCKS_SPAN_LOCKS_H

#include "txn/evaluation.h"

bool txn_span_locks_find(const struct txn_evaluation *eval, struct slice key,
                         const struct txn_lock_filter *filter, struct txn_lock *ret_lock);
bool txn_span_locks_meet(const struct txn_evaluation *eval, struct slice key,
                         const struct txn_lock_filter *filter, struct txn_lock *ret_lock);
bool txn_span_locks_first(const struct txn_evaluation *eval, struct slice start, struct slice end,
                          const struct txn_lock_filter *filter, struct txn_lock *ret_lock);
/* It overlooks fences if the command passes them. */
bool txn_span_locks_covering(const struct txn_evaluation *eval, struct slice key,
                             struct txn_lock *ret_lock);
/* Whether any lock or fence has the key. It alone may be asked without a table of locks. */
bool txn_span_locks_have(const struct txn_evaluation *eval, struct slice key);
/* False if the span ends in the head: the add is then refused, whatever is locked. */
bool txn_span_locks_in_head(const struct txn_evaluation *eval, struct slice counter,
                            struct txn_lock *ret_lock);
struct txn_adds txn_span_locks_sum_adds(const struct txn_evaluation *eval, struct slice key);

/* Of the command's own transaction, from `start` to the span's end. These copy into `arena`. */
bool txn_span_locks_first_of(const struct txn_evaluation *eval, struct slice start,
                             struct arena *arena, struct txn_lock *ret_lock);
bool txn_span_locks_first_beside(const struct txn_evaluation *eval, struct slice start,
                                 const struct txn_open_part *group, struct arena *arena,
                                 struct txn_lock *ret_lock);
bool txn_span_locks_fetch_value(const struct txn_evaluation *eval, struct arena *arena,
                                struct txn_lock *lock);
bool txn_span_locks_overlapping(const struct txn_evaluation *eval, struct slice start,
                                struct slice end, struct txn_lock *ret_lock);

#endif
