/* Who holds which keys on this node: one holder for each span, over all workers of a store.
 *
 *   taken     before a replica is created, and before a snapshot that gives birth to one is staged
 *   changed   with the descriptor: a split, a merge, a snapshot of another span
 *   released  when the data of a removed replica is deleted, durably; or a birth was given up
 *
 * So replicas on their way out still hold their keys: nothing is born over rows that are yet to be
 * deleted, and no deletion meets rows of somebody else. Any thread. */
#ifndef FLOTILLA_RANGE_SPANS_H
#define FLOTILLA_RANGE_SPANS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/containers/hashmap.h"

struct range_span_hold;

struct range_spans {
    pthread_mutex_t lock;
    struct range_span_hold **ordered; /* by start key; they never overlap */
    size_t count, cap;
    struct idmap by_range;
};

void range_spans_init(struct range_spans *spans);
void range_spans_done(struct range_spans *spans);
/* The range, which holds nothing, holds [start, end) from now on (empty end: no end). False: a part
 * of it is held, and *ret_holder names by whom. Or the range holds something itself: another worker
 * was quicker to create it, by a split. Nothing changed. */
bool range_spans_take(struct range_spans *spans, uint64_t range_id, struct slice start,
                      struct slice end, uint64_t *ret_holder);
/* As range_spans_take, in place of what the range holds. */
bool range_spans_change(struct range_spans *spans, uint64_t range_id, struct slice start,
                        struct slice end, uint64_t *ret_holder);
void range_spans_release(struct range_spans *spans, uint64_t range_id); /* it may hold nothing */
bool range_spans_holds(struct range_spans *spans, uint64_t range_id);   /* anything */
/* What the range holds from `key` on goes over to another one, which holds nothing. */
void range_spans_split(struct range_spans *spans, uint64_t range_id, struct slice key,
                       uint64_t right_id);
/* The range whose keys begin at `key`; 0: none does. */
uint64_t range_spans_begin_at(struct range_spans *spans, struct slice key);
/* The range whose keys end before `key`, right there; 0: none does. */
uint64_t range_spans_end_at(struct range_spans *spans, struct slice key);
/* The first other range that holds a part of [start, end); 0: none does. ret_end: where its keys
 * end; replaced. */
uint64_t range_spans_other(struct range_spans *spans, uint64_t range_id, struct slice start,
                           struct slice end, struct buf *ret_end);
/* What `right_id` holds, right behind the range's own keys, is the range's from now on. */
void range_spans_join(struct range_spans *spans, uint64_t range_id, uint64_t right_id);

#endif
