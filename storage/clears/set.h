/* An immutable set of *clears*. A clear deletes the keys of a span without touching their rows.
 *
 * Bounds and keys are encoded as in `data` (mvcc.h). Clears may overlap, unless they have the same
 * timestamp. NULL is the empty set. A change returns a new set, which shares most of its memory
 * with the old one. Changes and searches take logarithmic time. Threads: any. */
#ifndef FLOTILLA_STORAGE_CLEARS_SET_H
#define FLOTILLA_STORAGE_CLEARS_SET_H

#include "base/codec.h"

struct storage_clear {
    struct slice begin, end; /* neither is empty */
    uint64_t ts;             /* of its commit */
    uint64_t as_of;          /* it deletes the keys whose version is at most this; below `ts` */
    bool is_vacant;          /* no version in its span is above `as_of` */
};

struct storage_clears;

struct storage_clears *storage_clears_ref(struct storage_clears *set);
void storage_clears_unref(struct storage_clears *set);

/* Copies the clear. It replaces the one with its `begin` and `ts`. */
struct storage_clears *storage_clears_with(struct storage_clears *set,
                                           const struct storage_clear *clear);
struct storage_clears *storage_clears_without(struct storage_clears *set,
                                              const struct storage_clear *clear);

/* The first clear after `version` and before `below` that deletes the key of that version. Returns
 * its timestamp, or 0. */
uint64_t storage_clears_deletion(const struct storage_clears *set, struct slice key,
                                 uint64_t version, uint64_t below);

/* What the next two return lives as long as the set. NULL: there is none. */

/* Of the vacant clears up to `ts` that have the key, the one that reaches furthest. */
const struct storage_clear *storage_clears_vacant(const struct storage_clears *set,
                                                  struct slice key, uint64_t ts);
/* Of the clears up to `ts` that overlap [begin, end), the one that begins first. Empty end: none.
 */
const struct storage_clear *storage_clears_first(const struct storage_clears *set,
                                                 struct slice begin, struct slice end, uint64_t ts);

#endif
