/* Spans in which every key is deleted, so that scans and interval guards need not step over them
 * again. A queue leaves such a span in front of its first job, for as long as history is kept.
 *
 * A reader passes only spans that are not newer than its timestamp. So the recent deletions of a
 * queue have spans of their own, which touch the older one and join it as they age.
 *
 * Invariant: what it says is true of the engine, for all keys of the worker's replicas. It hears of
 * every version that the worker writes, and is cleared with the other caches (newest_cache.h). No
 * answer depends on what it holds. */
#ifndef FLOTILLA_TXN_DEAD_SPANS_H
#define FLOTILLA_TXN_DEAD_SPANS_H

#include "base/containers/list.h"
#include "base/containers/tree.h"
#include "storage/mvcc.h"

/* Room for some 30,000 spans with short keys. The one that was not used for longest goes first. */
#define TXN_DEAD_SPANS_BYTES_MAX (4U << 20)
#define TXN_DEAD_SPAN_KEYS_MIN 64U /* a shorter run is not worth a place of its own */

/* Zeroed, it is empty. */
struct txn_dead_spans {
    struct tree by_key;      /* they do not overlap */
    struct list_node by_use; /* the latest last */
    uint32_t count;
    size_t bytes;
    uint64_t clears; /* so far */
};

void txn_dead_spans_clear(struct txn_dead_spans *dead); /* also frees it */

/* Where a walk from `start` may begin instead: the keys before have no value at `ts`, and no newer
 * version. It may be behind the walk's end, and is borrowed until the spans change. */
struct slice txn_dead_spans_skip(struct txn_dead_spans *dead, struct slice start, uint64_t ts);
/* Likewise, where a walk up to `end`, which is not empty, may end instead. Empty: no key is left.
 */
struct slice txn_dead_spans_skip_back(struct txn_dead_spans *dead, struct slice end, uint64_t ts);
/* The start of the first span that begins behind `key`. Empty: there is none. Borrowed likewise. */
struct slice txn_dead_spans_next_start(const struct txn_dead_spans *dead, struct slice key);
/* The end of the last span that ends before `key`; an empty key is behind all. Likewise. */
struct slice txn_dead_spans_previous_end(const struct txn_dead_spans *dead, struct slice key);

/* A walk has found this span, and no version was written since. With fewer than `keys_min` keys,
 * it is kept only if it touches another. */
void txn_dead_spans_add(struct txn_dead_spans *dead, const struct mvcc_dead_span *found,
                        uint64_t keys_min);
/* Likewise, for the run of a walk from `start`. */
void txn_dead_spans_note(struct txn_dead_spans *dead, struct slice start,
                         const struct mvcc_dead_run *run);
void txn_dead_spans_written(struct txn_dead_spans *dead, struct slice key);
void txn_dead_spans_written_in(struct txn_dead_spans *dead, struct slice start, struct slice end);

#endif
