/* The leader's lease: how it comes back, what is said without it, and the promises behind it. */
#include "raft/internal.h"
#include "tests/placement/harness/calls.h"

#define SECOND_US 1000000U
#define LONG_TICKS 200U

static void setup(void) {
    calls_begin();
    announce_founders(PLACEMENT_COMMAND_VERSION);
}

TestSuite(placement_lease, .init = setup, .fini = calls_end);

static void fail_a_transfer(void) {
    struct slice text;
    uint64_t target = follower(0)->id;
    /* The order to take over leaves at once only if the target lacks no entry. */
    cr_assert_eq(placement_driver_keep_lead(driver, target), STATUS_OK);
    group_settle(&group);
    group.cut[target] = true;
    cr_assert_eq(placement_driver_transfer_lead(driver, target, group.now_us, &text), STATUS_OK);
    cr_assert_not(placement_driver_may_answer(driver));
}

/* The order to take over may still arrive, so the old term must never have a lease again. */
Test(placement_lease, comes_back_in_a_new_term_after_a_failed_transfer) {
    struct placement_status status;
    uint64_t term = driver->serving_term;
    fail_a_transfer();
    placement_driver_status(driver, group.now_us, &status);
    cr_assert(status.leader_member == status.member_id && !status.serves);
    group_run(&group, 200000);
    cr_assert(placement_driver_may_answer(driver));
    cr_assert_eq(driver->serving_term, term + 1);
}

Test(placement_lease, a_stopping_leader_whose_transfer_fails_makes_way) {
    raft_decline_leadership(driver->raft);
    fail_a_transfer();
    group_run(&group, 200000);
    cr_assert_neq(raft_role(driver->raft), RAFT_LEADER);
}

static void restart_all(uint32_t election_ticks) {
    group.config.election_ticks = election_ticks;
    for (uint32_t i = 0; i < group.count; i++) {
        group_crash(&group, i);
        group_start(&group, i);
    }
}

static uint64_t time_to_leader_us(void) {
    uint64_t began_us = group.now_us;
    while (!group_leader(&group)) {
        group_run(&group, GROUP_STEP_US);
        cr_assert_lt(group.now_us - began_us, 30 * SECOND_US);
    }
    driver = group_leader(&group)->driver;
    return group.now_us - began_us;
}

/* A leader elsewhere may count on what was promised before the restart, and the one before. */
Test(placement_lease, promises_outlast_restarts_with_a_shorter_time_out) {
    uint32_t usual_ticks = group.config.election_ticks;
    restart_all(LONG_TICKS);
    (void)time_to_leader_us();
    restart_all(usual_ticks);
    group_run(&group, 100000);
    restart_all(usual_ticks);
    cr_assert_geq(time_to_leader_us(), LONG_TICKS * group.config.tick_us);
    restart_all(usual_ticks);
    cr_assert_lt(time_to_leader_us(), SECOND_US, "the record was lowered");
}

/* Without a lease the leader refuses heartbeats. It must not take the nodes for dead. */
Test(placement_lease, no_recovery_is_advised_for_the_leaders_own_deafness) {
    struct placement_status status;
    group.config.settings.paused = 0;
    restart_all(3 * LONG_TICKS);
    (void)time_to_leader_us();
    for (uint64_t node = 1; node <= 3; node++)
        group_beat(&group, node);
    for (uint32_t i = 0; i < driver->state.range_count; i++)
        call_as_leader(1, &driver->state.ranges[i].descriptor);
    group_run(&group, SECOND_US / 2);
    group.cut[driver->config.member_id] = true;
    uint32_t deaf_ticks = 0;
    while (raft_role(driver->raft) == RAFT_LEADER) {
        deaf_ticks += !placement_driver_may_answer(driver);
        for (uint64_t node = 1; node <= 3; node++)
            call_heartbeat((struct placement_heartbeat_request){.node_id = node});
        placement_driver_status(driver, group.now_us, &status);
        for (uint32_t j = 0; j < status.problem_count; j++)
            cr_assert_null(strstr(status.problems[j].text, "unsafe-recover"));
        group_run(&group, group.config.tick_us);
    }
    cr_assert_gt(deaf_ticks * group.config.tick_us, group.config.silence_ms * 1000);
}
