#include "cmd/rows/key_repeats.h"

#include <stdlib.h>

#include "base/codec.h"
#include "base/memory.h"

struct key_fingerprint {
    uint64_t halves[2];
};

static int compare(const void *a, const void *b) {
    return memcmp(a, b, sizeof(struct key_fingerprint));
}

static void drop_repeats(struct key_repeats *keys) {
    if (keys->count == 0 || keys->full) return;
    qsort(keys->keys, keys->count, sizeof(*keys->keys), compare);
    size_t kept = 1;
    for (size_t i = 1; i < keys->count; i++)
        if (compare(&keys->keys[kept - 1], &keys->keys[i]) != 0) keys->keys[kept++] = keys->keys[i];
    keys->repeated += keys->count - kept;
    keys->count = kept;
}

static void remember(struct key_repeats *keys, struct key_fingerprint print) {
    MEMORY_RESERVE(keys->keys, keys->cap, keys->count + 1);
    keys->keys[keys->count++] = print;
    if (keys->count < keys->remembered_max) return;
    drop_repeats(keys);
    keys->full = keys->count > keys->remembered_max / 2; /* or it would sort ever more often */
}

void key_repeats_add(struct key_repeats *keys, struct slice key) {
    const struct key_fingerprint print = {{checksum64(key), checksum64_seeded(key, 1)}};
    int order = slice_compare(key, slice_from_buf(&keys->greatest));
    if (order > 0) buf_assign(&keys->greatest, key);
    if (!keys->full) {
        remember(keys, print);
    } else if (order <= 0) {
        bool seen = order == 0 || bsearch(&print, keys->keys, keys->count, sizeof(print), compare);
        keys->repeated += seen;
        keys->unchecked += !seen;
    }
}

void key_repeats_finish(struct key_repeats *keys) {
    drop_repeats(keys);
    memory_free(keys->keys);
    buf_done(&keys->greatest);
    *keys = (struct key_repeats){.repeated = keys->repeated, .unchecked = keys->unchecked};
}
