/* Cold small neighbours become one range, wherever their replicas were. */
#include <criterion/criterion.h>

#include "plan_fixture.h"

static struct cluster cluster;

static void setup(void) {
    cluster_begin(&cluster, 6, 60, 3);
    for (uint32_t i = 0; i < 60; i++)
        cluster.ranges[i].span_version = 2;
    for (uint32_t i = 20; i < 30; i++)
        cluster.ranges[i].bytes = CLUSTER_MIB;
}

static void teardown(void) {
    cluster_end(&cluster);
}

TestSuite(plan_merge, .init = setup, .fini = teardown);

static void run_for(uint32_t seconds) {
    for (uint32_t i = 0; i < seconds; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
}

/* The fixture refuses a merge of ranges whose replicas or leaders differ. */
Test(plan_merge, neighbours_are_brought_together_and_merged) {
    run_for(590);
    cr_assert_eq(cluster.merges, 0);
    run_for(300);
    cr_assert_eq(cluster.merges, 9);
    cr_assert_eq(cluster.view.range_count, 51);
    cr_assert_eq(cluster_range(&cluster, 21)->bytes, 10 * CLUSTER_MIB);
}

Test(plan_merge, a_kept_split_stays_until_it_expires) {
    cluster_range(&cluster, 25)->split_kept = true;
    run_for(900);
    cr_assert_eq(cluster.merges, 8);
    cluster_range(&cluster, 25)->split_kept = false;
    run_for(60);
    cr_assert_eq(cluster.merges, 9);
}

static bool is_merging(void) {
    const struct plan_operator *operator_;
    uint64_t cursor = 0;
    while ((operator_ = planner_next(cluster.planner, &cursor)))
        if (operator_->scheduler == PLAN_MERGE) return true;
    return false;
}

Test(plan_merge, keeping_a_split_ends_the_preparations_for_its_merge) {
    run_for(590);
    for (uint32_t i = 0; i < 20; i++)
        cluster_round(&cluster);
    cr_assert(is_merging());
    for (uint32_t i = 21; i < 30; i++)
        cluster.ranges[i].split_kept = true;
    cluster_round(&cluster);
    cr_assert_not(is_merging());
}

Test(plan_merge, a_persons_merge_aligns_the_replicas_first) {
    struct buf error = {0};
    uint64_t id;
    const struct plan_step merge = {.kind = PLAN_STEP_MERGE};
    run_for(1);
    cluster_node(&cluster, 4)->alive = false;
    cr_assert_eq(
        planner_add(cluster.planner, &cluster.view, 1, &merge, 1, SLICE_EMPTY, false, &error, &id),
        STATUS_INVALID);
    cluster_node(&cluster, 4)->alive = true;
    cr_assert_eq(
        planner_add(cluster.planner, &cluster.view, 1, &merge, 1, SLICE_EMPTY, false, &error, &id),
        STATUS_OK);
    run_for(5);
    cr_assert_null(cluster_range(&cluster, 2));
    buf_done(&error);
}

/* A few large scans a second have split these ranges, and would do so again. */
Test(plan_merge, large_requests_keep_ranges_apart) {
    for (uint32_t i = 20; i < 30; i++) {
        cluster.ranges[i].reads_per_s = 5;
        *(i % 2 ? &cluster.ranges[i].extra_reads_per_s : &cluster.ranges[i].extra_writes_per_s) =
            45;
    }
    run_for(900);
    cr_assert_eq(cluster.merges, 0);
}

/* Clients pause for a minute; merging now would undo what splitting under load has done. */
Test(plan_merge, load_has_a_memory) {
    for (uint32_t minute = 0; minute < 60; minute++) {
        for (uint32_t i = 20; i < 30; i++)
            cluster.ranges[i].writes_per_s = minute % 4 == 0 ? 500 : 0;
        run_for(60);
    }
    cr_assert_eq(cluster.merges, 0);
    run_for(900);
    cr_assert_eq(cluster.merges, 9);
}

/* Ranges of different rules are different for a reason. */
Test(plan_merge, ranges_of_different_rules_stay_apart) {
    cluster.view.rule_count = 2;
    cluster.rules[1] = cluster.rules[0];
    for (uint32_t i = 0; i < 25; i++)
        cluster.ranges[i].rule = 1;
    run_for(6000); /* a replica that was moved away does not return within the hour */
    cr_assert_eq(cluster.merges, 8);
}

/* Their leaders split at so small a size, or have not measured them yet. */
Test(plan_merge, no_merge_undoes_a_split) {
    for (uint32_t i = 0; i < cluster.view.range_count; i += 2)
        cluster.ranges[i].merge_bytes_max = 2 * CLUSTER_MIB;
    run_for(900);
    cr_assert_eq(cluster.merges, 0);
}

/* Empty ranges are below any size. */
Test(plan_merge, zero_means_never) {
    cluster.view.settings.merge_bytes = 0;
    for (uint32_t i = 0; i < cluster.view.range_count; i++)
        cluster.ranges[i].bytes = 0;
    for (uint32_t i = 0; i < 700; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
    cr_assert_eq(cluster.merges, 0);
}

Test(plan_merge, what_was_cut_at_birth_stays) {
    for (uint32_t i = 20; i < 30; i += 2)
        cluster.ranges[i].span_version = 1;
    run_for(900);
    cr_assert_eq(cluster.merges, 0);
}

/* Else the keys behind the border would live by the rule of those before it. */
Test(plan_merge, range_is_split_where_a_rule_begins) {
    cluster.ranges[5].border = SLICE_LITERAL("eu/");
    cluster_round(&cluster);
    const struct plan_operator *split =
        planner_operator(cluster.planner, cluster.ranges[5].range_id);
    cr_assert(split && split->steps[0].kind == PLAN_STEP_SPLIT);
    cr_assert(slice_equal(slice_from_buf(&split->key), SLICE_LITERAL("eu/")));
}

/* The smaller one would follow the larger one, two of whose replicas share a zone. */
Test(plan_merge, no_range_follows_its_neighbour_into_one_zone) {
    static const uint32_t nodes[2][3] = {{0, 1, 3}, {0, 1, 2}};
    cluster.view.range_count = 2;
    cluster.view.settings.paused = ~(1u << PLAN_MERGE);
    cluster_spread(&cluster, 0, 3);
    cluster.rules[0].spread_over = 1;
    for (uint32_t i = 0; i < 2; i++) {
        cluster.ranges[i].bytes = (2 - i) * CLUSTER_MIB;
        cluster.ranges[i].leader = 0;
        for (uint32_t j = 0; j < 3; j++)
            cluster.ranges[i].replicas[j].node = nodes[i][j];
    }
    run_for(700);
    cr_assert_eq(cluster.merges, 1);
    for (uint32_t j = 0; j < 3; j++)
        cr_assert_neq(cluster.ranges[0].replicas[j].node, 3);
}
