/* What becomes of an operator: judged from the view alone. */
#include <criterion/criterion.h>

#include "plan_fixture.h"

static struct cluster cluster;

static void setup(void) {
    cluster_begin(&cluster, 5, 10, 3);
}

static void teardown(void) {
    cluster_end(&cluster);
}

TestSuite(plan_operators, .init = setup, .fini = teardown);

static uint64_t add(const struct plan_step *steps, uint32_t count) {
    struct buf error = {0};
    uint64_t operator_id = 0;
    enum status status = planner_add(cluster.planner, &cluster.view, 1, steps, count, SLICE_EMPTY,
                                     false, &error, &operator_id);
    cr_assert_eq(status, STATUS_OK, "%.*s", (int)error.len, (const char *)error.data);
    buf_done(&error);
    return operator_id;
}

static const struct plan_ended *last_ended(void) {
    uint64_t cursor = 0;
    return planner_ended(cluster.planner, &cursor);
}

/* The next step is ordered when the view shows the one before as reached, and not earlier. */
Test(plan_operators, steps_follow_each_other) {
    const struct plan_step steps[] = {{PLAN_STEP_MOVE, 4, 1}, {PLAN_STEP_LEAD, 4, 0}};
    cluster.view.settings.paused = 1 << PLAN_BALANCE_LEADERS;
    uint64_t operator_id = add(steps, 2);
    cluster_round(&cluster);
    const struct plan_operator *operator_ = planner_operator(cluster.planner, 1);
    cr_assert_eq(operator_->operator_id, operator_id);
    cr_assert_eq(operator_->at, 0);
    cluster_obey(&cluster);
    cluster_round(&cluster);
    cr_assert_eq(planner_operator(cluster.planner, 1)->at, 1);
    cluster_obey(&cluster);
    cluster_round(&cluster);
    cr_assert_eq(last_ended()->operator_.operator_id, operator_id);
    cr_assert_eq(last_ended()->end, PLAN_FINISHED);
    cr_assert_eq(cluster_range(&cluster, 1)->leader, 3);
}

/* A learner does not vote yet, and a joint configuration is no place to stop. */
Test(plan_operators, a_move_ends_with_a_voter_outside_of_a_joint_configuration) {
    const struct plan_step step = {PLAN_STEP_MOVE, 4, 3};
    add(&step, 1);
    struct plan_range *range = cluster_range(&cluster, 1);
    range->replica_count = 4;
    range->replicas[3] = (struct plan_replica){3, PLAN_LEARNER};
    cluster_round(&cluster);
    cr_assert(planner_operator(cluster.planner, 1));
    range->replicas[3].role = PLAN_VOTER;
    range->replicas[2].role = PLAN_CHANGING;
    cluster_round(&cluster);
    cr_assert(planner_operator(cluster.planner, 1));
    range->replicas[2] = range->replicas[3];
    range->replica_count = 3;
    cluster_round(&cluster);
    cr_assert_eq(last_ended()->end, PLAN_FINISHED);
}

/* A step that nobody reaches does not block its range for ever, and is not tried again at once. */
Test(plan_operators, what_takes_too_long_is_given_up_and_rests) {
    cluster.view.settings.operator_ms = 5000;
    cluster_kill(&cluster, 1);
    cluster_node(&cluster, 1)->silent_ms = 600000;
    cluster.view.settings.replace_after_ms = 600000;
    cluster_round(&cluster);
    cr_assert(planner_operator(cluster.planner, 1));
    for (uint32_t i = 0; i < 5; i++)
        cluster_round(&cluster);
    cr_assert_eq(last_ended()->end, PLAN_LATE);
    cr_assert_null(planner_operator(cluster.planner, 1));
    for (uint32_t i = 0; i < 61; i++)
        cluster_round(&cluster);
    cr_assert(planner_operator(cluster.planner, 1));
}

/* A person's wish stands above the planner's, not above another person's. */
Test(plan_operators, a_person_takes_the_place_of_the_planner_only) {
    cluster_node(&cluster, 1)->state = PLAN_NODE_DRAINING;
    cluster_round(&cluster);
    cr_assert_eq(planner_operator(cluster.planner, 1)->scheduler, PLAN_DRAIN);
    const struct plan_step step = {PLAN_STEP_MOVE, 4, 3};
    add(&step, 1);
    cr_assert_eq(planner_operator(cluster.planner, 1)->scheduler, PLAN_BY_HAND);
    struct buf error = {0};
    uint64_t operator_id;
    cr_assert_eq(planner_add(cluster.planner, &cluster.view, 1, &step, 1, SLICE_EMPTY, false,
                             &error, &operator_id),
                 STATUS_EXISTS);
    buf_done(&error);
}

/* All operators can be listed, in the order of their ids, while some of them end. */
Test(plan_operators, are_listed_by_id) {
    cluster_node(&cluster, 1)->state = PLAN_NODE_DRAINING;
    cluster_node(&cluster, 2)->state = PLAN_NODE_DRAINING;
    cluster_round(&cluster);
    uint32_t count = planner_operator_count(cluster.planner), seen = 0;
    cr_assert_gt(count, 2);
    uint64_t cursor = 0, last = 0;
    const struct plan_operator *operator_;
    while ((operator_ = planner_next(cluster.planner, &cursor))) {
        cr_assert_gt(operator_->operator_id, last);
        last = operator_->operator_id;
        seen++;
        cr_assert_eq(planner_end(cluster.planner, last, PLAN_CANCELLED, SLICE_LITERAL("no")),
                     STATUS_OK);
    }
    cr_assert_eq(seen, count);
    cr_assert_eq(planner_end(cluster.planner, last, PLAN_CANCELLED, SLICE_LITERAL("no")),
                 STATUS_NOT_FOUND);
}
