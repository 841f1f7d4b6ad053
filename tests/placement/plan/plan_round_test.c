/* What a round counts, what it allows, and how it judges steps. Notation: plan_cases.h. */
#include <math.h>

#include "tests/placement/plan/plan_cases.h"

#define MOVE(to, from) \
    { PLAN_STEP_MOVE, to, from }
#define LEAD(to) \
    { PLAN_STEP_LEAD, to }

static struct plan_round now;

static void teardown(void) {
    plan_round_end(&now);
    given_done();
}

TestSuite(plan_round, .fini = teardown);

static void begin_round(void) {
    plan_round_end(&now);
    plan_round_begin(&now, given.planner, &given.view);
}

static void begin_step(uint32_t range, struct plan_step step) {
    plan_begin(&now, range,
               &(struct plan_operator){.range_id = range + 1, .step_count = 1, .steps = {step}});
}

Test(plan_round, a_step_is_judged_by_the_view_alone) {
    const enum plan_verdict on = PLAN_STEP_UNDER_WAY, reached = PLAN_STEP_REACHED,
                            pointless = PLAN_STEP_POINTLESS;
    const struct {
        const char *nodes, *range;
        struct plan_step step;
        enum plan_verdict by_hand, repair, rules;
    } cases[] = {
        {"uuu", "13", MOVE(3, 2), reached, reached, reached},
        {"uuu", "1*3", MOVE(3, 2), on, on, on},
        {"uua", "123", MOVE(3, 2), on, on, on},
        {"uuu", "13'", MOVE(3, 2), pointless, pointless, pointless},
        {"uuu", "103'", MOVE(3, 0), on, on, on},
        {"uuu", "103", MOVE(3, 0), reached, reached, reached},
        {"uuu", "12", MOVE(0, 2), on, pointless, pointless},
        {"uuuu", "1234", MOVE(0, 2), on, on, on},
        {"uuu", "1", MOVE(0, 2), reached, reached, reached},
        {"uu", "10", MOVE(3, 0), pointless, pointless, pointless},
        {"ula", "12", MOVE(3, 2), on, pointless, pointless},
        {"ulf", "12", MOVE(3, 2), pointless, pointless, pointless},
        {"ulr", "12", MOVE(3, 2), pointless, pointless, pointless},
        {"uld", "12", MOVE(3, 2), on, on, on},
        {"uuu", "12", MOVE(3, 2), on, pointless, on},
        {"ufu", "12", MOVE(3, 2), on, on, on},
        {"uru", "12", MOVE(3, 2), on, on, on},
        {"ud", "21", LEAD(2), reached, reached, reached},
        {"uu", "12*", LEAD(2), on, on, on},
        {"u", "01", LEAD(2), pointless, pointless, pointless},
        {"uu", "1", LEAD(2), pointless, pointless, pointless},
        {"uu", "12'", LEAD(2), pointless, pointless, pointless},
        {"ua", "12", LEAD(2), on, pointless, pointless},
        {"uf", "12", LEAD(2), pointless, pointless, pointless},
        {"ud", "12", LEAD(2), on, pointless, pointless},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        const enum plan_verdict verdicts[] = {[PLAN_BY_HAND] = cases[i].by_hand,
                                              [PLAN_REPAIR] = cases[i].repair,
                                              [PLAN_RULES] = cases[i].rules};
        char why[PLAN_REASON_BYTES_MAX];
        give(PLAN_BY_HAND, cases[i].nodes, cases[i].range);
        for (enum plan_scheduler by = PLAN_BY_HAND; by <= PLAN_RULES; by++) {
            const struct plan_operator operator_ = {
                .scheduler = by, .at = 1, .steps[1] = cases[i].step};
            cr_expect_eq(plan_step_judge(&given.view, &operator_, 0, why), verdicts[by], "case %zu",
                         i);
        }
    }
}

Test(plan_round, a_missing_node_is_not_taken_for_its_neighbour) {
    give(PLAN_BY_HAND, "uuu", "1");
    given.nodes[2].node_id = 4;
    cr_assert_eq(plan_node_index(&given.view, 3), PLAN_NOWHERE);
    given.view.node_count--;
    cr_assert_eq(plan_node_index(&given.view, 4), PLAN_NOWHERE);
}

Test(plan_round, a_node_counts_by_its_state) {
    give(PLAN_BY_HAND, "unsdalfrx", "1");
    begin_round();
    for (uint32_t i = 0; i < given.view.node_count; i++)
        cr_assert(now.tallies[i].leads == (i < 1) && now.tallies[i].takes == (i < 2) &&
                      now.tallies[i].stays == (i < 5),
                  "node %u", i + 1);
}

Test(plan_round, what_is_under_way_counts_as_done_and_only_once) {
    static const struct {
        const char *range;
        struct plan_step step;
        double replicas[3];
        uint32_t leader;
    } cases[] = {{"12", MOVE(3, 2), {1, 0, 1}, 1},        {"123'", MOVE(3, 2), {1, 0, 1}, 1},
                 {"13*", MOVE(3, 2), {1, 0, 1}, 1},       {"12", MOVE(3, 1), {0, 1, 1}, 3},
                 {"12", MOVE(0, 1), {0, 1, 0}, 1},        {"120", MOVE(3, 0), {1, 1, 1}, 1},
                 {"012", MOVE(3, 2), {1, 0, 1}, 0},       {"12", LEAD(2), {1, 1, 0}, 2},
                 {"12", {PLAN_STEP_MERGE}, {1, 1, 0}, 1}, {"12", {PLAN_STEP_SPLIT}, {1, 1, 0}, 1}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        enum plan_step_kind kind = cases[i].step.kind;
        give(PLAN_BY_HAND, "uuu", cases[i].range);
        given.ranges[0].writes_per_s = 10;
        given.ranges[0].reads_per_s = 3;
        begin_round();
        begin_step(0, cases[i].step);
        cr_assert_eq(now.moves, kind == PLAN_STEP_MOVE || kind == PLAN_STEP_MERGE);
        cr_assert_eq(now.transfers, kind == PLAN_STEP_LEAD);
        for (uint32_t node = 0; node < 3; node++) {
            const double *has = now.tallies[node].has, replicas = cases[i].replicas[node],
                         leads = node + 1 == cases[i].leader;
            cr_assert(has[PLAN_MEASURE_REPLICAS] == replicas && has[PLAN_MEASURE_LEADERS] == leads,
                      "case %zu", i);
            cr_assert(has[PLAN_MEASURE_BYTES] == replicas * 64 * CLUSTER_MIB &&
                      has[PLAN_MEASURE_LOAD] == 10 * replicas + 13 * leads);
        }
    }
}

Test(plan_round, each_limit_holds_by_itself) {
    give(PLAN_BY_HAND, "uuuuuua", "12 15 4257 47 45 45");
    given.view.settings.node_moves_max = given.view.settings.transfers_max = 1;
    begin_round();
    begin_step(0, (struct plan_step)MOVE(3, 2));
    begin_step(3, (struct plan_step)MOVE(0, 7));
    /* From here on nodes are indices. */
    cr_assert(plan_may_move(&now, 2, 5, 4));
    cr_assert_not(plan_may_move(&now, 2, 2, 4), "coming");
    cr_assert_not(plan_may_move(&now, 2, 5, 1), "leaving");
    cr_assert_not(plan_may_move(&now, 1, 5, 4), "sending");
    cr_assert(plan_may_move(&now, 1, PLAN_NOWHERE, 4), "nothing is sent");
    cr_assert(plan_may_move(&now, 2, 5, 6), "a silent node has no work with it");
    given.view.settings.moves_max = 2;
    cr_assert_not(plan_move(&now, PLAN_REPAIR, 2, 5, 4, "one too many"));
    cr_assert(plan_transfer(&now, PLAN_DRAIN, 4, 4, "the first"));
    cr_assert_not(plan_transfer(&now, PLAN_DRAIN, 5, 4, "one too many"));
}

Test(plan_round, the_partner_of_a_merge_is_left_alone) {
    for (uint64_t partner = 1; partner <= 3; partner += 2) {
        give(PLAN_BY_HAND, "uu", "12 12 12");
        begin_round();
        plan_begin(
            &now, 1,
            &(struct plan_operator){
                .range_id = 2, .step_count = 1, .steps = {LEAD(2)}, .neighbour_range_id = partner});
        cr_assert(plan_range_free(&now, 0) == (partner != 1) &&
                  plan_range_free(&now, 2) == (partner != 3));
    }
}

Test(plan_round, isolation_counts_other_voters_and_wide_places_most) {
    const struct plan_node here = {.places = {1, 1}}, near = {.places = {1, 2}},
                           far = {.places = {2, 1}};
    cr_assert_eq(plan_shared_places(&here, &far, 2), 0);
    cr_assert_gt(plan_shared_places(&here, &near, 2), PLAN_REPLICAS_MAX);
    cr_assert_eq(plan_shared_places(&here, &here, 2), plan_shared_places(&here, &near, 2) + 1);
    give(PLAN_BY_HAND, "uuuu", "1234'0");
    give_zones("1111");
    begin_round();
    cr_assert_eq(plan_isolation(&now, 0, 0, 1), 1);
    cr_assert(plan_may_lead(&now, 0, 2) && !plan_may_lead(&now, 0, 3));
}

Test(plan_round, the_target_has_most_room_and_was_not_left_lately) {
    struct plan_obstacles obstacles;
    give(PLAN_BY_HAND, "uuu", "1 2 3");
    given.ranges[1].bytes *= 2;
    given.nodes[2].capacity_bytes = given.nodes[2].available_bytes = 0; /* not known */
    begin_round();
    cr_assert_eq(plan_target(&now, 0, 0, &obstacles), 2);
    plan_memory_leaves(&given.planner->memory, 1, 3, given.view.now_ms);
    cr_assert_eq(plan_target(&now, 0, 0, &obstacles), 1);
    give(PLAN_BY_HAND, "uuu", "1 2");
    given.ranges[1].bytes = 0;
    begin_round();
    cr_assert_eq(plan_target(&now, 0, 0, &obstacles), 2);
    cr_assert_eq(now.searches, 0);
}

Test(plan_round, a_relieved_disk_is_not_filled_up_to_its_reserve_again) {
    struct plan_obstacles obstacles;
    give(PLAN_BY_HAND, "uF", "1");
    struct plan_node *node = &given.nodes[1];
    node->available_bytes = node->capacity_bytes / 100 * 25;
    begin_round();
    node->ailment = PLAN_FIT;
    node->available_bytes = node->capacity_bytes / 100 * 27;
    begin_round();
    cr_assert_eq(plan_target(&now, 0, 0, &obstacles), PLAN_NOWHERE);
    cr_assert_eq(obstacles.full, 1);
    node->available_bytes = node->capacity_bytes / 100 * 35;
    begin_round();
    cr_assert_eq(plan_target(&now, 0, 0, &obstacles), 1);
}

Test(plan_round, a_round_stops_searching_after_many_failures) {
    for (int drain = 0; drain <= 1; drain++) {
        given_done();
        cluster_begin(&given, 3, CLUSTER_RANGES_MAX, 3);
        given.view.settings.paused = ~(1u << (drain ? PLAN_DRAIN : PLAN_REPAIR));
        given.nodes[2].state = PLAN_NODE_REMOVING;
        given.nodes[2].alive = drain;
        for (uint32_t i = 0; i < CLUSTER_RANGES_MAX; i++)
            given.ranges[i].leader = 0;
        cluster_round(&given);
        cr_assert(given_problems() > PLAN_PROBLEMS_MAX && given_problems() < CLUSTER_RANGES_MAX);
        cr_assert_eq(given.planner->problem_count, PLAN_PROBLEMS_MAX);
    }
}

static void expect_due(enum plan_measure measure, const double due[4]) {
    begin_round();
    for (uint32_t i = 0; i < 4; i++)
        cr_expect_lt(fabs(now.tallies[i].due[measure] - due[i]), 0.001, "measure %d, node %u: %f",
                     measure, i + 1, now.tallies[i].due[measure]);
}

Test(plan_round, shares_follow_places_rules_and_states) {
    give(PLAN_BY_HAND, "uudu", "123 123 123 023");
    given.ranges[0].writes_per_s = 8;
    given.ranges[0].reads_per_s = 1;
    expect_due(PLAN_MEASURE_REPLICAS, (double[]){3, 3, 3, 3});
    expect_due(PLAN_MEASURE_LEADERS, (double[]){1, 1, 0, 1});
    expect_due(PLAN_MEASURE_LOAD, (double[]){9, 9, 6, 9});
    give_zones("1231");
    given.rules[0].leader_level = given.rules[0].leader_place = 1;
    expect_due(PLAN_MEASURE_REPLICAS, (double[]){2, 4, 4, 2});
    expect_due(PLAN_MEASURE_LEADERS, (double[]){1.5, 0, 0, 1.5});
    give_zones("1211");
    expect_due(PLAN_MEASURE_REPLICAS, (double[]){8.0 / 3, 4, 8.0 / 3, 8.0 / 3});
    given.rules[0].replicas_level = given.rules[0].replicas_place = 1;
    given.rules[given.view.rule_count++].replicas = 1; /* of no range */
    expect_due(PLAN_MEASURE_REPLICAS, (double[]){4, 0, 4, 4});
    given.rules[0].replicas_place = 9;
    expect_due(PLAN_MEASURE_REPLICAS, (double[]){0, 0, 0, 0});
}

Test(plan_round, shares_spare_small_disks_unless_all_are_small) {
    give(PLAN_BY_HAND, "uuuu", "123 234 234 234");
    given.nodes[0].capacity_bytes = 120 * CLUSTER_MIB;
    given.nodes[0].available_bytes = 56 * CLUSTER_MIB;
    given.nodes[1].capacity_bytes = given.nodes[1].available_bytes = 0; /* not known */
    expect_due(PLAN_MEASURE_REPLICAS, (double[]){1.5, 3.5, 3.5, 3.5});
    give(PLAN_BY_HAND, "oooo", "123 234 234 234");
    expect_due(PLAN_MEASURE_REPLICAS, (double[]){3, 3, 3, 3});
}

Test(plan_round, rows_and_log_on_their_way_take_room) {
    give(PLAN_BY_HAND, "uu", "1 1");
    given.ranges[0].log_bytes = given.ranges[1].log_bytes = 36 * CLUSTER_MIB;
    given.nodes[1].capacity_bytes = given.nodes[1].available_bytes = 230 * CLUSTER_MIB;
    begin_round();
    cr_assert(plan_may_take(&now, 1, 1, 0, &(struct plan_obstacles){0}));
    cr_assert(plan_move(&now, PLAN_DRAIN, 0, 1, 0, "the first"));
    cr_assert_not(plan_may_take(&now, 1, 1, 0, &(struct plan_obstacles){0}));
}

Test(plan_round, a_log_that_is_kept_for_an_absent_node_blocks_no_repair) {
    give(PLAN_BY_HAND, "uuuu", "123");
    given.ranges[0].log_bytes = 64 * CLUSTER_MIB;
    given.nodes[2].alive = false;
    given.nodes[3].capacity_bytes = given.nodes[3].available_bytes = 145 * CLUSTER_MIB;
    begin_round();
    cr_assert(plan_may_take(&now, 0, 3, 2, &(struct plan_obstacles){0}));
}

Test(plan_round, a_busy_target_gives_way_to_a_fuller_one) {
    give(PLAN_BY_HAND, "uuuu", "1 2 4 4 4");
    given.view.settings.node_moves_max = 1;
    given.nodes[1].state = PLAN_NODE_REMOVING;
    begin_round();
    begin_step(1, (struct plan_step)MOVE(3, 2));
    cr_assert_eq(plan_target(&now, 0, 0, &(struct plan_obstacles){0}), 3);
}

Test(plan_round, balancing_sends_a_node_one_replica_in_an_interval) {
    give(PLAN_BALANCE_REPLICAS, "uuu", "1 1 1 1 1 1 1 1 1 1 1 1");
    given.rules[0].replicas = 1;
    given.view.settings.balance_interval_ms = 3000;
    for (uint32_t second = 0; second < 12; second++) {
        cluster_round(&given);
        cluster_obey(&given);
        cr_assert_eq(cluster_replicas_on(&given, 2), 1 + second / 3, "after %u s", second);
        cr_assert_eq(cluster_replicas_on(&given, 3), 1 + second / 3, "after %u s", second);
    }
}

Test(plan_round, the_interval_holds_however_many_operators_end_meanwhile) {
    give(PLAN_BALANCE_REPLICAS, "uu", "1 1 1 1 1 1 1 1");
    given.view.settings.balance_interval_ms = 60000;
    cr_assert_str_eq(planned(), "1:+2-1");
    cluster_obey(&given);
    cr_assert_str_eq(planned(), "");
    struct plan_operator other = {.range_id = 1, .step_count = 1, .steps = {{PLAN_STEP_LEAD, 2}}};
    for (uint32_t i = 0; i < PLAN_ENDED_MAX; i++)
        plan_operators_end(given.planner, plan_operators_add(given.planner, &other), PLAN_FINISHED,
                           "");
    cr_assert_str_eq(planned(), "");
}

Test(plan_round, shares_leave_out_who_goes_and_give_every_place_one_replica) {
    give(PLAN_BY_HAND, "uuur", "123");
    expect_due(PLAN_MEASURE_REPLICAS, (double[]){1, 1, 1, 0});
    give(PLAN_BY_HAND, "uuuuuuuuu", "12345");
    give_zones("123333344");
    given.rules[0].replicas = 5;
    expect_due(PLAN_MEASURE_REPLICAS, (double[]){1, 1, 0.4, 0.4});
}

Test(plan_round, pinned_followers_and_leaders_have_shares_of_their_own) {
    give(PLAN_BY_HAND, "uuuu", "312");
    give_zones("1123");
    given.rules[0] = (struct plan_rule){.replicas = 3,
                                        .replicas_level = 1,
                                        .replicas_place = 1,
                                        .leader_level = 1,
                                        .leader_place = 2,
                                        .followers_only = true};
    expect_due(PLAN_MEASURE_REPLICAS, (double[]){1, 1, 1, 0});
    given.rules[0].leader_place = 1;
    expect_due(PLAN_MEASURE_LEADERS, (double[]){0.5, 0.5, 0, 0});
}

Test(plan_round, the_leader_of_a_hot_key_is_due_fewer_leaders) {
    give(PLAN_HOT, "uuuu", "123 234 341 412");
    for (int i = 0; i < 4; i++)
        given.ranges[i].reads_per_s = 100;
    given.ranges[0].hot_key = true;
    expect_due(PLAN_MEASURE_LEADERS, (double[]){4.0 / 13, 16.0 / 13, 16.0 / 13, 16.0 / 13});
    given.view.settings.paused |= 1u << PLAN_HOT;
    expect_due(PLAN_MEASURE_LEADERS, (double[]){1, 1, 1, 1});
}

Test(plan_round, a_node_gets_no_leaders_while_a_repair_fills_it) {
    give(PLAN_BALANCE_LEADERS, "uulu", "123 124 124 124 124 214 214 214 214 214");
    given.view.settings.paused &= ~(1U << PLAN_REPAIR);
    cr_assert_str_eq(planned(), "1:+4-3");
    give(PLAN_BALANCE_LEADERS, "uulu", "124 124 124 124 124 214 214 214 214 214");
    cr_assert_not_null(strstr(planned(), ">4"));
}
