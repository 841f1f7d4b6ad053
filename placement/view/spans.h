/* Which range has which keys, as far as anybody has told. Ranges split and merge while their
 * reports are on the way, so they come in any order; this is what makes one map of them.
 *
 * 1. For each key the descriptor with the highest span_version counts: every split and merge gives
 *    its ranges a higher one than all that had the key before.
 * 2. Pieces never overlap, and are in key order.
 * 3. A key that was covered once always is. What a newer descriptor leaves over of an older one
 *    stays, cut to that, until the range that has these keys now is heard of. Who asks the older
 * one is told where they are.
 * 4. A range that others have taken the place of has no piece. */
#ifndef FLOTILLA_PLACEMENT_SPANS_H
#define FLOTILLA_PLACEMENT_SPANS_H

#include "placement/messages.h"

struct placement_piece {
    struct placement_descriptor descriptor; /* its span cut to the piece */
    uint64_t changed; /* version of the map in which it or its leader was new */
};

struct placement_spans {
    struct placement_piece **pieces; /* by start key */
    uint32_t count, cap;
    struct buf made, lost; /* range ids, u64 each, of pieces that came and went in the last call */
};

void placement_spans_done(struct placement_spans *spans);
/* Puts the descriptor wherever it is the newest. Returns the pieces that it got; 0: none, it is out
 * of date. A range in `lost` may have other pieces. */
uint32_t placement_spans_learn(struct placement_spans *spans,
                               const struct placement_descriptor *descriptor, uint64_t version);
/* Index of the piece that has the key, else of the first one behind it; `count`: there is none. */
uint32_t placement_spans_at(const struct placement_spans *spans, struct slice key);

/* Indices of pieces, for one part of a walk during which the map may change. */
struct placement_slice {
    uint32_t first, end;
};
/* Up to `count` pieces from the key `cursor` on, which then moves behind them. */
struct placement_slice placement_spans_slice(const struct placement_spans *spans,
                                             struct buf *cursor, uint32_t count);
void placement_spans_check(const struct placement_spans *spans);

#endif
