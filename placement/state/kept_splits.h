/* The keys at which people have split a range (`flotilla admin range split`), and until when. No
 * scheduler merges at such a key before its time. A person's own merge does not ask. Since cluster
 * version 11. */
#ifndef FLOTILLA_PLACEMENT_STATE_KEPT_SPLITS_H
#define FLOTILLA_PLACEMENT_STATE_KEPT_SPLITS_H

#include "base/codec.h"
#include "base/status.h"

#define PLACEMENT_KEPT_SPLITS_MAX 4096U
#define PLACEMENT_KEPT_SPLITS_BYTES_MAX (256U << 10) /* all keys together */
#define PLACEMENT_KEPT_SPLIT_DAYS 7                  /* unless a person states another time */

struct placement_kept_split {
    struct buf key;    /* not empty */
    uint64_t until_ms; /* Unix time; above 0 */
};

/* Zeroes are an empty list. */
struct placement_kept_splits {
    struct placement_kept_split *items; /* ascending by key */
    uint32_t count;
    size_t key_bytes; /* of all items */
};

/* It carries the leader's clock, so that all members drop the same expired splits. */
struct placement_split_change {
    struct slice key;
    uint64_t now_ms, until_ms; /* Unix time; an end that has come releases the split */
};

void placement_kept_splits_done(struct placement_kept_splits *list);

bool placement_kept_split_is_valid(struct slice key);
/* Drops the expired splits, and replaces the end of the split at a valid key. TOO_LARGE: the list
 * is full. */
enum status placement_kept_splits_change(struct placement_kept_splits *list,
                                         const struct placement_split_change *change) MUST_CHECK;
/* For how much longer the split at `key` is kept; 0: it is not. */
uint64_t placement_kept_splits_rest_ms(const struct placement_kept_splits *list, struct slice key,
                                       uint64_t now_ms);
bool placement_kept_splits_are_half_full(const struct placement_kept_splits *list, uint64_t now_ms);

/* count varint, not 0 ‖ (key: varint length ‖ bytes ‖ until varint)*, ascending by key */
void placement_kept_splits_encode(struct buf *out, const struct placement_kept_splits *list);
/* Into an empty list. A failure sticks to the decoder. */
void placement_kept_splits_decode(struct decoder *in, struct placement_kept_splits *list);

#endif
