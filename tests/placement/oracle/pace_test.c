/* Demand never drives the oracle's time far ahead, and no other lead makes it stall. */
#include "base/numbers.h"
#include "placement/metrics.h"
#include "tests/placement/harness/calls.h"

#define LEAD_MS_MAX 35U
#define ASKERS 8U

static struct result asked[ASKERS];
static uint64_t most_lead_ms;

TestSuite(placement_pace, .init = calls_begin, .fini = calls_end);

static uint64_t lead_ms(void) {
    return group_status(&group).timestamp_lead_ms;
}

/* Each asker takes a whole millisecond of timestamps, up to `rounds` times in a step of the group.
 * Returns how many milliseconds they have got. */
static uint64_t demand_for_ms(uint64_t ms, uint32_t askers, uint32_t rounds) {
    uint64_t calls = 0;
    for (uint32_t i = 0; i < askers; i++)
        asked[i] = (struct result){.answered = true};
    for (uint64_t passed_us = 0; passed_us < ms * 1000; passed_us += GROUP_STEP_US) {
        for (uint32_t i = 0; i < askers * rounds; i++) {
            struct result *result = &asked[i % askers];
            if (!result->answered) continue;
            cr_assert_eq(result->status, STATUS_OK);
            call_timestamps(PLACEMENT_TIMESTAMPS_PER_MS, result);
            calls++;
        }
        most_lead_ms = max_u64(most_lead_ms, placement_driver_timestamp_lead_ms(driver));
        group_run(&group, GROUP_STEP_US);
    }
    group_run(&group, UINT64_C(2000) * ASKERS);
    return calls;
}

static void let_the_clock_catch_up(void) {
    group_run(&group, (lead_ms() + 10) * 1000);
}

Test(placement_pace, demand_gets_the_full_rate_and_no_more) {
    let_the_clock_catch_up();
    const uint64_t got_ms = demand_for_ms(2000, ASKERS, 4);
    cr_assert_leq(most_lead_ms, LEAD_MS_MAX);
    cr_assert_geq(got_ms, 2000);
    cr_assert(group_status(&group).timestamps_throttled);
    cr_assert_geq(atomic_load(&metric_placement_timestamp_throttled_us_total.value), 1900000);
    group_run(&group, 10000000);
    cr_assert_not(group_status(&group).timestamps_throttled);
}

Test(placement_pace, the_owner_is_woken_when_the_wait_is_over) {
    let_the_clock_catch_up();
    do
        call_timestamps(PLACEMENT_TIMESTAMPS_PER_MS, &asked[0]);
    while (asked[0].answered);
    group_settle(&group);
    cr_assert_not(asked[0].answered);
    cr_assert_gt(placement_driver_next_us(driver), group.now_us);
    cr_assert_leq(placement_driver_next_us(driver), group.now_us + 1000);
    group_run(&group, GROUP_STEP_US);
    cr_assert(asked[0].answered);
}

Test(placement_pace, a_clock_that_was_set_back_makes_nobody_wait) {
    demand_for_ms(10, 1, 1);
    group.wall_ms -= 3600000;
    cr_assert_eq(demand_for_ms(1000, 1, 1), 500);
    cr_assert_not(group_status(&group).timestamps_throttled);
    cr_assert_gt(lead_ms(), 3590000);
}

/* Otherwise each election under load would add its lead for good. */
Test(placement_pace, a_new_leaders_lead_shrinks_under_any_load) {
    transfer_lead_to(follower(0));
    const uint64_t first_ms = lead_ms();
    cr_assert_gt(first_ms, 1000);
    cr_assert_geq(demand_for_ms(5000, ASKERS, 4), 4400);
    cr_assert_leq(most_lead_ms, first_ms + LEAD_MS_MAX);
    cr_assert_leq(lead_ms(), first_ms - 500);
}
