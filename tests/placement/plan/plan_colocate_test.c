/* Ranges that commit together are led on one node, within the rules and a node's load. */
#include <criterion/criterion.h>

#include "base/prng.h"
#include "tests/placement/plan/plan_cases.h"

TestSuite(plan_colocate, .fini = given_done);

/* Each of these ranges commits with the one before it. */
static void chain(uint32_t first, uint32_t count, uint32_t writes_per_s) {
    for (uint32_t i = first; i < first + count; i++) {
        given.ranges[i].writes_per_s = writes_per_s;
        if (i > first) given.ranges[i].partners[0] = given.ranges[i - 1].range_id;
    }
}

static bool together(uint32_t first, uint32_t count) {
    for (uint32_t i = first; i < first + count; i++)
        if (given.ranges[i].leader != given.ranges[first].leader) return false;
    return true;
}

/* Returns the transfers. */
static uint64_t pass(uint32_t seconds) {
    uint64_t before = given.transfers;
    for (uint32_t i = 0; i < seconds; i++) {
        cluster_round(&given);
        cluster_obey(&given);
    }
    return given.transfers - before;
}

Test(plan_colocate, the_node_is_fit_to_lead_all_and_needs_the_fewest_transfers) {
    static const char *const rows[][3] = {
        {"uuu", "123 213", "2:>1"},
        {"uuu", "123 213 213", "1:>2"},
        {"uuu", "213 213", ""},
        {"duu", "123 213", "1:>2"},
        {"suu", "123 213", "1:>2"},
        {"nuu", "123 213", "1:>2"},
        {"nnn", "123 213", "2:>1"},
        {"nuu", "123 123", ""},
        {"uuuuu", "123 453", "1:>3 2:>3"},
        {"uuauu", "123 453", ""},
        {"uuuuu", "123 453'", ""},
        {"uuuuuu", "123 456", ""},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        give(PLAN_COLOCATE, rows[i][0], rows[i][1]);
        chain(0, given.view.range_count, 400);
        cr_assert_str_eq(planned(), rows[i][2], "row %zu: %s", i, given_operators());
        cr_assert_str_eq(planned(), rows[i][2], "row %zu, while it is under way", i);
    }
}

Test(plan_colocate, busy_nodes_gather_nothing_if_others_could_take_replicas) {
    static const char *const rows[][2] = {{"uuu", "2:>1"}, {"uuua", "2:>1"}, {"uuuuu", ""}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        give(PLAN_COLOCATE, rows[i][0], "123 213");
        chain(0, 2, 400);
        for (uint32_t node = 0; node < 3; node++)
            given.nodes[node].cpu_percent = 70;
        cr_assert_str_eq(planned(), rows[i][1]);
    }
}

Test(plan_colocate, a_set_that_saturates_any_leader_does_not_go_round) {
    static const char *const layouts[] = {"123 123", "123 213"};
    for (size_t i = 0; i < COUNT(layouts); i++) {
        give(PLAN_COLOCATE, "uuuuu", layouts[i]);
        chain(0, 2, 300);
        uint64_t transfers = 0;
        for (uint32_t window = 0; window < 30; window++) {
            for (uint32_t node = 0; node < 3; node++)
                given.nodes[node].cpu_percent = 30;
            for (uint32_t range = 0; range < 2; range++)
                given.nodes[given.ranges[range].leader].cpu_percent += 30;
            transfers += pass(10);
        }
        cr_assert_eq(transfers, 0, "%s: %u transfers", layouts[i], (unsigned)transfers);
    }
}

Test(plan_colocate, a_set_that_fits_into_the_cpu_time_is_gathered) {
    give(PLAN_COLOCATE, "uuuuu", "123 213");
    chain(0, 2, 400);
    for (uint32_t node = 0; node < 3; node++)
        given.nodes[node].cpu_percent = 40;
    cr_assert_str_eq(planned(), "2:>1");
}

Test(plan_colocate, rules_for_leaders_come_first) {
    give(PLAN_COLOCATE, "uuu", "123 213");
    give_zones("123");
    chain(0, 2, 400);
    given.view.rule_count = 2;
    given.ranges[1].rule = 1;
    for (uint32_t i = 0; i < 2; i++)
        given.rules[i] =
            (struct plan_rule){.replicas = 3, .leader_level = 1, .leader_place = i + 1};
    cr_assert_str_eq(planned(), "");
    given.rules[0].leader_level = 0;
    cr_assert_str_eq(planned(), "1:>2");
    cr_assert_str_eq(planner_operator(given.planner, 1)->reason,
                     "it is one of 2 ranges that commit together, with range 2; node 2 has the "
                     "capacity to lead them");
}

Test(plan_colocate, balancing_leaves_a_set_alone_until_the_scheduler_is_paused) {
    cluster_begin(&given, 3, 16, 3);
    chain(0, 16, 1500);
    given.ranges[0].hot_key = given.ranges[1].hot_key = true;
    cr_assert_eq(pass(600), 10);
    cr_assert(together(0, 16));
    given.view.settings.paused = 1u << PLAN_COLOCATE;
    cr_assert_geq(pass(60), 9);
}

Test(plan_colocate, a_set_that_is_too_much_for_one_node_is_spread) {
    const struct {
        uint32_t reads_per_s;
        bool together;
    } phases[] = {{1000, false}, {0, true}, {1000, true}, {3000, false}, {1000, false}};
    cluster_begin(&given, 3, 15, 3);
    chain(0, 15, 1000);
    for (size_t i = 0; i < COUNT(phases); i++) {
        for (uint32_t j = 0; j < 15; j++)
            given.ranges[j].reads_per_s = phases[i].reads_per_s;
        cr_assert_leq(pass(600), 10);
        cr_assert_eq(together(0, 15), phases[i].together, "phase %zu", i);
    }
}

Test(plan_colocate, too_many_ranges_or_an_unknown_partner_make_no_set) {
    cluster_begin(&given, 3, 36, 3);
    chain(0, 33, 10);
    given.ranges[35].partners[0] = 999;
    cr_assert_eq(pass(10), 0);
}

Test(plan_colocate, sets_and_hot_keys_are_led_apart) {
    give(PLAN_COLOCATE, "uuu", "123 123 123 123 123");
    given.view.settings.paused = 0;
    chain(0, 2, 10000);
    chain(2, 2, 10000);
    chain(4, 1, 20000);
    given.ranges[4].hot_key = true;
    cr_assert_eq(pass(600), 4);
    cr_assert(together(0, 2) && together(2, 2));
    for (uint64_t node = 1; node <= 3; node++)
        cr_assert_geq(cluster_leaders_on(&given, node), 1);
}

Test(plan_colocate, with_all_schedulers_transfers_end) {
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        given_done();
        cluster_begin(&given, 3 + seed % 3, 30, 3);
        given.view.settings.transfers_max = seed % 2 ? 64 : 1;
        for (uint32_t i = 0; i < 30; i++) {
            given.ranges[i].writes_per_s = (uint32_t)prng_below(&prng, 5000);
            given.ranges[i].reads_per_s = (uint32_t)prng_below(&prng, 5000);
            given.ranges[i].hot_key = prng_below(&prng, 10) == 0;
            if (prng_below(&prng, 3) == 0) given.ranges[i].partners[0] = 1 + prng_below(&prng, 30);
        }
        cr_assert_leq(pass(200), 90, "seed %d", (int)seed);
        cr_assert_eq(pass(70), 0, "seed %d", (int)seed);
    }
}
