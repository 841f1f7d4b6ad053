/* What the comparisons of a range's replicas have found (compare.h). It is part of the range's
 * replicated state, so it outlives restarts and leaders. Times are the oracle's, in milliseconds.
 */
#ifndef FLOTILLA_RANGE_COMPARED_H
#define FLOTILLA_RANGE_COMPARED_H

#include <stdint.h>

struct range_compared {
    uint64_t at_ms;      /* of the last comparison that was conclusive; 0: there was none */
    uint64_t damaged_ms; /* when damage was first found; 0: none, or all have agreed since */
    /* With damage: the node that cannot read its replica; 0: the replicas differ. */
    uint64_t unreadable_node;
    /* With damage: the last node whose hash alone differed from a majority's; 0: none. */
    uint64_t odd_node;
};

#endif
