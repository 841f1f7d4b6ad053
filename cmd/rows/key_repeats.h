/* Counts the rows whose key an earlier row had, in bounded memory. Keys are remembered as
 * fingerprints of 128 bits. Once there is no room for more, a key that is neither among them nor
 * the greatest so far is `unchecked`. Sorted input is therefore counted exactly at any size. */
#ifndef FLOTILLA_CMD_ROWS_KEY_REPEATS_H
#define FLOTILLA_CMD_ROWS_KEY_REPEATS_H

#include "base/slice.h"

struct key_repeats {
    size_t remembered_max;        /* set by the owner, 16 bytes each; the rest begins as zeros */
    uint64_t repeated, unchecked; /* rows; valid after key_repeats_finish */
    struct key_fingerprint *keys;
    size_t count, cap;
    bool full; /* `keys` is sorted, and takes no more */
    struct buf greatest;
};

/* The key is not empty. */
void key_repeats_add(struct key_repeats *keys, struct slice key);
/* Completes the counts, and frees the memory. */
void key_repeats_finish(struct key_repeats *keys);

#endif
