/* Operations counted by key, in bounded memory: what a heat map is made of.
 *
 * When there are too many keys, cold neighbours are joined under the hottest of them. So the sum
 * and the order of keys are kept, and a hot key keeps its name. Counts are estimates from samples,
 * and need not be whole. A zeroed struct is empty. Not thread-safe. */
#ifndef FLOTILLA_BASE_KEY_COUNTS_H
#define FLOTILLA_BASE_KEY_COUNTS_H

#include "base/slice.h"

/* Longer keys are cut, and count as their prefix. */
#define KEY_COUNT_BYTES_MAX 119u

struct key_count {
    float count; /* of the key, and of the neighbours that were joined with it */
    float own;   /* of the key itself, at least */
    uint8_t len;
    uint8_t key[KEY_COUNT_BYTES_MAX];
};

struct key_counts {
    struct key_count *items; /* owned */
    uint32_t count, cap;
};

struct key_count key_count_make(struct slice key, float count);

static inline struct slice key_count_key(const struct key_count *item) {
    return slice_make(item->key, item->len);
}

void key_counts_done(struct key_counts *counts);
/* These append; a key may then be there twice. */
void key_counts_add(struct key_counts *counts, const struct key_count *item);
void key_counts_add_all(struct key_counts *counts, const struct key_counts *from, float factor);
/* Afterwards keys ascend, and each is there once. */
void key_counts_sort(struct key_counts *counts);
/* Sorts, joins neighbours until at most `most` (even, at least 4) are left, and frees the spare
 * memory. What is joined has at most 2 / (most - 1) of the sum together. */
void key_counts_shrink(struct key_counts *counts, uint32_t most);

#endif
