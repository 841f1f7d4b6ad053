/* Changes a lock in both its places: the node's table at once, and the round's batch with
 * txn_apply_flush. Folder-private. */
#ifndef FLOTILLA_TXN_LOCK_ROWS_H
#define FLOTILLA_TXN_LOCK_ROWS_H

#include "txn/evaluation.h"

/* Valid until the next call of this file. */
struct slice txn_lock_row_key(struct txn_apply *apply, const struct txn_lock *lock);
/* It gets a row of its own, unless apply->packing takes it. */
void txn_lock_put(struct txn_apply *apply, const struct txn_lock *lock);
/* Before a lock of the span is deleted or read, unless it is ADDED: it may be in its part's row. */
enum status txn_lock_locate(struct txn_apply *apply, const struct txn_span *span,
                            const struct txn_lock *lock) MUST_CHECK;
void txn_lock_delete(struct txn_apply *apply, const struct txn_lock *lock);
/* Fills in the value of a PUT that came from the table; valid until the round ends. */
enum status txn_lock_read_value(struct txn_apply *apply, struct txn_lock *lock) MUST_CHECK;

#endif
