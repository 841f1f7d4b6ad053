/* No router has a lease while a keyed write may be, or lately was, made in plaintext. */
#include "placement/state/plaintext.h"

#include "tests/placement/harness/calls.h"

#define SECOND_US UINT64_C(1000000)
#define HOUR_US (3600 * SECOND_US)

static uint64_t leased_until_us; /* as the routers count */
static uint64_t admitted_us;     /* a caller that accepts plaintext, last; 0: never */

TestSuite(placement_plaintext, .init = calls_begin_unborn, .fini = calls_end);

static void require_tls(bool required) {
    group.config.requires_tls = required;
    for (uint32_t i = 0; i < group.count; i++)
        group.members[i].driver->config.requires_tls = required;
}

static void bear(uint32_t version_of_nodes) {
    announce_founders(PLACEMENT_COMMAND_VERSION);
    for (uint64_t id = 1; id <= 3; id++) {
        struct placement_register_request request = group_node(id);
        struct buf version = {0};
        request.range_version = placement_program_announce(
            (struct placement_program){TEXT("0.1.0"), version_of_nodes}, &version);
        request.version = slice_from_buf(&version);
        cr_assert_eq(group_register(&group, &request).status, STATUS_OK);
        buf_done(&version);
    }
    for (uint64_t id = 1; id <= 3; id++)
        group_beat(&group, id);
    group_run(&group, 100000);
    cr_assert(driver->state.born);
}

static void bear_with_tls(void) {
    require_tls(true);
    bear(CLUSTER_VERSION_NEWEST);
}

/* All clocks go on, and the members then have a moment to notice. */
static void pass(uint64_t us) {
    group.now_us += us;
    group.wall_ms += us / 1000;
    group_run(&group, 100000);
    driver = group_wait_leader(&group)->driver;
}

/* These two check the promise. */
static bool gets_lease(void) {
    const struct placement_ranges_query query = {0};
    struct placement_range_map map;
    if (placement_driver_ranges(driver, group.now_us, &query, &map) || !map.tls_only_ms)
        return false;
    const uint64_t counts_ms = PLACEMENT_PLAINTEXT_PERMIT_MS + SETTING_REQUEST_WINDOW_MS_MAX;
    cr_assert(!admitted_us || group.now_us > admitted_us + (counts_ms * 1000));
    leased_until_us = group.now_us + (map.tls_only_ms * UINT64_C(1000));
    return true;
}

static bool plaintext_gets_map(void) {
    const struct placement_ranges_query query = {.accepts_plaintext = true};
    struct placement_range_map map;
    if (placement_driver_ranges(driver, group.now_us, &query, &map)) return false;
    cr_assert_geq(group.now_us, leased_until_us);
    cr_assert_eq(map.tls_only_ms, 0);
    admitted_us = group.now_us;
    return true;
}

static void restart_all(void) {
    for (uint32_t i = 0; i < group.count; i++)
        group_crash(&group, i);
    for (uint32_t i = 0; i < group.count; i++)
        group_start(&group, i);
    driver = group_wait_leader(&group)->driver;
}

static void expect_leases_only_after_the_window(void) {
    pass(61 * SECOND_US);
    pass(25 * HOUR_US);
    cr_assert_not(gets_lease());
    pass(2 * HOUR_US);
    cr_assert(gets_lease());
}

Test(placement_plaintext, a_cluster_that_is_born_with_tls_grants_leases_at_once) {
    bear_with_tls();
    cr_assert(gets_lease());
    restart_all();
    cr_assert(gets_lease());
}

Test(placement_plaintext, a_plaintext_cluster_grants_none_and_delays_nobody) {
    bear(CLUSTER_VERSION_NEWEST);
    cr_assert(plaintext_gets_map());
    pass(61 * SECOND_US);
    pass(48 * HOUR_US);
    cr_assert_not(gets_lease());
    restart_all();
    cr_assert(plaintext_gets_map());
    require_tls(true);
    expect_leases_only_after_the_window();
}

Test(placement_plaintext, a_server_that_accepts_plaintext_waits_for_the_leases) {
    bear_with_tls();
    cr_assert(gets_lease());
    struct placement_register_request request = group_node(4);
    struct buf version = {0};
    struct result result;
    request.range_version = placement_program_announce(
        (struct placement_program){TEXT("0.1.0"), CLUSTER_VERSION_NEWEST}, &version);
    request.version = slice_from_buf(&version);
    request.accepts_plaintext = true;
    call_register(request, &result);
    cr_assert_eq(settled(&result), STATUS_BUSY);
    cr_assert_not(gets_lease());
    group_run(&group, 2 * SECOND_US);
    cr_assert_not(plaintext_gets_map());
    group_run(&group, 2 * SECOND_US);
    cr_assert(plaintext_gets_map());
    call_register(request, &result);
    cr_assert_eq(settled(&result), STATUS_OK);
    buf_done(&version);
    restart_all();
    expect_leases_only_after_the_window();
}

Test(placement_plaintext, a_new_leader_waits_for_the_leases_of_the_last) {
    bear_with_tls();
    cr_assert(gets_lease());
    /* The harness finds a leader by asking for the map, which would grant a new lease. */
    struct group_member *next = follower(0);
    struct slice text;
    cr_assert_eq(placement_driver_transfer_lead(driver, next->id, group.now_us, &text), STATUS_OK);
    group_settle(&group);
    driver = next->driver;
    for (uint32_t i = 0; !plaintext_gets_map(); i++) {
        cr_assert_lt(i, 40);
        group_run(&group, 100000);
    }
}

static void keep_status(void *ctx, const struct control_reply *reply) {
    *(enum status *)ctx = reply->status;
}

static void ask_for(enum control_op op) {
    enum status status = STATUS_TIMEOUT;
    placement_driver_control(driver, &(struct control_request){.op = op, .restore_id = 7},
                             group.now_us, keep_status, &status);
    group_settle(&group);
    cr_assert(status == STATUS_OK || status == STATUS_BUSY, "%s", status_name(status));
}

Test(placement_plaintext, restored_data_may_have_plaintext_records) {
    bear_with_tls();
    cr_assert(gets_lease());
    ask_for(CONTROL_RESTORE_BEGIN);
    cr_assert_not(placement_history_restoring(&driver->state.history));
    cr_assert_not(gets_lease());
    group_run(&group, 3 * SECOND_US);
    ask_for(CONTROL_RESTORE_BEGIN);
    cr_assert(placement_history_restoring(&driver->state.history));
    pass(48 * HOUR_US);
    cr_assert_not(gets_lease());
    ask_for(CONTROL_RESTORE_FINISH);
    cr_assert_not(placement_history_restoring(&driver->state.history));
    restart_all();
    expect_leases_only_after_the_window();
}

Test(placement_plaintext, the_promise_holds_through_crashes_and_delays) {
    uint32_t leases = 0;
    uint32_t admissions = 0;
    bear_with_tls();
    group.delay_us_max = 5000;
    for (uint32_t step = 0; step < 1500; step++) {
        const uint64_t choice = prng_below(&group.prng, 100);
        const bool is_visited = step / 50 % 2 == 1;
        if (choice < 4) {
            const uint32_t member = (uint32_t)driver->config.member_id - 1;
            group_crash(&group, member);
            group_start(&group, member);
        } else if (choice < 20 && !is_visited) {
            pass(prng_below(&group.prng, 20 * HOUR_US));
        } else if (choice < 50 && is_visited) {
            admissions += plaintext_gets_map();
        } else {
            leases += gets_lease();
        }
        group_run(&group, prng_below(&group.prng, 4) ? GROUP_STEP_US : SECOND_US / 2);
        driver = group_wait_leader(&group)->driver;
    }
    cr_assert(leases > 20 && admissions > 20, "%u leases, %u admissions", leases, admissions);
}
