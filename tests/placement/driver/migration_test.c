/* A cluster below the oldest version that serves is migrated by a majority of its members. */
#include "placement/report/upgrade.h"
#include "placement/service/service.h"
#include "tests/placement/harness/calls.h"

#define OLD 6U

static struct result result;

/* All servers have stopped. Node 3 has last registered with the old release. */
static void setup(void) {
    calls_begin();
    announce_founders(PLACEMENT_COMMAND_VERSION);
    set_back_version(OLD);
    struct placement_register_request old = group_node(3);
    old.version = TEXT("0.3.0/cluster-6");
    commit_command((struct placement_command){.kind = PLACEMENT_REGISTER, .registration = old});
    commit_command((struct placement_command){
        .kind = PLACEMENT_ACCESS, .access = {.kind = ACCESS_USER_ADD, .user = TEXT("ada")}});
    for (uint32_t i = 0; i < 3; i++)
        group_stop(&group, i);
}

TestSuite(placement_migration, .init = setup, .fini = calls_end);

static void expect_migrated(void) {
    group_run(&group, 200000);
    for (uint32_t i = 0; i < 3; i++) {
        const struct placement_driver *member = group.members[i].driver;
        cr_assert_eq(member->state.range_version, CLUSTER_VERSION_OLDEST);
        cr_assert(access_has_user(member->state.policy, TEXT("ada")));
        cr_assert_not(placement_driver_has_old_leader(member));
    }
}

Test(placement_migration, needs_a_majority_of_members_and_no_node) {
    group_start(&group, 0);
    group_run(&group, 1000000);
    cr_assert_eq(group.members[0].driver->state.range_version, OLD);
    group_start(&group, 1);
    driver = group_wait_leader(&group)->driver;
    cr_assert_eq(driver->state.range_version, CLUSTER_VERSION_OLDEST, "it has served before");
    group_start(&group, 2);
    expect_migrated();
}

Test(placement_migration, an_old_node_that_still_runs_is_sent_away) {
    for (uint32_t i = 0; i < 3; i++)
        group_start(&group, i);
    driver = group_wait_leader(&group)->driver;
    const struct placement_heartbeat_request beat = {.node_id = 3};
    cr_assert_eq(call_heartbeat(beat).status, STATUS_NOT_FOUND);
    struct placement_register_request request = group_node(3);
    request.version = TEXT("0.3.0/cluster-6");
    call_register(request, &result);
    cr_assert(settled(&result) == STATUS_MISMATCH && strstr(result.text, "too old"));
    call_register(group_node(3), &result);
    cr_assert_eq(settled(&result), STATUS_OK);
    cr_assert_eq(call_heartbeat(beat).status, STATUS_OK);
}

Test(placement_migration, survives_a_crash_at_each_step) {
    for (uint64_t step = 0;; step++) {
        group.crash_countdown = step;
        for (uint32_t i = 0; i < 3; i++)
            group_start(&group, i);
        while (group.crash_countdown != UINT64_MAX && !group_leader(&group))
            group_run(&group, GROUP_STEP_US);
        if (group.crash_countdown != UINT64_MAX) break;
        for (uint32_t i = 0; i < 3; i++) {
            if (group.members[i].driver) group_crash(&group, i);
            group_start(&group, i);
        }
        driver = group_wait_leader(&group)->driver;
        expect_migrated();
        calls_end();
        setup();
    }
}

/* Such a member would migrate the running cluster if it came to lead. */
Test(placement_migration, a_member_notices_a_leader_that_serves_an_old_version) {
    for (uint32_t i = 0; i < 3; i++)
        group_start(&group, i);
    driver = group_wait_leader(&group)->driver;
    expect_migrated();
    set_back_version(OLD);
    commit_command((struct placement_command){.kind = PLACEMENT_EXTEND, .timestamp_bound = 1});
    group_run(&group, 100000);
    cr_assert(placement_driver_has_old_leader(follower(0)->driver));
}
