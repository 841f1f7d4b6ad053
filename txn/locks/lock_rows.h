/* Changes a lock in both its places: the table at once, and the round's batch with
 * txn_apply_flush. Folder-private. */
#ifndef FLOTILLA_TXN_LOCK_ROWS_H
#define FLOTILLA_TXN_LOCK_ROWS_H

#include "txn/evaluation.h"

/* Valid until the next call of this file. */
struct slice txn_lock_row_key(struct txn_apply *apply, const struct txn_lock *lock);
/* It gets a row of its own, unless apply->packing takes it. */
void txn_lock_put(struct txn_apply *apply, const struct txn_lock *lock);
void txn_lock_delete(struct txn_apply *apply, const struct txn_lock *lock);
/* Fills in the value of a PUT that came from the table; valid until the round ends. */
enum status txn_lock_read_value(struct txn_apply *apply, struct txn_lock *lock) MUST_CHECK;

/* The part of the command at hand; NULL: it has no row. */
struct txn_open_part *txn_own_part(const struct txn_evaluation *eval);
/* The same, to be changed. It is made if there is none. */
struct txn_open_part *txn_own_part_change(const struct txn_evaluation *eval);
/* Until the end of packing, the locks that are put go into this part's row. */
void txn_packing_begin(const struct txn_evaluation *eval);
void txn_packing_end(struct txn_apply *apply); /* also if none has begun */

#endif
