#include "layers/backup/restore/splits.h"

#include <stdlib.h>

#include "base/memory.h"
#include "range/protocol/key_group.h"
#include "txn/limits.h"

/* Writes within a group of keys are cheapest in one range, so only a large group is cut. With the
 * default sizes, a node would cut such a group too. That of a tuple is cut at any size. */
#define GROUP_FACTOR 5U

struct base {
    struct slice begin;
    uint64_t bytes;
};

static int compare_bases(const void *a, const void *b) {
    const struct base *left = a, *right = b;
    return slice_compare(left->begin, right->begin);
}

static size_t list_bases(const struct backup_plan *plan, struct base *bases) {
    size_t count = 0;
    for (size_t i = 0; i < plan->piece_count; i++)
        if (plan->pieces[i].coverage.after_ts == 0)
            bases[count++] =
                (struct base){plan->pieces[i].coverage.begin, plan->pieces[i].row_bytes};
    qsort(bases, count, sizeof *bases, compare_bases);
    return count;
}

struct backup_splits backup_splits_choose(const struct backup_plan *plan, uint64_t split_bytes) {
    struct base *bases = memory_alloc((plan->piece_count + 1) * sizeof *bases);
    size_t count = list_bases(plan, bases);
    struct backup_splits splits = {.keys = memory_alloc((count + 1) * sizeof(struct slice))};
    struct slice last = SLICE_EMPTY;
    uint64_t bytes = 0;
    for (size_t i = 0; i < count; bytes += bases[i++].bytes) {
        struct slice key = range_key_group(bases[i].begin);
        int order = slice_compare(key, last); /* below 0: the group is cut already */
        const size_t tuple_len = range_key_tuple_group_len(key);
        const bool may_cut = tuple_len > 0 || bytes / GROUP_FACTOR >= split_bytes;
        if (order < 0 || (order == 0 && may_cut)) key = bases[i].begin;
        if (key.len > TXN_KEY_BYTES_MAX) key.len = TXN_KEY_BYTES_MAX;
        while (key.len > tuple_len && key.data[key.len - 1] == 0)
            key.len--; /* or it might part a counter from its journal */
        if (bytes < split_bytes || slice_compare(key, last) <= 0) continue;
        splits.keys[splits.count++] = last = key;
        bytes = 0;
    }
    memory_free(bases);
    return splits;
}
