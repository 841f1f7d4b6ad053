/* Spans in which every key is deleted, so that scans and interval guards need not step over them
 * again. A queue leaves such a span in front of its first job, for as long as history is kept.
 *
 * Invariant: what it says is true of the engine, for all keys of the worker's replicas. It hears of
 * every version that the worker writes, and is cleared with the other caches (newest_cache.h). No
 * answer depends on what it holds. */
#ifndef FLOTILLA_TXN_DEAD_SPANS_H
#define FLOTILLA_TXN_DEAD_SPANS_H

#include "storage/mvcc.h"

#define TXN_DEAD_SPANS_MAX 256U
#define TXN_DEAD_SPAN_KEYS_MIN 64U /* a shorter run is not worth a place of its own */

struct txn_dead_span {
    struct buf start, end; /* [start, end) */
    uint64_t newest_ts;    /* no version in it is newer */
    uint64_t used;         /* the count of uses at its last one */
};

/* Zeroed, it is empty. */
struct txn_dead_spans {
    struct txn_dead_span *spans; /* in key order; they neither overlap nor touch */
    uint32_t count;
    uint64_t uses;
};

void txn_dead_spans_clear(struct txn_dead_spans *dead); /* also frees it */
/* Where a walk from `start` may begin instead: the keys before have no value at `ts`, and no newer
 * version. It may be behind the walk's end, and is borrowed until the spans change. */
struct slice txn_dead_spans_skip(struct txn_dead_spans *dead, struct slice start, uint64_t ts);
/* An empty run for a walk at `ts`. It takes no deletion of the last second, so that readers with a
 * slightly older snapshot can skip the span, too. */
struct mvcc_dead_run txn_dead_run_for(uint64_t ts);
/* A walk from `start` has found this run, and no version was written since. */
void txn_dead_spans_note(struct txn_dead_spans *dead, struct slice start,
                         const struct mvcc_dead_run *run);
void txn_dead_spans_written(struct txn_dead_spans *dead, struct slice key);

#endif
