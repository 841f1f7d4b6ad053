#include "base/telemetry/key_counts.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"

struct key_count key_count_make(struct slice key, float count) {
    struct key_count item = {.count = count, .own = count};
    item.len = (uint8_t)(key.len < KEY_COUNT_BYTES_MAX ? key.len : KEY_COUNT_BYTES_MAX);
    if (item.len > 0) memcpy(item.key, key.data, item.len);
    return item;
}

void key_counts_done(struct key_counts *counts) {
    memory_free(counts->items);
    *counts = (struct key_counts){0};
}

static void set_cap(struct key_counts *counts, uint32_t cap) {
    counts->items = memory_realloc(counts->items, cap * sizeof(counts->items[0]));
    counts->cap = cap;
}

void key_counts_add(struct key_counts *counts, const struct key_count *item) {
    if (counts->count == counts->cap) set_cap(counts, counts->cap ? 2 * counts->cap : 16);
    counts->items[counts->count++] = *item;
}

void key_counts_add_all(struct key_counts *counts, const struct key_counts *from, float factor) {
    for (uint32_t i = 0; i < from->count; i++) {
        struct key_count item = from->items[i];
        item.count *= factor;
        item.own *= factor;
        key_counts_add(counts, &item);
    }
}

static int compare_keys(const void *left, const void *right) {
    return slice_compare(key_count_key(left), key_count_key(right));
}

void key_counts_sort(struct key_counts *counts) {
    if (counts->count == 0) return;
    qsort(counts->items, counts->count, sizeof(counts->items[0]), compare_keys);
    struct key_count *last = counts->items;
    for (uint32_t i = 1; i < counts->count; i++) {
        const struct key_count *item = &counts->items[i];
        if (compare_keys(last, item) == 0) {
            last->count += item->count;
            last->own += item->own;
        } else {
            *++last = *item;
        }
    }
    counts->count = (uint32_t)(last - counts->items) + 1;
}

/* Any two neighbours that are left have more than `count_max` together, which bounds their number.
 */
static void join_cold(struct key_counts *counts, double count_max) {
    struct key_count *last = counts->items;
    for (uint32_t i = 1; i < counts->count; i++) {
        const struct key_count *item = &counts->items[i];
        float joined = last->count + item->count;
        if (joined > count_max) {
            *++last = *item;
            continue;
        }
        if (item->own > last->own) *last = *item;
        last->count = joined;
    }
    counts->count = (uint32_t)(last - counts->items) + 1;
}

void key_counts_shrink(struct key_counts *counts, uint32_t most) {
    ASSERT(most >= 4 && most % 2 == 0);
    key_counts_sort(counts);
    if (counts->count > most) {
        double sum = 0;
        for (uint32_t i = 0; i < counts->count; i++)
            sum += counts->items[i].count;
        join_cold(counts, 2 * sum / (most - 1));
    }
    ASSERT_CMP(counts->count, <=, most);
    if (counts->count > 0) set_cap(counts, counts->count);
}
