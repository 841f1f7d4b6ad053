/* The short form of reserved keys in messages, the log and the rows of locks. Since cluster
 * version 6. It is only an encoding: whatever compares keys gets them back at their full length.
 *
 *   short key     (2 × length + 1, if the prefix is left out) varint ‖ the bytes that remain
 *   folded bytes  ((length + 1) varint ‖ bytes, behind which a prefix is left out)* ‖ 0 ‖ the rest
 *
 * Folding serves bytes that have keys at unknown places. It leaves out the first TXN_PREFIXES_MAX
 * runs of 4,096 bytes 0xff, whether they begin a key or not.
 *
 * Everything has exactly one short form, and decoders refuse any other. Threads: any. */
#ifndef FLOTILLA_TXN_RESERVED_SHORT_FORM_H
#define FLOTILLA_TXN_RESERVED_SHORT_FORM_H

#include "txn/reserved.h"

/* Bounds the memory that a few bytes can ask for. No command within its limit has more. */
#define TXN_PREFIXES_MAX (TXN_COMMAND_BYTES_MAX / TXN_RESERVED_PREFIX_BYTES)

/* Any key or bound. Those with the prefix sort behind all others, and among themselves by `rest`.
 */
struct txn_short_key {
    struct slice rest; /* all of the key, unless it is `prefixed` */
    bool prefixed;
};

/* Borrows. */
static inline struct txn_short_key txn_key_shorten(struct slice key) {
    if (!padded_is(key)) return (struct txn_short_key){.rest = key};
    return (struct txn_short_key){padded_tail(key), true};
}

/* The order of the keys themselves. */
static inline int txn_short_key_compare(struct txn_short_key a, struct txn_short_key b) {
    if (a.prefixed != b.prefixed) return a.prefixed ? 1 : -1;
    return slice_compare(a.rest, b.rest);
}

/* A copy of the whole key. */
struct slice txn_key_lengthen(struct arena *arena, struct txn_short_key key);
/* The whole key, borrowed from `key` or from `scratch`. That must serve nothing else, since it
 * keeps the prefix from call to call. */
struct slice txn_key_whole(struct txn_short_key key, struct buf *scratch);

void txn_short_key_encode(struct buf *out, struct txn_short_key key);
/* Appends what encode_bytes does for the whole key. */
void txn_short_key_encode_long(struct buf *out, struct txn_short_key key);
/* Borrows. A failure is the decoder's. */
struct txn_short_key txn_short_key_decode(struct decoder *in);

/* Whether `short_keys` would make the command shorter. */
bool txn_command_can_be_shortened(const struct txn_command *command);

bool txn_fold_shortens(struct slice bytes); /* whether there is a prefix to leave out */
void txn_fold(struct buf *out, struct slice bytes);
void txn_fold_tail(struct buf *bytes, size_t from); /* in place, from that offset on */
/* Takes all that is left of `in`. The result lies in the arena, or borrows if nothing was left out.
 * A failure is the decoder's. */
struct slice txn_unfold(struct decoder *in, struct arena *arena);

/* The folded bytes as one field, behind their length. */
void txn_fold_field(struct buf *out, struct slice bytes);
struct slice txn_unfold_field(struct decoder *in, struct arena *arena);

#endif
