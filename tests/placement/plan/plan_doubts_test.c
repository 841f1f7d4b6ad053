/* Missing labels, and rules that cannot be met, make no placement worse and block no repair. */
#include "base/prng.h"
#include "tests/placement/plan/plan_cases.h"

TestSuite(plan_doubts, .fini = given_done);

static void pin_to_zone(uint32_t zone) {
    given.rules[0].replicas_level = 1;
    given.rules[0].replicas_place = zone;
}

Test(plan_doubts, a_repair_leaves_the_place_of_a_rule_only_if_the_range_is_outside_anyway) {
    static const struct {
        const char *ranges, *zones, *operators;
    } rows[] = {{"123", "23424", "1:+5-3"}, {"12", "23424", "1:+5"}, {"123", "23124", "1:+5-3"},
                {"123", "12314", "1:+4-3"}, {"123", "11123", ""},    {"12", "11123", ""}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        give(PLAN_REPAIR, "uuluu", rows[i].ranges);
        give_zones(rows[i].zones);
        pin_to_zone(1);
        cr_expect_str_eq(planned(), rows[i].operators, "row %zu", i);
    }
}

Test(plan_doubts, a_rule_that_lacks_nodes_gathers_no_majority_in_one_zone) {
    give(PLAN_RULES, "uuuu", "123");
    give_zones("1231");
    pin_to_zone(1);
    cr_assert_str_eq(planned(), "");
    cr_assert_eq(given_problems(), 1);
}

Test(plan_doubts, a_rule_that_cannot_be_met_holds_up_no_other) {
    cluster_begin(&given, 3, CLUSTER_RANGES_MAX, 3);
    given.rules[given.view.rule_count++] = given.rules[0];
    pin_to_zone(9);
    given.ranges[CLUSTER_RANGES_MAX - 1].rule = 1;
    given.ranges[CLUSTER_RANGES_MAX - 1].border = TEXT("m");
    cluster_round(&given);
    cluster_round(&given);
    cr_assert(planner_operator(given.planner, CLUSTER_RANGES_MAX));
}

Test(plan_doubts, a_node_without_a_zone_is_used_where_it_cannot_be_worse) {
    static const struct {
        enum plan_scheduler scheduler;
        const char *nodes, *zones, *operators;
    } rows[] = {{PLAN_REPAIR, "uuluu", "12303", "1:+5-3"},
                {PLAN_REPAIR, "uuluu", "12310", "1:+5-3"},
                {PLAN_DRAIN, "uuru", "1230", "1:+4-3"},
                {PLAN_RULES, "uuuu", "1120", "1:+4-2"}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        give(rows[i].scheduler, rows[i].nodes, "123");
        give_zones(rows[i].zones);
        cr_expect_str_eq(planned(), rows[i].operators, "row %zu", i);
    }
}

/* Node i really is in zone i modulo 3. */
static uint32_t count_ranges_in_three_zones(void) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < given.view.range_count; i++) {
        uint32_t zones = 0;
        for (uint32_t j = 0; j < given.ranges[i].replica_count; j++)
            zones |= 1U << given.ranges[i].replicas[j].node % 3;
        count += zones == 7;
    }
    return count;
}

Test(plan_doubts, a_region_on_one_node_does_not_hide_its_zone) {
    give(PLAN_RULES, "uuuuuu", "124 412 241");
    cluster_spread(&given, 1, 3);
    given.rules[0].spread_over = 2;
    given.nodes[3].places[0] = 1;
    cr_assert_lt(cluster_settle(&given, 50), 50);
    cr_assert_eq(count_ranges_in_three_zones(), 3);
}

/* Nodes join without their zone, or with a region or a rack that the others lack. */
Test(plan_doubts, no_mislabelled_newcomer_costs_a_range_a_zone) {
    for (uint32_t seed = 1; seed <= 40; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        given_done();
        cluster_begin(&given, 9, 30, 3);
        cluster_spread(&given, 1, 3);
        given.rules[0].spread_over = 3;
        for (uint32_t i = 0; i < 30; i++) {
            for (uint32_t j = 0; j < 3; j++)
                given.ranges[i].replicas[j].node %= 6;
            given.ranges[i].leader %= 6;
        }
        for (uint32_t node = 6; node < 9; node++)
            for (uint32_t level = 0; level < 3; level++)
                if (prng_below(&prng, 3) == 0) given.nodes[node].places[level] = level != 1;
        for (uint32_t round = 0; round < 60; round++) {
            cluster_round(&given);
            cluster_obey(&given);
            cr_assert_eq(count_ranges_in_three_zones(), 30, "seed %u", seed);
        }
        cr_assert_lt(cluster_settle(&given, 200), 200, "seed %u", seed);
    }
}
