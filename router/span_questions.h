/* Questions about a span: its count, its estimated size, and keys that divide it into about equal
 * parts. This only says which request comes next. Its owner sends that to a router.
 *
 * A first pass of sampling scans (range/protocol/sample_row.h) finds the size. A second, finer one
 * finds *marks*: keys with the bytes before them. The cuts are chosen among these.
 *
 * 1. The cuts ascend. Each was a live key of the span, and not its first one, when it was sampled.
 * 2. There are fewer cuts than parts, and the marks are bounded in number and in bytes. */
#ifndef FLOTILLA_ROUTER_SPAN_QUESTIONS_H
#define FLOTILLA_ROUTER_SPAN_QUESTIONS_H

#include "range/protocol/sample_row.h"
#include "router/router.h"

#define ROUTER_SAMPLE_PARTS_MAX 512U /* so many of the longest keys fit into one answer */

/* A SCAN without a deadline, whose answer has `count`. With `more`, the count goes on from `resume`
 * at `as_of`. An `at` of 0 is now. */
struct router_request router_count_request(struct slice start, struct slice end, uint64_t at);
/* Likewise; its `as_of` is the current version. It can show no key, so any user may send it. */
struct router_request router_current_version_request(void);

/* False: a span cannot be divided into so many. A sentence is appended to `error`. */
bool router_check_parts(uint32_t parts, struct buf *error) MUST_CHECK;

struct router_span_sample {
    /* ---- for the owner to read ---- */
    bool finished;
    struct range_sample_row size; /* of what this pass has covered */
    uint32_t cut_count;           /* once it is finished */
    struct slice *cuts;
    size_t held_bytes; /* of the marks */
    /* ---- private ---- */
    struct buf start, end;
    struct buf next; /* where this pass goes on */
    uint32_t parts;
    uint64_t grain_bytes;  /* of this pass */
    uint64_t stride_bytes; /* marks lie at least so far apart */
    uint32_t mark_count;
    struct router_sample_mark *marks;
};

/* An empty end is no end. `parts` has passed its check; with 1, only the size is found. */
void router_span_sample_init(struct router_span_sample *sample, struct slice start,
                             struct slice end, uint32_t parts);
void router_span_sample_done(struct router_span_sample *sample);

/* A SCAN without a deadline, which borrows from the sample until its answer is taken. After a
 * failure the same request may be sent again. */
struct router_request router_span_sample_next(const struct router_span_sample *sample);
/* Takes the answer to that request, which is OK. */
void router_span_sample_take(struct router_span_sample *sample, const struct router_reply *page);
/* For a finished sample of one part, which has taught the router the ranges of the span. Its cuts
 * become the first bounds of those, fewer than `parts`, and borrow from the router until its next
 * entry point. Such a cut need not be a live key. */
void router_span_sample_cut_at_ranges(struct router_span_sample *sample,
                                      const struct router *router, uint32_t parts);

#endif
