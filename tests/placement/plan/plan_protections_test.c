/* Neither a rule nor another operator costs a range the replicas that its keys need. */
#include <criterion/criterion.h>

#include "plan_fixture.h"

static struct cluster cluster;

static void begin(uint32_t nodes, uint32_t ranges, uint32_t replicas) {
    cluster_begin(&cluster, nodes, ranges, replicas);
    cluster.view.settings.replace_after_ms = 5000;
    cluster.view.settings.paused =
        1U << PLAN_BALANCE_LEADERS | 1U << PLAN_BALANCE_REPLICAS | 1U << PLAN_MERGE;
}

static void teardown(void) {
    cluster_end(&cluster);
}

TestSuite(plan_protections, .fini = teardown);

static void give_rule(uint64_t range_id, uint32_t replicas) {
    cluster.rules[1] = (struct plan_rule){.replicas = replicas};
    cluster.view.rule_count = 2;
    cluster_range(&cluster, range_id)->rule = 1;
}

static void order(uint64_t range_id, struct plan_step step) {
    struct buf error = {0};
    uint64_t operator_id;
    cluster_round(&cluster);
    cr_assert_eq(planner_add(cluster.planner, &cluster.view, range_id, &step, 1, SLICE_EMPTY, false,
                             &error, &operator_id),
                 STATUS_OK, "%s", buf_text(&error));
    buf_done(&error);
}

static void wait_s(uint32_t seconds) {
    for (uint32_t i = 0; i < seconds; i++)
        cluster_round(&cluster);
}

static enum plan_scheduler scheduler_of(uint64_t range_id) {
    const struct plan_operator *found = planner_operator(cluster.planner, range_id);
    return found ? found->scheduler : PLAN_SCHEDULERS;
}

/* ---- rules ---- */

Test(plan_protections, a_range_with_keys_of_two_rules_is_split_before_it_loses_a_replica) {
    begin(5, 1, 5);
    give_rule(1, 3);
    cluster.ranges[0].border = SLICE_LITERAL("cache0");
    cluster_round(&cluster);
    cr_assert_eq(planner_operator(cluster.planner, 1)->steps[0].kind, PLAN_STEP_SPLIT);
}

Test(plan_protections, it_is_split_also_while_a_replica_is_down) {
    begin(5, 1, 5);
    give_rule(1, 3);
    cluster.ranges[0].border = SLICE_LITERAL("cache0");
    cluster_kill(&cluster, 5);
    cluster_round(&cluster);
    cr_assert_eq(planner_operator(cluster.planner, 1)->steps[0].kind, PLAN_STEP_SPLIT);
}

Test(plan_protections, its_lost_replica_is_replaced_while_it_cannot_be_split) {
    begin(6, 1, 5);
    give_rule(1, 3);
    cluster.ranges[0].border = SLICE_LITERAL("cache0");
    cluster.view.settings.paused |= 1U << PLAN_RULES;
    cluster_kill(&cluster, 5);
    wait_s(5);
    cluster_settle(&cluster, 10);
    cr_assert_eq(cluster.ranges[0].replica_count, 5);
    cr_assert(cluster_has(&cluster, 1, 6));
}

Test(plan_protections, it_leaves_a_full_disk_while_it_cannot_be_split) {
    begin(4, 1, 3);
    cluster.ranges[0].border = SLICE_LITERAL("cache0");
    cluster.view.settings.paused = 1U << PLAN_RULES;
    cluster_node(&cluster, 3)->ailment = PLAN_FULL;
    cluster_round(&cluster);
    cr_assert_eq(scheduler_of(1), PLAN_BALANCE_REPLICAS);
}

Test(plan_protections, a_removal_ends_when_a_new_rule_needs_the_replica) {
    begin(5, 1, 5);
    give_rule(1, 3);
    cluster_round(&cluster);
    cr_assert_eq(scheduler_of(1), PLAN_REPAIR);
    give_rule(1, 5);
    cluster_round(&cluster);
    cr_assert_eq(planner_operator_count(cluster.planner), 0);
}

Test(plan_protections, a_refused_removal_holds_up_no_drain_once_the_replica_is_needed) {
    begin(6, 1, 5);
    give_rule(1, 3);
    cluster_round(&cluster);
    const uint64_t operator_id = planner_operator(cluster.planner, 1)->operator_id;
    cr_assert_eq(planner_end(cluster.planner, operator_id, PLAN_REFUSED, SLICE_EMPTY), STATUS_OK);
    cluster_round(&cluster);
    cr_assert_eq(planner_operator_count(cluster.planner), 0);
    give_rule(1, 5);
    cluster_node(&cluster, 2)->state = PLAN_NODE_REMOVING;
    cluster_round(&cluster);
    cr_assert_eq(scheduler_of(1), PLAN_DRAIN);
}

Test(plan_protections, a_move_ends_when_a_new_rule_excludes_its_target) {
    begin(4, 1, 3);
    cluster_node(&cluster, 3)->state = PLAN_NODE_REMOVING;
    cluster_round(&cluster);
    cr_assert_eq(planner_operator(cluster.planner, 1)->steps[0].to, 4);
    cluster.nodes[0].places[0] = cluster.nodes[1].places[0] = cluster.nodes[2].places[0] = 7;
    cluster.rules[0].replicas_level = 1;
    cluster.rules[0].replicas_place = 7;
    cluster_round(&cluster);
    cr_assert_eq(planner_operator_count(cluster.planner), 0);
}

Test(plan_protections, only_a_rule_for_one_replica_or_a_silent_voter_forces_a_removal) {
    begin(3, 3, 3);
    cluster.rules[0].replicas = 1;
    give_rule(1, 1);
    cluster_round(&cluster);
    cr_assert(planner_operator(cluster.planner, 1)->force);
    cr_assert_not(planner_operator(cluster.planner, 2)->force, "nobody has confirmed the factor");
    cluster_end(&cluster);

    begin(5, 1, 5);
    give_rule(1, 3);
    cluster_kill(&cluster, 5);
    cluster_round(&cluster);
    cr_assert_eq(planner_operator(cluster.planner, 1)->steps[0].from, 5);
    cr_assert(planner_operator(cluster.planner, 1)->force);
}

Test(plan_protections, a_repair_takes_a_slow_node_only_if_no_other_will_do) {
    begin(6, 1, 3);
    cluster_node(&cluster, 4)->ailment = PLAN_FULL;
    cluster_node(&cluster, 5)->ailment = PLAN_BACKLOG;
    cluster_kill(&cluster, 3);
    wait_s(5);
    cr_assert_eq(planner_operator(cluster.planner, 1)->steps[0].to, 6);
    cluster_kill(&cluster, 6);
    wait_s(1);
    cr_assert_eq(planner_operator(cluster.planner, 1)->steps[0].to, 5);
}

/* ---- operators in the way of a repair ---- */

/* Range 1 is on the nodes 1 to 3, and range 2 on 2 to 4. */
Test(plan_protections, a_merge_ends_when_its_target_is_lost) {
    begin(4, 2, 3);
    order(1, (struct plan_step){.kind = PLAN_STEP_MERGE});
    cluster.view.settings.paused |= 1U << PLAN_REPAIR;
    cluster_kill(&cluster, 4);
    wait_s(4);
    cr_assert_eq(scheduler_of(1), PLAN_BY_HAND, "the node may yet come back");
    wait_s(1);
    cr_assert_eq(planner_operator_count(cluster.planner), 0);
}

Test(plan_protections, a_persons_operators_end_when_their_target_is_being_removed) {
    begin(5, 2, 3);
    cluster.view.settings.paused |= 1U << PLAN_DRAIN;
    order(1, (struct plan_step){.kind = PLAN_STEP_MOVE, .to = 4, .from = 3});
    order(2, (struct plan_step){.kind = PLAN_STEP_LEAD, .to = 4});
    cluster_node(&cluster, 4)->state = PLAN_NODE_REMOVING;
    cluster_round(&cluster);
    cr_assert_eq(planner_operator_count(cluster.planner), 0);
}

Test(plan_protections, a_repair_displaces_the_merge_of_a_neighbour) {
    begin(5, 2, 3);
    cluster.ranges[1].replicas[1].node = 4; /* so the merge goes to node 4, and then to 5 */
    cluster.view.settings.node_moves_max = 1;
    order(1, (struct plan_step){.kind = PLAN_STEP_MERGE});
    const uint64_t later_target = planner_operator(cluster.planner, 1)->steps[1].to;
    cluster_kill(&cluster, later_target);
    wait_s(5);
    cr_assert_eq(scheduler_of(2), PLAN_REPAIR);
    cr_assert_eq(scheduler_of(1), PLAN_SCHEDULERS);
}

Test(plan_protections, a_repair_displaces_a_slow_move_of_its_range) {
    begin(4, 1, 3);
    cluster.view.settings.node_moves_max = 1; /* the move takes all of it */
    order(1, (struct plan_step){.kind = PLAN_STEP_MOVE, .to = 4, .from = 2});
    cluster_kill(&cluster, 3);
    wait_s(5);
    cr_assert_eq(scheduler_of(1), PLAN_REPAIR);
}

Test(plan_protections, a_repair_that_cannot_begin_displaces_nothing) {
    begin(3, 1, 3);
    cluster_kill(&cluster, 3);
    order(1, (struct plan_step){.kind = PLAN_STEP_LEAD, .to = 2});
    wait_s(10);
    cr_assert_eq(scheduler_of(1), PLAN_BY_HAND);
}

Test(plan_protections, a_person_may_replace_the_lost_replica) {
    begin(5, 1, 3);
    cluster_kill(&cluster, 3);
    order(1, (struct plan_step){.kind = PLAN_STEP_MOVE, .to = 5, .from = 3});
    wait_s(10);
    cr_assert_eq(scheduler_of(1), PLAN_BY_HAND);
}

Test(plan_protections, a_repair_waits_for_a_merge_that_may_have_frozen_the_range) {
    begin(4, 2, 3);
    cluster.ranges[1].replicas[2].node = 0;
    order(1, (struct plan_step){.kind = PLAN_STEP_MERGE});
    cluster_kill(&cluster, 3);
    wait_s(10);
    cr_assert_eq(planner_operator_count(cluster.planner), 1);
    cr_assert_eq(scheduler_of(1), PLAN_BY_HAND);
    cluster.ranges[0].leader = PLAN_NOWHERE; /* nobody carries the merge out */
    cluster_round(&cluster);
    cr_assert_eq(scheduler_of(2), PLAN_REPAIR);
}
