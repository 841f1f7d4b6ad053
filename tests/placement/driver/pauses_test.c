/* A pause with a duration ends by itself, and ends no other pause. */
#include "tests/placement/harness/calls.h"

#define REPAIR (1U << PLAN_REPAIR)
#define HOT (1U << PLAN_HOT)

static struct result result;

static void setup(void) {
    calls_begin();
    cr_assert_eq(placement_driver_propose_setting(driver, PLACEMENT_PAUSED_KEY, TEXT("none")),
                 STATUS_OK);
    group_settle(&group);
}

TestSuite(placement_pauses, .init = setup, .fini = calls_end);

static void begin_pause(const char *names) {
    call_admin((struct placement_admin_request){PLACEMENT_ADMIN_SCHEDULER_SET,
                                                .key = slice_from_text(names),
                                                .value = TEXT("paused")},
               &result);
}

static enum status pause_now(const char *names) {
    begin_pause(names);
    return settled(&result);
}

static uint32_t paused_after(uint64_t seconds) {
    group_run(&group, seconds * 1000000);
    return placement_driver_settings(driver).paused;
}

Test(placement_pauses, each_pause_ends_at_its_own_time_under_any_leader) {
    cr_assert_eq(pause_now("all 5s"), STATUS_OK);
    cr_assert(strstr(result.text, "\"resumes_in_ms\":5000"), "%s", result.text);
    cr_assert_eq(pause_now("repair 10s"), STATUS_OK);
    cr_assert_eq(pause_now("hot"), STATUS_OK);
    cr_assert_eq(paused_after(4), PLACEMENT_ALL_SCHEDULERS);
    cr_assert_eq(paused_after(2), REPAIR | HOT);
    call_admin((struct placement_admin_request){PLACEMENT_ADMIN_SETTINGS, .key = TEXT("paused")},
               &result);
    cr_assert(strstr(result.text, "\"value\":\"repair,hot\""), "%s", result.text);
    transfer_lead_to(follower(0));
    cr_assert_eq(paused_after(2), REPAIR | HOT);
    cr_assert_eq(paused_after(4), HOT);
}

Test(placement_pauses, an_end_does_not_undo_a_pause_that_is_on_its_way) {
    cr_assert_eq(pause_now("repair,merge 5s"), STATUS_OK);
    begin_pause("repair");
    group.wall_ms += 6000;
    placement_driver_end_pauses(driver);
    cr_assert_eq(paused_after(1), REPAIR);
}

Test(placement_pauses, a_duration_must_be_sound) {
    static const char *const bad[] = {"repair 0s", "repair 366d", "repair x", " 5s", "repair@5"};
    for (size_t i = 0; i < COUNT(bad); i++)
        cr_assert_eq(pause_now(bad[i]), STATUS_INVALID, "%s", bad[i]);
    cr_assert_eq(paused_after(1), 0);
}

Test(placement_pauses, any_pauses_fit_the_setting_and_are_read_back) {
    struct placement_pauses pauses = {0};
    struct buf value = {0};
    for (uint32_t i = 0; i < 1000; i++) {
        const uint32_t some =
            (uint32_t)prng_below(&group.prng, 1U << 16) & PLACEMENT_ALL_SCHEDULERS;
        const uint64_t until_ms = prng_below(&group.prng, UINT64_C(1) << 52);
        if (i % 7 == 0)
            placement_pauses_remove(&pauses, some);
        else
            placement_pauses_add(&pauses, some, i % 5 == 0 ? 0 : until_ms);
        buf_clear(&value);
        placement_pauses_encode(&pauses, &value);
        const struct placement_pauses read = placement_pauses_decode(slice_from_buf(&value), HOT);
        cr_assert(value.len <= PLACEMENT_SETTING_BYTES_MAX && read.schedulers == pauses.schedulers);
        cr_assert_arr_eq(read.until_ms, pauses.until_ms, sizeof(read.until_ms));
    }
    buf_done(&value);
}
