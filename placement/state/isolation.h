/* The prefixes that people have isolated (`flotilla admin isolate`). They are kept beside the rules
 * and say nothing of replicas or locations, so the keys of a prefix go on following whichever rule
 * covers them. Since cluster version 10. */
#ifndef FLOTILLA_PLACEMENT_STATE_ISOLATION_H
#define FLOTILLA_PLACEMENT_STATE_ISOLATION_H

#include "base/codec.h"
#include "base/status.h"

struct placement_isolation {
    struct buf prefix;
    struct buf end; /* the first key after those with the prefix */
};

/* Zeroes are an empty list. */
struct placement_isolations {
    struct placement_isolation *items; /* the oldest first; no prefix begins with another */
    uint32_t count;
};

void placement_isolations_done(struct placement_isolations *list);

/* It fits into a key, and some key comes after all that have it. */
bool placement_isolation_is_valid(struct slice prefix);
/* The one that has keys in common with `prefix`; NULL: none. */
const struct placement_isolation *
placement_isolations_overlap(const struct placement_isolations *list, struct slice prefix);

/* The prefix is valid. To add one again changes nothing. MISMATCH: it overlaps another. TOO_LARGE:
 * the list is full. */
enum status placement_isolations_add(struct placement_isolations *list,
                                     struct slice prefix) MUST_CHECK;
/* NOT_FOUND. */
enum status placement_isolations_remove(struct placement_isolations *list,
                                        struct slice prefix) MUST_CHECK;

/* The place in the list, from 1 on, of the prefix that the key has; 0: it has none. */
uint32_t placement_isolations_number(const struct placement_isolations *list, struct slice key);
/* The first key after `key` at which a prefix begins or ends; empty: none. Borrowed until the list
 * changes. */
struct slice placement_isolations_border(const struct placement_isolations *list, struct slice key);

/* A checksum of the prefixes; 0: there are none. */
uint64_t placement_isolations_stamp(const struct placement_isolations *list);

/* count varint, not 0 ‖ (prefix: varint length ‖ bytes)* */
void placement_isolations_encode(struct buf *out, const struct placement_isolations *list);
/* Into an empty list. A failure sticks to the decoder. */
void placement_isolations_decode(struct decoder *in, struct placement_isolations *list);

void placement_isolations_check(const struct placement_isolations *list);

#endif
