/* Judging an interval guard, key by key. Folder-private, but for wants.h.
 *
 * Keys cost steps (limits.h). In a command's first TXN_FREE_INTERVALS intervals, deleted keys cost
 * none, so such a walk may be long. A worker then skips what it knows to be deleted (dead_spans.h),
 * or has another thread make the walk (wants.h). All ways give the same verdict. */
#ifndef FLOTILLA_TXN_INTERVAL_H
#define FLOTILLA_TXN_INTERVAL_H

#include "txn/evaluate.h"
#include "txn/intervals/dead_spans.h"

struct txn_interval_walk {
    uint64_t version;   /* of the guard */
    uint64_t steps_max; /* it stops once it has taken more */
    bool deleted_are_free;
    /* ---- what it has found ---- */
    struct txn_verdict verdict;
    uint64_t free_keys;
    struct mvcc_dead_run run; /* the owner frees `last` */
};

/* `ordinal` counts the command's interval guards from 0. */
static inline bool txn_interval_is_free(const struct txn_command *command, uint32_t ordinal) {
    return command->marks_plain && ordinal < TXN_FREE_INTERVALS;
}

struct txn_interval_walk txn_interval_walk_make(uint64_t version, uint64_t steps_max,
                                                bool deleted_are_free);
/* An mvcc_newest_fn, for the keys of the interval in order. */
bool txn_interval_pass(void *walk, struct slice user_key, const struct mvcc_version *newest);
/* The verdict that another thread has reached on a free interval; NULL: none. */
const struct txn_verdict *txn_interval_verdict(const struct txn_span *span,
                                               const struct txn_command *command, uint32_t ordinal);

#endif
