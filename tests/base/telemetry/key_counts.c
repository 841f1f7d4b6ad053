/* Counts by key: what shrinking keeps. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/telemetry/key_counts.h"

static void add(struct key_counts *counts, unsigned number, float count) {
    char key[16];
    snprintf(key, sizeof(key), "k%05u", number);
    struct key_count item = key_count_make(slice_from_text(key), count);
    key_counts_add(counts, &item);
}

Test(key_counts, shrinking_keeps_the_sum_the_order_and_the_hot_key) {
    struct key_counts counts = {0};
    for (unsigned i = 0; i < 5000; i++)
        add(&counts, i * 7 % 5000, 1);
    add(&counts, 1234, 999);
    key_counts_shrink(&counts, 64);
    cr_assert(counts.count > 16 && counts.count <= 64);
    float sum = 0, of_hot_key = 0;
    for (uint32_t i = 0; i < counts.count; i++) {
        const struct key_count *item = &counts.items[i];
        if (i > 0) cr_assert_lt(slice_compare(key_count_key(item - 1), key_count_key(item)), 0);
        if (slice_equal(key_count_key(item), SLICE_LITERAL("k01234")))
            of_hot_key = item->count;
        else
            cr_assert(item->own == 1 && item->count <= 2 * 5999.0 / 63);
        sum += item->count;
    }
    cr_assert_eq(sum, 5999);
    cr_assert_eq(of_hot_key, 1000);
    key_counts_done(&counts);
}

Test(key_counts, long_keys_count_as_their_prefix) {
    uint8_t key[2 * KEY_COUNT_BYTES_MAX] = {0};
    struct key_counts counts = {0};
    for (uint8_t i = 0; i < 3; i++) {
        key[KEY_COUNT_BYTES_MAX] = i;
        struct key_count item = key_count_make(slice_make(key, sizeof(key)), 1);
        key_counts_add(&counts, &item);
    }
    key_counts_sort(&counts);
    cr_assert(counts.count == 1 && counts.items[0].own == 3);
    key_counts_done(&counts);
}
