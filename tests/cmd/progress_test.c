/* The share, rate and time left that a long command shows. */
#include "cmd/cli/progress.h"

#include <criterion/criterion.h>

#define MIB (UINT64_C(1) << 20)

/* Ten seconds after the first mark. */
static void expect_outlook(struct progress progress, const char *expected) {
    struct buf line = {0};
    progress.first.at_us = 1;
    progress_append_outlook(&line, &progress, 10000001);
    cr_assert_str_eq(buf_text(&line), expected);
    buf_done(&line);
}

Test(progress, shows_the_time_left_only_if_the_end_is_known) {
    expect_outlook((struct progress){.bytes = 20 * MIB}, ", 2.0 MiB/s");
    expect_outlook((struct progress){.bytes = 20 * MIB, .total_bytes = 80 * MIB},
                   " (25 %), 2.0 MiB/s, 30 s left");
    expect_outlook((struct progress){.bytes = 20 * MIB, .parts = 1, .total_parts = 721},
                   " (0 %), 2.0 MiB/s, 2.0 h left");
    expect_outlook((struct progress){.total_bytes = MIB}, " (0 %)");
    expect_outlook((struct progress){.bytes = 20 * MIB, .total_bytes = MIB}, " (100 %), 2.0 MiB/s");
}

Test(progress, leaves_an_earlier_runs_work_out_of_the_rate) {
    expect_outlook((struct progress){.bytes = 760 * MIB,
                                     .total_bytes = 1000 * MIB,
                                     .first = {.bytes = 750 * MIB, .done = 750 * MIB}},
                   " (76 %), 1.0 MiB/s, 4 min left");
}

Test(progress, counts_parts_from_those_that_are_left) {
    struct progress progress = {0};
    progress_note_left(&progress, 8);
    progress_note_left(&progress, 6);
    progress_note_left(&progress, 0);
    expect_outlook(progress, " (25 %), 30 s left");
    progress_note_left(&progress, 18); /* ranges have split */
    expect_outlook(progress, " (10 %), 90 s left");
}
