/* What balancing never does, and when it begins and ends. Notation: plan_cases.h. */
#include "base/prng.h"
#include "tests/placement/plan/plan_cases.h"

static struct plan_round now;

static void teardown(void) {
    plan_round_end(&now);
    given_done();
}

TestSuite(plan_levelling, .fini = teardown);

static void begin_round(void) {
    plan_round_end(&now);
    plan_round_begin(&now, given.planner, &given.view);
}

/* Some of eight nodes are empty, some unwell; ranges are uneven in all measures. */
static void draw_cluster(struct prng *prng) {
    char nodes[9] = "", zones[9] = "";
    struct buf ranges = {0};
    uint64_t used = 3 + prng_below(prng, 6);
    for (int i = 0; i < 8; i++) {
        nodes[i] = "uuuuuuuuuuuuuuuuuuuunsdafro"[prng_below(prng, 27)];
        zones[i] = (char)('1' + prng_below(prng, 4));
    }
    for (int i = 0; i < 30; i++) {
        uint64_t first = prng_below(prng, used);
        if (prng_below(prng, 20) == 0) buf_printf(&ranges, "0");
        for (uint64_t j = 0; j < 3; j++)
            buf_printf(&ranges, "%d", (int)((first + j) % used + 1));
        buf_printf(&ranges, "%s", prng_below(prng, 20) ? " " : prng_below(prng, 2) ? "' " : "0 ");
    }
    ranges.data[ranges.len - 1] = '\0';
    give(PLAN_HOT, nodes, (const char *)ranges.data);
    buf_done(&ranges);
    give_zones(zones);
    given.rules[0].leader_level = given.rules[0].leader_place = prng_below(prng, 4) == 0;
    given.view.settings.moves_max = 1 + (uint32_t)prng_below(prng, 8);
    given.view.settings.transfers_max = 1 + (uint32_t)prng_below(prng, 8);
    given.planner->mass_loss = prng_below(prng, 8) == 0;
    for (uint32_t i = 0; i < given.view.range_count; i++) {
        given.ranges[i].bytes = prng_below(prng, 128) * CLUSTER_MIB;
        given.ranges[i].reads_per_s = 16u << prng_below(prng, 10);
        given.ranges[i].writes_per_s = 1u << prng_below(prng, 10);
    }
}

static void check_step(uint32_t range, const struct plan_step *step, enum plan_measure measure) {
    const struct plan_range *row = &given.ranges[range];
    uint32_t to = (uint32_t)step->to - 1, from = (uint32_t)step->from - 1;
    const struct plan_replica *there = plan_replica_at(row, to);
    cr_assert(row->leader != PLAN_NOWHERE && row->leader != to);
    if (step->kind == PLAN_STEP_LEAD) {
        cr_assert(measure == PLAN_MEASURE_LEADERS || measure == PLAN_MEASURE_LOAD);
        cr_assert(now.tallies[to].leads && plan_is_wanted_leader(&now, range, to));
        cr_assert(!there || there->role == PLAN_VOTER);
        return;
    }
    cr_assert(measure != PLAN_MEASURE_LEADERS && !given.planner->mass_loss);
    cr_assert(!there && plan_replica_at(row, from) &&
              plan_live_voters(&now, range) == row->replica_count);
    cr_assert(plan_may_take(&now, range, to, from, &(struct plan_obstacles){0}));
    cr_assert_leq(plan_isolation(&now, range, to, from), plan_isolation(&now, range, from, from));
    cr_assert(row->leader != from || plan_is_wanted_leader(&now, range, to));
    cr_assert(now.tallies[to].coming <= 2 && now.tallies[from].leaving <= 2 &&
              now.tallies[row->leader].sending <= 2);
    for (uint32_t i = 0; measure == PLAN_MEASURE_LOAD && i < given.view.node_count; i++)
        cr_assert(given.nodes[i].alive && given.nodes[i].state != PLAN_NODE_DRAINING);
}

/* Returns how many operators were begun and carried out. */
static uint32_t level_once(enum plan_measure measure) {
    uint32_t transfers = 0;
    begin_round();
    plan_level(&now, PLAN_HOT, measure);
    uint32_t count = given.planner->entry_count;
    for (uint32_t i = 0; i < count; i++) {
        const struct plan_entry *entry = given.planner->entries[i];
        transfers += entry->operator_.steps[0].kind == PLAN_STEP_LEAD;
        for (uint32_t j = 0; j < entry->operator_.step_count; j++)
            check_step(entry->range, &entry->operator_.steps[j], measure);
    }
    cr_assert(now.moves <= given.view.settings.moves_max &&
              transfers <= given.view.settings.transfers_max);
    cr_assert(!now.moves || !transfers, "copying is the last resort");
    given.view.complete = false; /* so the rounds only judge steps */
    cr_assert_lt(cluster_settle(&given, 4), 4);
    return count;
}

Test(plan_levelling, every_operator_keeps_rules_and_limits_and_all_comes_to_rest) {
    uint32_t rounds[PLAN_MEASURES] = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t i = 0; i < 180; i++) {
        enum plan_measure measure = i % 6 < PLAN_MEASURES ? i % 6 : PLAN_MEASURE_LOAD;
        draw_cluster(&prng);
        for (uint32_t round = 0; level_once(measure) > 0; round++, rounds[measure]++)
            cr_assert_lt(round, 200);
    }
    for (uint32_t measure = 0; measure < PLAN_MEASURES; measure++)
        cr_assert_gt(rounds[measure], 30);
}

/* Two nodes are due 200 leaders each. */
static uint32_t transfers_at_surplus(uint32_t surplus) {
    for (uint32_t i = 0; i < 400; i++)
        given.ranges[i].leader = i >= 200 + surplus;
    return level_once(PLAN_MEASURE_LEADERS);
}

Test(plan_levelling, it_begins_above_four_percent_and_goes_on_below) {
    cluster_begin(&given, 2, 400, 2);
    given.view.settings.transfers_max = 1;
    cr_assert_eq(transfers_at_surplus(8), 0);
    cr_assert_eq(transfers_at_surplus(10), 1);
    cr_assert_eq(transfers_at_surplus(8), 1);
    cr_assert_eq(transfers_at_surplus(5), 0);
    cr_assert_eq(transfers_at_surplus(8), 0);
}

Test(plan_levelling, a_search_in_vain_is_repeated_later_or_when_it_is_worse) {
    for (uint32_t worse = 0; worse <= 1; worse++) {
        given_done();
        cluster_begin(&given, 2, 400, 2);
        given.view.settings.transfers_max = 0;
        cr_assert_eq(transfers_at_surplus(40), 0);
        given.view.settings.transfers_max = 1;
        cr_assert_eq(transfers_at_surplus(20), 0);
        if (!worse) given.view.now_ms += 30000;
        cr_assert_eq(transfers_at_surplus(20 + 5 * worse), 1);
    }
}

Test(plan_levelling, the_node_that_is_furthest_from_its_share_comes_first) {
    give(PLAN_BALANCE_LEADERS, "uuuu", "12 12 12 12 21 43 43 43 43 43 43 43");
    given.view.settings.transfers_max = 1;
    cr_assert_str_eq(planned(), "6:>3");
}

Test(plan_levelling, a_follower_moves_rather_than_a_leader_and_to_the_emptiest_node) {
    give(PLAN_BALANCE_REPLICAS, "uuuuu",
         "12 12 31 31 14 14 12 13 14 15 12 13 14 15 12 13 14 15 21 21");
    given.rules[0].replicas = 2;
    given.view.settings.moves_max = 1;
    cr_assert_str_eq(planned(), "3:+5-1");
}

static void give_reads(const uint32_t *thousands) {
    for (uint32_t i = 0; i < given.view.range_count; i++)
        given.ranges[i].reads_per_s = 1000 * thousands[i];
    given.rules[0].replicas = 2;
}

Test(plan_levelling, both_halves_of_an_exchange_begin_together) {
    give(PLAN_HOT, "uu", "12 12 21 21");
    give_reads((uint32_t[]){9, 9, 4, 4});
    given.view.settings.transfers_max = 2;
    cr_assert_str_eq(planned(), "1:>2 3:>1");
}

/* Twelve nodes lead 100 ranges each. Node 1 can give away only range 1, which is hot, and only to
 * node 2. That one can give its ranges to the other ten. */
static void give_local_minimum(uint32_t transfers_max) {
    given_done();
    cluster_begin(&given, 12, 1200, 1);
    given.view.settings.transfers_max = transfers_max;
    for (uint32_t i = 0; i < 1200; i++) {
        struct plan_range *row = &given.ranges[i];
        row->reads_per_s = i == 0 ? 1000 : 100;
        if (i > 0 && row->leader != 1) continue;
        row->replicas[row->replica_count++] =
            (struct plan_replica){i == 0 ? 1 : 2 + i / 12 % 10, PLAN_VOTER};
    }
}

Test(plan_levelling, a_follower_takes_a_hot_range_and_passes_cooler_ones_on) {
    give_local_minimum(1);
    cr_assert_eq(level_once(PLAN_MEASURE_LOAD), 0, "the first transfer alone does not pay");
    give_local_minimum(4);
    cr_assert_eq(level_once(PLAN_MEASURE_LOAD), 4);
    cr_assert_eq(given.ranges[0].leader, 1);
    cr_assert_eq(cluster_leaders_on(&given, 2), 98);
}

Test(plan_levelling, a_hot_range_gets_a_replica_where_it_is_to_be_led) {
    give(PLAN_HOT, "uuuu", "12 12 21 21");
    give_reads((uint32_t[]){9, 9, 9, 9});
    given.view.settings.moves_max = 1;
    cr_assert_str_eq(planned(), "1:+3-2>3");
}

Test(plan_levelling, the_leader_of_a_lone_hot_key_stays) {
    static const char *const cases[][2] = {{"12 12 12 12", "2:>2"}, {"1 1 1 1", "2:+2-1"}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        give(PLAN_HOT, "uu", cases[i][0]);
        give_reads((uint32_t[]){1, 1, 1, 1});
        given.ranges[0].hot_key = true;
        given.view.settings.moves_max = given.view.settings.transfers_max = 1;
        begin_round();
        plan_level(&now, PLAN_HOT, i ? PLAN_MEASURE_REPLICAS : PLAN_MEASURE_LEADERS);
        cr_assert_str_eq(given_operators(), cases[i][1]);
    }
}

Test(plan_levelling, little_load_moves_nothing) {
    give(PLAN_HOT, "uu", "12 12 21 21");
    given.ranges[0].reads_per_s = given.ranges[1].reads_per_s = 9;
    cr_assert_str_eq(planned(), "");
}

Test(plan_levelling, a_search_in_vain_is_repeated_when_a_node_or_range_becomes_eligible) {
    give(PLAN_BALANCE_LEADERS, "uu", "12* 12* 12* 12* 12* 12*");
    cr_assert_str_eq(planned(), "");
    given.ranges[0].replicas[1].role = PLAN_VOTER;
    cr_assert_str_eq(planned(), "1:>2");
    give(PLAN_BALANCE_REPLICAS, "ud", "1 1 1 1 1 1");
    given.view.settings.moves_max = 1;
    cr_assert_str_eq(planned(), "");
    given.nodes[1].state = PLAN_NODE_UP;
    cr_assert_str_eq(planned(), "1:+2-1");
}
