/* Replicas and leaders are where the rules want them. */
#include <criterion/criterion.h>

#include "plan_fixture.h"

static struct cluster cluster;

static void setup(void) {
    cluster_begin(&cluster, 9, 45, 3);
}

static void teardown(void) {
    cluster_end(&cluster);
}

TestSuite(plan_rules, .init = setup, .fini = teardown);

static uint32_t places_of(const struct plan_range *range, uint32_t level) {
    uint32_t places = 0;
    for (uint32_t i = 0; i < range->replica_count; i++)
        places |= 1u << cluster.nodes[range->replicas[i].node].places[level];
    return places;
}

/* Labels are given to a cluster that runs: what shares a zone comes apart. */
Test(plan_rules, replicas_come_apart) {
    for (uint32_t i = 0; i < 9; i++)
        cluster.nodes[i].places[0] = i / 3 + 1; /* neighbours share a zone, and many ranges */
    cluster.rules[0].spread_over = 1;
    cr_assert_lt(cluster_settle(&cluster, 300), 300);
    for (uint32_t i = 0; i < 45; i++)
        cr_assert_eq(places_of(&cluster.ranges[i], 0), 14, "range %u", i + 1);
}

/* With two zones for three replicas, the two in one zone are in different racks. */
Test(plan_rules, the_narrower_place_counts_when_the_wider_is_shared) {
    for (uint32_t i = 0; i < 9; i++) {
        cluster.nodes[i].places[0] = i / 5 + 1;
        cluster.nodes[i].places[1] = i / 3 + 1;
    }
    cluster.rules[0].spread_over = 2;
    cr_assert_lt(cluster_settle(&cluster, 300), 300);
    for (uint32_t i = 0; i < 45; i++) {
        cr_assert_eq(places_of(&cluster.ranges[i], 0), 6, "range %u", i + 1);
        for (uint32_t j = 0; j < 3; j++)
            for (uint32_t k = j + 1; k < 3; k++)
                cr_assert(memcmp(cluster.nodes[cluster.ranges[i].replicas[j].node].places,
                                 cluster.nodes[cluster.ranges[i].replicas[k].node].places,
                                 sizeof(cluster.nodes[0].places)) != 0,
                          "range %u", i + 1);
    }
}

/* A key span of its own rule lives in zone 2, and another is led there. */
Test(plan_rules, ranges_go_where_they_are_pinned) {
    for (uint32_t i = 0; i < 9; i++)
        cluster.nodes[i].places[0] = i / 3 + 1;
    cluster.view.rule_count = 3;
    cluster.rules[1] = (struct plan_rule){.replicas = 3, .replicas_level = 1, .replicas_place = 2};
    cluster.rules[2] =
        (struct plan_rule){.replicas = 3, .spread_over = 1, .leader_level = 1, .leader_place = 2};
    for (uint32_t i = 0; i < 10; i++) {
        cluster.ranges[i].rule = 1;
        cluster.ranges[i + 10].rule = 2;
    }
    cr_assert_lt(cluster_settle(&cluster, 300), 300);
    for (uint32_t i = 0; i < 10; i++) {
        cr_assert_eq(places_of(&cluster.ranges[i], 0), 4, "range %u", i + 1);
        cr_assert_eq(cluster.nodes[cluster.ranges[i + 10].leader].places[0], 2, "range %u", i + 11);
    }
}

/* Node 3 leads all pinned ranges, and idle nodes in other zones would like their load. */
Test(plan_rules, balancing_keeps_leaders_where_they_are_pinned) {
    cluster_spread(&cluster, 0, 3);
    cluster.view.rule_count = 2;
    cluster.rules[1] = (struct plan_rule){.replicas = 3, .leader_level = 1, .leader_place = 3};
    cluster.ranges[3].reads_per_s = 90000;
    for (uint32_t i = 2; i < 45; i += 9) {
        cluster.ranges[i].rule = 1;
        cluster.ranges[i].reads_per_s = 5000;
    }
    for (uint32_t i = 0; i < 100; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
        for (uint32_t j = 2; j < 45; j += 9)
            cr_assert_eq(cluster.nodes[cluster.ranges[j].leader].places[0], 3);
    }
}

static void expect_leader_in_1_and_followers_in_2(void) {
    cr_assert_lt(cluster_settle(&cluster, 300), 300);
    for (uint32_t i = 0; i < 45; i++)
        for (uint32_t j = 0; j < 3; j++) {
            uint32_t node = cluster.ranges[i].replicas[j].node;
            cr_assert_eq(cluster.nodes[node].places[0], node == cluster.ranges[i].leader ? 1 : 2,
                         "range %u", i + 1);
        }
}

/* Balanced within each zone, and also after a node of leaders has gone. */
Test(plan_rules, followers_are_pinned_apart_from_the_leader) {
    for (uint32_t i = 0; i < 9; i++)
        cluster.nodes[i].places[0] = i / 3 + 1;
    cluster.rules[0] = (struct plan_rule){.replicas = 3,
                                          .spread_over = 1,
                                          .leader_level = 1,
                                          .leader_place = 1,
                                          .replicas_level = 1,
                                          .replicas_place = 2,
                                          .followers_only = true};
    expect_leader_in_1_and_followers_in_2();
    for (uint64_t node = 1; node <= 6; node++)
        cr_assert_geq(cluster_replicas_on(&cluster, node), node <= 3 ? 14 : 28);
    cluster.nodes[0].state = PLAN_NODE_REMOVING;
    expect_leader_in_1_and_followers_in_2();
    cr_assert_eq(cluster_replicas_on(&cluster, 1), 0);
}
