/* Removing what was deleted: a key whose newest version is a deletion at or below the safe point,
 * with all its rows.
 *
 * A deletion is part of the replicated state: guards look at it, and work is counted by it. So it
 * goes by an entry of the range's log, on every replica at the same place, and "this key never had
 * a version" means the same everywhere. (Superseded versions nobody evaluates; they go whenever a
 * replica's engine likes: storage/forget.h.) The leader searches for such keys beside its other
 * work, and the log says between which keys to remove them. */
#ifndef FLOTILLA_TXN_SWEEP_H
#define FLOTILLA_TXN_SWEEP_H

#include "txn/evaluate.h"

struct txn_sweep {
    uint32_t looked_at, found; /* keys; those of them that may go */
    uint64_t removed_bytes;    /* of the rows that were deleted one by one */
    struct buf first, last;    /* found > 0: user keys, the first and the last found */
    struct buf next;           /* the first key that was not looked at; empty: there is none */
    /* Set by the caller, or NULL: hears of each key that is found, and of its deletion's time. */
    void (*on_found)(void *ctx, struct slice key, uint64_t deleted_ts);
    void *ctx;
};

void txn_sweep_done(struct txn_sweep *sweep);

/* Looks at the first keys of the span, `keys_max` at most. With a batch it removes what it finds
 * there: then everything that was applied before must be in the engine (a round of its own), and
 * the outcome is a function of the replicated state. A request record that still binds moves from
 * the row to a place of its own. */
enum status txn_sweep(struct storage_engine *engine, const struct txn_span *span, uint32_t keys_max,
                      struct storage_batch *batch, struct txn_sweep *ret_sweep) MUST_CHECK;

/* The iterator stands on a row that goes. If that has the record of a request that still binds, the
 * record gets a row of its own. */
enum status txn_sweep_save_record(const struct storage_iterator *row, const struct txn_span *span,
                                  struct storage_batch *batch) MUST_CHECK;

/* ---- clear/sweep.c ---- */

struct txn_sweep_work {
    struct storage_batch *batch;
    uint64_t steps_max;
    bool is_rehearsal; /* it reads the same, and its batch will not be written */
};

/* Likewise for the clears at or below the safe point, and the rows that they hide. It sets `found`
 * and `removed_bytes`, and makes progress if there is any such clear. */
enum status txn_sweep_clears(struct storage_engine *engine, const struct txn_span *span,
                             struct txn_sweep_work work, struct txn_sweep *ret_sweep) MUST_CHECK;

#endif
