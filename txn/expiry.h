/* What a range no longer remembers of requests and transactions.
 *
 * The three bounds are replicated state, which an entry raises (range/gc/expiry.c). Evaluation
 * ignores a row that is below its bound, so each replica's engine may drop it when it likes.
 *
 * The mark of an attempt keeps out a late prewrite. A dated id says when its attempt began, and
 * every message of every coordinator carries the id. So one comparison both refuses the prewrite
 * and lets the mark go. A wrong date costs an attempt or some space, and never an outcome. The
 * prewrites of an id without a date never expire, and its marks stay for TXN_MARK_LIFE_MS. */
#ifndef FLOTILLA_TXN_EXPIRY_H
#define FLOTILLA_TXN_EXPIRY_H

#include "storage/engine.h"
#include "txn/command.h"

/* Timestamps. They only grow, and no later command of the range is stamped below them. */
struct txn_expiry {
    uint64_t requests; /* older request records bind nobody */
    uint64_t attempts; /* attempts with an older date lock nothing, and need no marks */
    uint64_t marks;    /* older marks are void, whatever their ids */
};

/* Raises each bound to that of `other`. False: none was lower. */
bool txn_expiry_raise(struct txn_expiry *expiry, struct txn_expiry other);

/* What holds for every command that is stamped behind `after`. Beside the bounds of `expiry`, there
 * are those of TXN_REQUEST_WINDOW_MS and TXN_MARK_LIFE_MS, which need no entry. */
struct txn_expiry txn_expiry_after(struct txn_expiry expiry, uint64_t after);

/* What the engine may forget of a range with this safe point (storage_set_safe_point). */
struct storage_safe_point txn_safe_point(uint64_t safe_point, struct txn_expiry expiry);

/* Replaces the first half of a random id by the date `begun_ts` (layout: storage/mvcc.h). */
void txn_id_date(struct txn_id *id, uint64_t begun_ts);
bool txn_id_expired(const struct txn_id *id, struct txn_expiry expiry);

#endif
