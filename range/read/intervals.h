/* Intervals of keys, found by a key that they cover: an interval tree (Cormen et al., Introduction
 * to Algorithms, 14.3). They enter and leave it by tree_insert and tree_remove. */
#ifndef FLOTILLA_RANGE_READ_INTERVALS_H
#define FLOTILLA_RANGE_READ_INTERVALS_H

#include "base/containers/tree.h"
#include "base/slice.h"

struct range_interval {
    struct tree_node node;   /* by start, then by number */
    struct slice start, end; /* borrowed; empty end: no end */
    uint64_t number;         /* no other interval of the tree has it */
    struct slice reach;      /* the tree's: the greatest end in the subtree */
};

void range_intervals_init(struct tree *intervals);
/* Any one that covers the key; NULL: none does. */
struct range_interval *range_intervals_find(const struct tree *intervals, struct slice key);
/* The same for any key from `first` to `last`. */
struct range_interval *range_intervals_overlapping(const struct tree *intervals, struct slice first,
                                                   struct slice last);

#endif
