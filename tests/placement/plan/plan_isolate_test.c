/* An isolated prefix gets a node that leads nothing else, as long as that costs nothing that
 * matters more. Shares of leaders follow the nodes' weights. */
#include <criterion/criterion.h>

#include "plan_fixture.h"

#define STAMP 7U
#define ROUNDS_MAX 200U

static struct cluster cluster;

static void teardown(void) {
    cluster_end(&cluster);
}

TestSuite(plan_isolate, .fini = teardown);

/* The ranges from `first` to `last` become the next prefix. */
static void isolate(uint64_t first, uint64_t last) {
    cluster.view.isolated_stamp = STAMP;
    cluster.view.isolated_count++;
    for (uint64_t id = first; id <= last; id++)
        cluster_range(&cluster, id)->isolated = cluster.view.isolated_count;
}

/* Nothing begins later either. */
static void settle(void) {
    cr_assert_lt(cluster_settle(&cluster, ROUNDS_MAX), ROUNDS_MAX);
    for (uint32_t i = 0; i < 100; i++) {
        cluster_round(&cluster);
        cr_assert_eq(planner_operator_count(cluster.planner), 0);
    }
}

static const struct plan_isolated *progress(uint32_t prefix) {
    return planner_isolated(cluster.planner, STAMP, prefix);
}

static uint64_t leader_of(uint64_t range_id) {
    return cluster_range(&cluster, range_id)->leader + 1;
}

static void expect_alone(uint32_t prefix, uint64_t range_id, uint32_t ranges) {
    cr_assert_eq(cluster_leaders_on(&cluster, leader_of(range_id)), ranges);
    cr_assert_eq(progress(prefix)->node_id, leader_of(range_id));
    cr_assert_eq(progress(prefix)->leaders_to_move, 0);
    cr_assert_eq(progress(prefix)->obstacle, PLAN_ISOLATED_UNHINDERED);
}

static void expect_no_problem(void) {
    uint32_t count;
    uint32_t total;
    (void)planner_problems(cluster.planner, &count, &total);
    cr_assert_eq(total, 0);
}

Test(plan_isolate, the_other_leaders_leave_and_come_back_afterwards) {
    cluster_begin(&cluster, 5, 40, 3);
    isolate(3, 3);
    cluster_range(&cluster, 3)->writes_per_s = 20000;
    cluster_range(&cluster, 3)->hot_key = true;
    settle();
    cr_assert_eq(leader_of(3), 3, "the hot range itself does not move");
    expect_alone(1, 3, 1);
    cr_assert_null(planner_isolated(cluster.planner, STAMP + 1, 1));

    *cluster_range(&cluster, 3) = cluster.ranges[7];
    cluster.ranges[2].range_id = 3;
    cluster.view.isolated_count = 0;
    cluster.view.now_ms += 3600000;
    cluster_settle(&cluster, ROUNDS_MAX);
    cr_assert_geq(cluster_leaders_on(&cluster, 3), 3);
}

Test(plan_isolate, all_ranges_of_a_prefix_follow_its_first) {
    cluster_begin(&cluster, 6, 60, 3);
    isolate(1, 4);
    settle();
    expect_alone(1, 1, 4);
    cr_assert_eq(progress(1)->range_count, 4);
}

Test(plan_isolate, two_prefixes_get_two_nodes) {
    cluster_begin(&cluster, 5, 40, 3);
    isolate(1, 1);
    isolate(6, 6);
    settle();
    expect_alone(1, 1, 1);
    expect_alone(2, 6, 1);
}

Test(plan_isolate, an_only_replica_moves_away) {
    cluster_begin(&cluster, 3, 12, 1);
    isolate(1, 1);
    settle();
    expect_alone(1, 1, 1);
}

Test(plan_isolate, the_newest_prefix_leaves_the_last_node_to_the_other_ranges) {
    cluster_begin(&cluster, 3, 12, 3);
    isolate(3, 3);
    isolate(2, 2);
    isolate(1, 1);
    settle();
    expect_alone(1, 3, 1);
    expect_alone(2, 2, 1);
    cr_assert_eq(progress(3)->obstacle, PLAN_ISOLATED_TOO_FEW_NODES);
    expect_no_problem();
}

Test(plan_isolate, a_rule_for_leaders_matters_more) {
    cluster_begin(&cluster, 3, 6, 3);
    cluster_spread(&cluster, 0, 3);
    cluster.rules[0].leader_level = 1;
    cluster.rules[0].leader_place = 1;
    isolate(2, 2);
    settle();
    cr_assert_eq(cluster_leaders_on(&cluster, 1), 6);
    cr_assert_eq(progress(1)->obstacle, PLAN_ISOLATED_NO_PLACE);
    expect_no_problem();
}

Test(plan_isolate, a_rule_for_leaders_that_cannot_be_met_is_an_obstacle) {
    cluster_begin(&cluster, 3, 6, 3);
    cluster.rules[0].leader_level = 1;
    cluster.rules[0].leader_place = 9;
    isolate(2, 2);
    settle();
    cr_assert_eq(progress(1)->obstacle, PLAN_ISOLATED_NO_PLACE);
}

Test(plan_isolate, a_drain_takes_the_dedicated_node_if_it_has_no_other) {
    cluster_begin(&cluster, 5, 5, 3);
    isolate(3, 3);
    settle();
    cluster_kill(&cluster, 2);
    cluster_node(&cluster, 1)->state = PLAN_NODE_DRAINING;
    cluster_settle(&cluster, ROUNDS_MAX);
    cr_assert_eq(cluster_leaders_on(&cluster, 1), 0);
    cr_assert_eq(leader_of(1), 3);
}

Test(plan_isolate, it_follows_the_leader_after_a_drain_and_a_failure) {
    cluster_begin(&cluster, 6, 30, 3);
    isolate(1, 1);
    settle();
    cluster_node(&cluster, 1)->state = PLAN_NODE_DRAINING;
    settle();
    cr_assert_eq(cluster_leaders_on(&cluster, 1), 0);
    expect_alone(1, 1, 1);

    cluster_node(&cluster, 1)->state = PLAN_NODE_UP;
    const uint64_t lost = leader_of(1);
    cluster.view.settings.replace_after_ms = 1000;
    cluster_kill(&cluster, lost);
    settle();
    cr_assert_eq(cluster_replicas_on(&cluster, lost), 0);
    expect_alone(1, 1, 1);
}

Test(plan_isolate, an_isolated_range_is_not_merged) {
    cluster_begin(&cluster, 3, 3, 3);
    for (uint32_t i = 0; i < 3; i++) {
        cluster.ranges[i].bytes = 0;
        cluster.ranges[i].span_version = 2;
    }
    cluster.view.settings.merge_after_ms = 1000;
    isolate(2, 2);
    settle();
    cr_assert_eq(cluster.merges, 0);
}

Test(plan_isolate, a_pause_is_named) {
    cluster_begin(&cluster, 3, 12, 3);
    cluster.view.settings.paused = UINT32_MAX;
    isolate(1, 1);
    settle();
    cr_assert_eq(progress(1)->obstacle, PLAN_ISOLATED_PAUSED);
    cr_assert_eq(progress(1)->leaders_to_move, 3);
}

/* ---- weights ---- */

static void expect_leaders(uint32_t first, uint32_t second, uint32_t third) {
    const uint32_t due[] = {first, second, third};
    settle();
    for (uint32_t i = 0; i < 3; i++) {
        const uint32_t has = cluster_leaders_on(&cluster, i + 1);
        cr_expect(has + 1 >= due[i] && has <= due[i] + 1, "node %u leads %u", i + 1, has);
    }
}

Test(plan_isolate, leaders_follow_processors_unless_a_weight_is_set) {
    cluster_begin(&cluster, 3, 60, 3);
    cluster.nodes[0].processor_millis = 16000;
    cluster.nodes[1].processor_millis = cluster.nodes[2].processor_millis = 4000;
    expect_leaders(40, 10, 10);
    cluster.nodes[0].weight_millis = 500;
    expect_leaders(20, 20, 20);
}

Test(plan_isolate, a_node_that_has_not_told_its_processors_counts_as_average) {
    cluster_begin(&cluster, 3, 60, 3);
    cluster.nodes[0].processor_millis = 12000;
    cluster.nodes[1].processor_millis = 4000;
    expect_leaders(30, 10, 20);
}
