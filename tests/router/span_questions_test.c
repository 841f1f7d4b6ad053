/* The cuts of a span are even, and what is kept for them is bounded, whatever the samples say. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "router/span_questions.h"

/* A page with the one key of this number, which stands for so many bytes. */
static void take(struct router_span_sample *sample, uint32_t number, uint64_t bytes, bool more) {
    char key[16];
    struct buf value = {0};
    (void)snprintf(key, sizeof(key), "%08u", number); /* it fits */
    range_sample_row_encode(&value, (struct range_sample_row){.rows = 1, .bytes = bytes});
    const struct range_row row = {.key = slice_from_text(key), .value = slice_from_buf(&value)};
    router_span_sample_take(
        sample,
        &(struct router_reply){.row_count = 1, .rows = &row, .more = more, .resume = row.key});
    buf_done(&value);
}

static uint32_t number_of(struct slice key) {
    char text[16] = {0};
    memcpy(text, key.data, key.len);
    return (uint32_t)strtoul(text, NULL, 10);
}

Test(router_span_questions, a_first_pass_that_finds_far_too_little_costs_no_memory) {
    enum { KEYS = 100000, PARTS = 4 };
    struct router_span_sample sample;
    router_span_sample_init(&sample, SLICE_EMPTY, SLICE_EMPTY, PARTS);
    take(&sample, 0, 100, false);
    cr_assert_eq(router_span_sample_next(&sample).start.len, 0);
    for (uint32_t i = 0; i < KEYS; i++) {
        take(&sample, i, 100, i + 1 < KEYS);
        cr_assert_lt(sample.held_bytes, 16384);
    }
    cr_assert(sample.finished);
    cr_assert_eq(sample.cut_count, PARTS - 1);
    for (uint32_t i = 0; i < sample.cut_count; i++)
        cr_assert_float_eq(number_of(sample.cuts[i]), (i + 1.0) * KEYS / PARTS, KEYS / 100.0);
    router_span_sample_done(&sample);
}

Test(router_span_questions, the_keys_behind_a_large_row_share_the_other_parts) {
    struct router_span_sample sample;
    router_span_sample_init(&sample, SLICE_EMPTY, SLICE_EMPTY, 3);
    take(&sample, 0, 12000, false);
    take(&sample, 0, 10000, true);
    for (uint32_t i = 1; i <= 10; i++)
        take(&sample, i, 200, i < 10);
    cr_assert_eq(sample.cut_count, 2);
    cr_assert_eq(number_of(sample.cuts[0]), 1);
    cr_assert_eq(number_of(sample.cuts[1]), 6);
    router_span_sample_done(&sample);
}
