/* The number of ranges follows the workers: the size that is chosen, and the merges after it. */
#include <criterion/criterion.h>

#include "placement/plan/sizes.h"
#include "plan_fixture.h"

#define RANGES 24U
#define WANTED 8U
#define GIB (1024 * CLUSTER_MIB)

static struct cluster cluster;

/* Four workers have 24 busy ranges of 64 MiB, and a range size that holds them all. */
static void setup(void) {
    cluster_begin(&cluster, 4, RANGES, 3);
    cluster.view.settings.range_bytes = 4 * GIB;
    for (uint32_t i = 0; i < 4; i++)
        cluster.nodes[i].workers = 1;
    for (uint32_t i = 0; i < RANGES; i++) {
        cluster.ranges[i].span_version = 2;
        cluster.ranges[i].writes_per_s = 100;
        cluster.ranges[i].merge_bytes_max = 2 * GIB;
    }
}

static void teardown(void) {
    cluster_end(&cluster);
}

TestSuite(plan_sizes, .init = setup, .fini = teardown);

static uint64_t chosen_mib(uint64_t last_mib) {
    return plan_choose_range_bytes(&cluster.view, last_mib * CLUSTER_MIB) / CLUSTER_MIB;
}

static void set_bytes(uint64_t bytes) {
    for (uint32_t i = 0; i < RANGES; i++)
        cluster.ranges[i].bytes = bytes;
}

/* Returns how many ranges are left. */
static uint32_t run_for(uint32_t minutes) {
    for (uint32_t i = 0; i < 60 * minutes; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
    return cluster.view.range_count;
}

Test(plan_sizes, the_size_follows_the_data_within_its_bounds) {
    cr_assert_eq(PLAN_RANGE_BYTES_MIN, settings_defaults().range_bytes);
    cr_assert_eq(chosen_mib(128), 256);
    set_bytes(3 * GIB);
    cr_assert_eq(chosen_mib(128), 4096);
    set_bytes(0);
    cr_assert_eq(chosen_mib(4096), 128);
}

/* Data that wavers around the point of a doubling must not set off splits. */
Test(plan_sizes, a_small_loss_of_data_keeps_the_size) {
    set_bytes(65 * CLUSTER_MIB);
    cr_assert_eq(chosen_mib(256), 512);
    set_bytes(54 * CLUSTER_MIB);
    cr_assert_eq(chosen_mib(512), 512);
}

Test(plan_sizes, nothing_is_chosen_without_reports) {
    cluster.view.complete = false;
    cr_assert_eq(chosen_mib(4096), 4096);
    cluster.view.complete = true;
    cluster.nodes[0].workers = 0;
    cr_assert_eq(plan_ranges_wanted(&cluster.view), WANTED);
    for (uint32_t i = 0; i < 4; i++)
        cluster.nodes[i].workers = 0;
    cr_assert_eq(chosen_mib(128), 128);
    cr_assert_eq(run_for(30), RANGES);
}

/* Such as the last range, before its rows are spread. */
Test(plan_sizes, a_range_that_cannot_split_counts_once) {
    set_bytes(CLUSTER_MIB);
    cluster.ranges[RANGES - 1].bytes = 100 * GIB;
    cr_assert_eq(chosen_mib(128), 128);
}

Test(plan_sizes, a_small_disk_stops_the_growth) {
    set_bytes(3 * GIB);
    cluster.nodes[2].capacity_bytes = 20 * GIB;
    cr_assert_eq(chosen_mib(128), 1024);
}

/* One node on the wrong volume must not split every range. */
Test(plan_sizes, the_size_falls_only_for_small_disks_that_are_needed) {
    set_bytes(3 * GIB);
    cluster.nodes[2].capacity_bytes = GIB;
    cr_assert_eq(chosen_mib(4096), 4096);
    cluster.nodes[3].capacity_bytes = 20 * GIB;
    cr_assert_eq(chosen_mib(4096), 1024);
    cr_assert_eq(chosen_mib(1024), 1024);
    cluster.nodes[0].state = PLAN_NODE_REMOVING;
    cr_assert_eq(chosen_mib(1024), 128);
}

Test(plan_sizes, cohesive_ranges_grow_as_far_as_the_disks_allow) {
    cr_assert_eq(plan_choose_cohesive_bytes(&cluster.view, GIB), 4 * GIB);
    cluster.nodes[2].capacity_bytes = 10 * GIB;
    cr_assert_eq(plan_choose_cohesive_bytes(&cluster.view, 4 * GIB), GIB / 2);
    cluster.ranges[0].bytes = 3 * GIB / 2;
    cr_assert_eq(plan_choose_cohesive_bytes(&cluster.view, 4 * GIB), 2 * GIB,
                 "one disk splits nothing");
    cluster.nodes[3].capacity_bytes = 10 * GIB;
    cr_assert_eq(plan_choose_cohesive_bytes(&cluster.view, 4 * GIB), GIB / 2);
}

Test(plan_sizes, busy_ranges_merge_in_steps_down_to_the_wanted_number) {
    cr_assert_eq(run_for(9), RANGES);
    cr_assert_geq(run_for(10), RANGES / 2, "a range rests between two merges");
    cr_assert_eq(run_for(180), WANTED);
}

Test(plan_sizes, no_merge_comes_near_the_load_at_which_any_node_splits) {
    cluster.nodes[3].split_operations_per_s = 1999;
    cr_assert_eq(run_for(30), RANGES);
}

Test(plan_sizes, kept_splits_stay) {
    for (uint32_t i = 1; i < RANGES; i++)
        cluster.ranges[i].split_kept = true;
    cr_assert_eq(run_for(30), RANGES);
}

Test(plan_sizes, the_boundaries_of_the_birth_and_of_rules_stay) {
    cluster.view.rule_count = 2;
    cluster.rules[1] = cluster.rules[0];
    for (uint32_t i = 0; i < RANGES; i++) {
        cluster.ranges[i].begins_at_birth_key = i % 2 == 0;
        cluster.ranges[i].rule = (i + 1) / 2 % 2;
    }
    cr_assert_eq(run_for(30), RANGES);
}

Test(plan_sizes, what_a_person_has_set_stands) {
    cluster.view.merge_bytes_set = true;
    cr_assert_eq(run_for(30), RANGES);
    cluster.view.merge_bytes_set = false;
    cluster.view.settings.paused = 1U << PLAN_MERGE;
    cr_assert_eq(run_for(1), RANGES);
    cluster.view.settings.paused = 0;
    for (uint32_t i = 0; i < RANGES; i++) /* as with --split-bytes 512MiB, and 0 */
        cluster.ranges[i].merge_bytes_max = i < RANGES / 2 ? 256 * CLUSTER_MIB : 0;
    cr_assert_eq(run_for(1), RANGES);
}

/* In a small cluster, ranges that were split ahead of a load stay as they are. */
Test(plan_sizes, nothing_merges_at_the_smallest_size) {
    cluster.view.settings.range_bytes = PLAN_RANGE_BYTES_MIN;
    set_bytes(CLUSTER_MIB);
    cr_assert_eq(run_for(30), RANGES);
}

/* A copy that is given up begins anew, and would never end. */
Test(plan_sizes, the_move_of_a_large_range_gets_more_time) {
    const struct plan_step move = {.kind = PLAN_STEP_MOVE, .to = 4, .from = 2};
    struct buf error = {0};
    uint64_t id;
    cluster.view.settings.paused = UINT32_MAX;
    cluster.view.settings.operator_ms = 10000;
    cluster.ranges[0].bytes = 4 * GIB;
    cluster_round(&cluster);
    cr_assert_eq(
        planner_add(cluster.planner, &cluster.view, 1, &move, 1, SLICE_EMPTY, false, &error, &id),
        STATUS_OK);
    for (uint32_t second = 0; second < 90; second++) {
        cr_assert(planner_operator(cluster.planner, 1));
        cluster_round(&cluster);
    }
    cr_assert_null(planner_operator(cluster.planner, 1));
}
