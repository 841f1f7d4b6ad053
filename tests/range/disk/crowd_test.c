/* The pool's threads leave processors to the workers, but a slow disk gets all of them. */
#include "range/disk/crowd.h"

#include <criterion/criterion.h>

#define READING_US 20000U

static uint32_t after_reports(struct range_crowd *crowd, uint32_t count, uint64_t runnable_us) {
    for (uint32_t i = 0; i < count; i++)
        range_crowd_report(crowd, (struct range_crowd_time){READING_US, runnable_us});
    return range_crowd_threads_max(crowd);
}

Test(range_crowd, is_not_limited_while_nothing_is_known) {
    cr_assert_eq(after_reports(&(struct range_crowd){.processors = 2}, 0, 0), UINT32_MAX);
    cr_assert_eq(after_reports(&(struct range_crowd){0}, 1, READING_US), UINT32_MAX);
}

Test(range_crowd, follows_the_time_that_threads_wait_for_the_disk) {
    struct range_crowd crowd = {.processors = 2};
    cr_assert_eq(after_reports(&crowd, 100, READING_US), 8);
    cr_assert_geq(after_reports(&crowd, 8, READING_US / 30), 32);
    cr_assert_leq(after_reports(&crowd, 4, READING_US), 11);
}

Test(range_crowd, keeps_its_least_size_however_busy_the_processors_are) {
    struct range_crowd crowd = {.processors = 1};
    for (uint32_t i = 0; i < 100; i++)
        cr_assert_eq(after_reports(&crowd, 1, UINT64_C(1000) * READING_US), 4);
}
