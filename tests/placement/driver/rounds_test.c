/* Rounds of planning that take their time. The test is the planner's thread. Node 1 leads both
 * ranges and is drained, so every round wants to move both leaders. */
#include <criterion/criterion.h>

#include "tests/placement/harness/calls.h"

static struct placement_round *away;

static void take_round(void *ctx, struct placement_round *round) {
    cr_assert_null(away, "one round at a time");
    away = round;
}

static void report(uint64_t node_id, uint64_t conf_version_of_first) {
    struct placement_replica_report reports[2];
    for (uint32_t i = 0; i < 2; i++)
        reports[i] =
            (struct placement_replica_report){.range_id = i + 1,
                                              .epoch = {i == 0 ? conf_version_of_first : 1, 1},
                                              .term = 1,
                                              .leads = node_id == 1};
    call_heartbeat((struct placement_heartbeat_request){.node_id = node_id,
                                                        .complete = true,
                                                        .figures.replica_count = 2,
                                                        .report_count = 2,
                                                        .reports = reports});
}

static void await_round(void) {
    for (uint32_t i = 0; !away; i++) {
        cr_assert_lt(i, 2000);
        for (uint64_t node_id = 1; node_id <= 3; node_id++)
            report(node_id, 1);
        group_run(&group, GROUP_STEP_US);
    }
}

static void end_round(void) {
    placement_round_run(away);
    away = NULL;
    group_run(&group, driver->config.tick_us);
}

static void begin(void) {
    calls_begin();
    commit_node_state(1, PLACEMENT_NODE_DRAINING);
    driver->config.settings.paused &= ~(1U << PLAN_DRAIN);
    placement_driver_delegate_rounds(driver, take_round, NULL);
    await_round();
}

TestSuite(placement_rounds, .init = begin, .fini = calls_end);

static const struct plan_operator *operator_of(uint64_t range_id) {
    return planner_operator(driver->planning.planner, range_id);
}

static uint32_t count_orders(void) {
    return call_heartbeat((struct placement_heartbeat_request){.node_id = 1}).order_count;
}

Test(placement_rounds, timestamps_and_orders_do_not_wait_for_a_round) {
    struct result result;
    cr_assert_eq(count_orders(), 0);
    end_round();
    await_round();
    group_run(&group, 1000000);
    call_timestamps(1, &result);
    cr_assert(result.answered && result.status == STATUS_OK);
    cr_assert_eq(count_orders(), 2);
}

Test(placement_rounds, an_operator_does_not_start_at_another_epoch) {
    report(2, 2);
    end_round();
    cr_assert(!operator_of(1) && operator_of(2));
}

Test(placement_rounds, an_operator_does_not_start_if_its_nodes_have_fallen_silent) {
    group_run(&group, driver->config.silence_ms * 1000);
    end_round();
    cr_assert_eq(planner_operator_count(driver->planning.planner), 0);
}

Test(placement_rounds, nothing_starts_after_a_person_has_changed_its_grounds) {
    commit_node_state(1, PLACEMENT_NODE_UP);
    end_round();
    cr_assert_eq(count_orders(), 0);
}

Test(placement_rounds, a_cancellation_during_a_round_holds_at_once_and_afterwards) {
    struct result result;
    end_round();
    await_round();
    uint64_t id = operator_of(1)->operator_id;
    uint64_t cursor = 0;
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_OPERATOR_CANCEL,
                                                .operator_id = id},
               &result);
    cr_assert(result.answered && result.status == STATUS_OK && count_orders() == 1);
    end_round();
    const struct plan_ended *ended = planner_ended(driver->planning.planner, &cursor);
    cr_assert(ended && ended->operator_.operator_id == id && ended->end == PLAN_CANCELLED);
    cr_assert_eq(count_orders(), 1);
}

static void ask_for_split(struct result *result) {
    char key[] = "c";
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_OPERATOR_ADD,
                                                .range_id = 1,
                                                .key = SLICE_LITERAL("split"),
                                                .value = slice_from_text(key)},
               result);
}

Test(placement_rounds, a_persons_operator_waits_for_a_round_that_began_after_it) {
    struct result result;
    ask_for_split(&result);
    end_round();
    cr_assert_not(result.answered);
    await_round();
    end_round();
    cr_assert(result.answered && result.status == STATUS_OK);
    cr_assert(slice_equal(slice_from_buf(&operator_of(1)->key), SLICE_LITERAL("c")));
}

Test(placement_rounds, a_round_of_an_earlier_leadership_starts_nothing) {
    struct result result;
    struct group_member *first = &group.members[driver->config.member_id - 1];
    ask_for_split(&result);
    transfer_lead_to(follower(0));
    cr_assert(result.answered && result.status == STATUS_UNAVAILABLE);
    transfer_lead_to(first);
    group_run(&group, 1000000);
    end_round();
    cr_assert_eq(count_orders(), 0);
    await_round();
    end_round();
    cr_assert_eq(count_orders(), 2);
}

/* Between the two slices, a replica that the first has counted falls behind. */
Test(placement_rounds, counts_of_different_slices_do_not_prove_that_all_are_current) {
    end_round();
    driver->config.slice_ranges = 1;
    driver->config.slice_pause_us = 50000;
    await_round();
    cr_assert(driver->planning.survey.all_current);
    end_round();
    while (driver->planning.phase != PLACEMENT_SURVEYING)
        group_run(&group, GROUP_STEP_US);
    cr_assert_eq(driver->planning.next_survey.view.range_count, 1);
    report(2, 2);
    group_run(&group, 100000);
    cr_assert(driver->planning.survey.view.range_count == 2 && away);
    cr_assert_not(driver->planning.survey.all_current);
}
