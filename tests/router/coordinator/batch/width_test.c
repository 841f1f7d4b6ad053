/* A member costs a timestamp for each range of its batch, so batches must not grow wide in vain. */
#include <criterion/criterion.h>

#include "placement/oracle/timestamps.h"
#include "router/coordinator/batch/width.h"
#include "router/limits.h"

static struct router_width width;
static const struct router_width_load light = {.members = 1000, .processes = 3};

static void touch(uint64_t ranges) {
    for (uint64_t id = 1; id <= ranges; id++)
        router_width_note_range(&width, id);
}

Test(router_width, batches_are_wide_while_their_ranges_are_few) {
    for (uint32_t round = 0; round < 10; round++)
        touch(256);
    cr_assert_eq(router_width_limit(&width, light, 1), ROUTER_BATCH_RANGES_MAX);
}

Test(router_width, batches_are_narrow_while_writes_scatter) {
    touch(1024);
    cr_assert_eq(router_width_limit(&width, light, 1), ROUTER_WIDTH_NARROW);
    cr_assert_eq(router_width_limit(&width, light, ROUTER_WIDTH_WINDOW_US), ROUTER_WIDTH_NARROW);
    touch(64);
    cr_assert_eq(router_width_limit(&width, light, UINT64_C(2) * ROUTER_WIDTH_WINDOW_US),
                 ROUTER_BATCH_RANGES_MAX);
}

Test(router_width, first_batches_after_a_pause_are_narrow_if_many_ranges_are_known) {
    const struct router_width_load load = {.known_ranges = 1024};
    const uint64_t later_us = UINT64_C(9) * ROUTER_WIDTH_WINDOW_US;
    cr_assert_eq(router_width_limit(&width, load, later_us), ROUTER_WIDTH_NARROW);
    touch(64);
    cr_assert_eq(router_width_limit(&width, load, later_us + ROUTER_WIDTH_WINDOW_US),
                 ROUTER_BATCH_RANGES_MAX);
}

Test(router_width, routers_together_stay_within_the_oracle) {
    const uint64_t timestamps_per_second = UINT64_C(1000) * PLACEMENT_TIMESTAMPS_PER_MS;
    struct router_width_load load = {.processes = 10};
    for (load.members = 1000; load.members <= 50000; load.members += 1000)
        cr_assert_leq(load.processes * load.members * router_width_limit(&width, load, 1),
                      timestamps_per_second);
    load.members = 1000000;
    cr_assert_eq(router_width_limit(&width, load, ROUTER_WIDTH_WINDOW_US), ROUTER_WIDTH_MIN);
    cr_assert_eq(router_width_limit(&width, load, UINT64_C(2) * ROUTER_WIDTH_WINDOW_US),
                 ROUTER_BATCH_RANGES_MAX);
}
