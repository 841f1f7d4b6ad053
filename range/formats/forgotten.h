/* Where a range has removed deleted keys, and how new those deletions were. It is part of the
 * range's state (state.h), from cluster version 6 on.
 *
 * A watch from below the safe point has to know whether its keys changed in between. Any key that
 * was not removed says so itself: an engine never drops its newest version at or below the safe
 * point (storage/forget.h). Only a key that an entry has removed (txn/sweep.h) leaves no row. This
 * summary stands in for those rows.
 *
 * It is a step function from users' keys to timestamps, of bounded size.
 *
 *  F1  For a key of the range, the function or the floor is at least each deletion that was
 *      removed. So its values only rise: room is made by raising a step to a neighbour.
 *  F2  It is a function of the log. What it holds and how it makes room are part of the meaning of
 *      the entries that sweep, so a change to either needs a new cluster version.
 *
 *   summary := floor varint ‖ steps (varint length, bytes)
 *   step    := bytes shared with the key before, varint ‖ rest of its key (varint length, bytes) ‖
 *              timestamp varint
 *
 * A step lasts up to the key of the next. The first one has the empty key. Without any step, the
 * function is 0. */
#ifndef FLOTILLA_RANGE_FORGOTTEN_H
#define FLOTILLA_RANGE_FORGOTTEN_H

#include "base/codec.h"

#define RANGE_FORGOTTEN_BYTES_MAX 1024U
/* Keys that agree in so many bytes are not told apart. */
#define RANGE_FORGOTTEN_KEY_BYTES_MAX 128U

struct range_forgotten {
    uint64_t floor; /* anything up to this timestamp may be gone, or was never here */
    bool kept;      /* false: all else is 0, and the range's safe point serves as the floor */
    uint16_t len;   /* of `steps` */
    uint8_t steps[RANGE_FORGOTTEN_BYTES_MAX];
};

/* [start, end); empty end: no end. */
struct range_forgotten_keys {
    struct slice start, end;
};

/* From now on it is kept. Nothing is known of the time up to `floor`. */
void range_forgotten_keep(struct range_forgotten *summary, uint64_t floor);
/* No deletion of these keys above the result and the floor was removed. UINT64_MAX: unknown, since
 * the summary is not kept, or the keys include reserved ones. */
uint64_t range_forgotten_newest(const struct range_forgotten *summary,
                                struct range_forgotten_keys keys);

/* Whether a step begins at a key with the prefix, as far as the summary keeps keys. */
bool range_forgotten_names(const struct range_forgotten *summary, struct slice prefix);
/* Drops all steps, and so all keys. The floor rises to the highest of them (F1). */
void range_forgotten_flatten(struct range_forgotten *summary);

/* A change to a summary that is kept. `own`: the keys of the range; steps beyond them are dropped.
 * range_forgotten_edit_end writes the result, and frees the edit. */
struct range_forgotten_edit *range_forgotten_edit_begin(struct range_forgotten *summary,
                                                        struct range_forgotten_keys own);
/* The key is removed, with its deletion of this timestamp. Reserved keys are left out. */
void range_forgotten_note(struct range_forgotten_edit *edit, struct slice key, uint64_t deleted_ts);
/* Adds all that another summary says, which is kept too. */
void range_forgotten_add(struct range_forgotten_edit *edit, const struct range_forgotten *other);
void range_forgotten_edit_end(struct range_forgotten_edit *edit);

/* Only for a summary that is kept. */
void range_forgotten_encode(struct buf *out, const struct range_forgotten *summary);
/* A failure is the decoder's. */
void range_forgotten_decode(struct decoder *in, struct range_forgotten *ret_summary);

#endif
