/* What each scheduler orders in one round. plan_cases.h explains the notation. */
#include "tests/placement/plan/plan_cases.h"

TestSuite(plan_choices, .fini = given_done);

struct choice {
    const char *nodes, *ranges, *operators;
    uint32_t problems;
    const char *zones;
};

static void expect_planned(const char *operators) {
    const char *found = planned();
    cr_expect_str_eq(found, operators, "\"%s\" instead of \"%s\"", found, operators);
}

/* Also: a scheduler that is paused orders nothing. */
static void check(enum plan_scheduler scheduler, void (*prepare)(void),
                  const struct choice *choices, size_t count) {
    for (const struct choice *choice = choices; choice < choices + count; choice++) {
        give(PLAN_BY_HAND, choice->nodes, choice->ranges);
        if (choice->zones) give_zones(choice->zones);
        if (prepare) prepare();
        for (int round = 0; round < 2; round++)
            expect_planned("");
        given.view.settings.paused = ~(1u << scheduler);
        const char *found = planned();
        cr_expect(strcmp(found, choice->operators) == 0 && given_problems() == choice->problems,
                  "%s, %s: \"%s\" with %u problems", choice->nodes, choice->ranges, found,
                  given_problems());
    }
}

Test(plan_choices, repair_replaces_only_what_is_lost) {
    static const struct choice choices[] = {
        {"uulu", "123", "1:+4-3"},
        {"uufu", "123", "1:+4-3"},
        {"uuxu", "123", "1:+4-3"},
        {"uuau", "123", ""},
        {"uuuu", "120", ""},
        {"uulu", "1234'", "1:+4-3"},
        {"uulu", "1234*", ""},
        {"uuld", "123", "", 1},
        {"uulo", "123", "", 1},
        {"uulf", "123", "", 1},
        {"uuls", "123", "1:+4-3", 1},
        {"uffu", "123", "", 1},
        {"uuffu", "1234", "", 1},
        {"uuu", "12", "1:+3"},
        {"uuu", "123'", "1:+3"},
        {"uu", "12", "", 1},
        {"uuu", "12 12 12", "1:+3 2:+3"},
        {"uulu", "123 123 123", "1:+4-3 2:+4-3"},
        {"uulu", "123", "1:+4-3", 0, "1231"},
        {"uuluu", "123", "1:+5-3", 0, "12313"},
        {"uuluu", "123 124", "1:+5-3"},
        {"uuluu", "123 125", "1:+4-3"},
        {"uuluu", "123 123 213", "1:+5-3 2:+5-3", 0, "12313"},
    };
    check(PLAN_REPAIR, NULL, choices, COUNT(choices));
}

Test(plan_choices, repair_removes_the_voter_that_is_missed_least) {
    static const struct choice choices[] = {
        {"uuau", "1234", "1:-3"},
        {"uulu", "1234", "1:-3"},
        {"uuuu", "1234", "1:-3", 0, "1213"},
        {"uuuuu", "1234 135", "1:-3"},
        {"uuuua", "12345'", "1:-3", 0, "12134"},
        {"uuu", "12300", ""},
        {"uuu", "1230", "1:-3", 0, "121"},
    };
    check(PLAN_REPAIR, NULL, choices, COUNT(choices));
}

Test(plan_choices, a_leftover_learner_goes_when_earlier_orders_have_lapsed) {
    give(PLAN_REPAIR, "uuuua", "1234' 125");
    for (int second = 0; second < 10; second++)
        expect_planned("");
    expect_planned("1:-4");
}

Test(plan_choices, a_range_without_a_leader_gets_no_operator) {
    for (enum plan_scheduler scheduler = PLAN_REPAIR; scheduler < PLAN_SCHEDULERS; scheduler++) {
        give(scheduler, "urluuo", "123 126 126 126 126 126");
        give_zones("112345");
        for (uint32_t i = 0; i < given.view.range_count; i++)
            given.ranges[i].leader = PLAN_NOWHERE;
        expect_planned("");
    }
}

Test(plan_choices, drain_moves_leaders_first_and_says_what_stands_in_the_way) {
    static const struct choice choices[] = {
        {"ddu", "123", "1:>3", 2},
        {"dnu", "123 3 3 3 3 3 3 3 3", "1:>3"},
        {"dnu", "123", "1:>3"},
        {"dun", "123", "1:>2"},
        {"dnd", "123", "1:>2", 2},
        {"dun", "12'3", "1:>3"},
        {"duu", "123 213", "1:>3"},
        {"dan", "123", "1:>3", 1},
        {"udu", "123", ""},
        {"ud", "12", ""},
        {"udauu", "12345", ""},
        {"uuad", "1234'", ""},
        {"uda", "123", "", 1},
        {"uuad", "123", ""},
        {"rudu", "123", "1:>2"},
        {"ru", "1", "1:+2-1"},
        {"du", "1", "", 1},
        {"urru", "123", "1:+4-2"},
        {"uruu", "1234'", "", 1},
        {"uruu", "120", "", 1},
        {"duu", "1*2*3", ""},
        {"uruu", "1*2*3*", ""},
        {"urru", "12 12 13", "1:+4-2 2:+4-2"},
    };
    check(PLAN_DRAIN, NULL, choices, COUNT(choices));
}

Test(plan_choices, a_pause_is_a_problem_of_the_nodes_that_wait_for_it) {
    static const struct choice choices[] = {
        {"duu", "123", "", 1}, {"udu", "123", ""}, {"uru", "123", "", 1}, {"uuur", "123", ""}};
    static const struct choice repair_paused[] = {{"uxu", "123", "", 1}};
    check(PLAN_REPAIR, NULL, choices, COUNT(choices));
    check(PLAN_DRAIN, NULL, repair_paused, 1);
}

Test(plan_choices, rules_move_a_follower_apart_only_when_that_helps) {
    static const struct choice choices[] = {
        {"uuuu", "123", "1:+4-2", 0, "1123"},
        {"uuuu", "123", "1:+4-3", 0, "1213"},
        {"uuuu", "123", "", 0, "1122"},
        {"uuau", "123", "", 0, "1123"},
        {"uuuuo", "123", "", 0, "11223"},
        {"uuuo", "123", "", 0, "1123"},
        {"uuuuuu", "12345", "1:+6-2", 0, "111223"},
        {"uuuuuu", "12345", "1:+6-3", 0, "112223"},
        {"uuuuaa", "123 156", "", 1, "112345"},
    };
    check(PLAN_RULES, NULL, choices, COUNT(choices));
    give(PLAN_RULES, "uuuu", "123");
    give_zones("1123");
    given.ranges[0].leader = 1;
    expect_planned("1:+4-1");
}

static void pin_replicas(void) {
    given.rules[0].replicas_level = given.rules[0].replicas_place = 1;
}

static void pin_leaders(void) {
    given.rules[0].leader_level = given.rules[0].leader_place = 1;
}

Test(plan_choices, rules_bring_replicas_and_leaders_to_their_place) {
    static const struct choice replicas[] = {{"uuuuu", "123", "1:+5-3", 0, "11231"},
                                             {"uuuu", "123", "", 1, "1123"},
                                             {"uuuu", "123 123 123", "1:+4-3 2:+4-3", 0, "1121"}};
    static const struct choice leaders[] = {{"uuu", "123", "1:>3", 0, "231"},
                                            {"uuu", "123", "", 0, "112"},
                                            {"uunu", "123", "", 0, "2311"},
                                            {"uuuuu", "123", "1:+5-2", 0, "23451"},
                                            {"uuuu", "123", "", 0, "2345"}};
    static const struct choice drained[] = {{"dun", "123", "1:>3", 0, "121"}};
    check(PLAN_RULES, pin_replicas, replicas, COUNT(replicas));
    check(PLAN_RULES, pin_leaders, leaders, COUNT(leaders));
    check(PLAN_DRAIN, pin_leaders, drained, 1);
}

/* A rule for five replicas covers only the first keys of the range. */
static void give_small_rule(const char *nodes, const char *range) {
    give(PLAN_REPAIR, nodes, range);
    given.view.settings.paused &= ~(1U << PLAN_RULES);
    given.view.rule_count = 2;
    given.rules[1] = (struct plan_rule){.replicas = 5};
    given.ranges[0].rule = 1;
    given.ranges[0].border = TEXT("m");
}

Test(plan_choices, a_range_is_split_before_it_grows_unless_it_lacks_a_replica) {
    static const char *const cases[][3] = {{"uuuuu", "123", "1:S"},
                                           {"uuuuu", "12", "1:+3"},
                                           {"uuluu", "123", "1:+4-3"},
                                           {"uuauu", "123", "1:+4"}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        give_small_rule(cases[i][0], cases[i][1]);
        cr_expect_str_eq(planned(), cases[i][2]);
        cr_expect_str_eq(planned(), cases[i][2], "and nothing displaces that");
    }
}

Test(plan_choices, a_range_grows_if_no_split_is_coming) {
    give_small_rule("uuuuu", "123");
    given.view.settings.paused |= 1U << PLAN_RULES;
    cr_expect_str_eq(planned(), "1:+4");
    give_small_rule("uuuuu", "123");
    cr_assert_str_eq(planned(), "1:S");
    cr_assert_eq(planner_end(given.planner, planner_operator(given.planner, 1)->operator_id,
                             PLAN_REFUSED, TEXT("no")),
                 STATUS_OK);
    cr_expect_str_eq(planned(), "1:+4");
}

Test(plan_choices, a_range_is_split_at_a_border_once) {
    give(PLAN_RULES, "uuua", "123 124");
    given.ranges[0].border = given.ranges[1].border = TEXT("m");
    expect_planned("1:S 2:S");
    expect_planned("1:S 2:S");
    cr_assert_eq(given.planner->ended_total, 0);
}

static void make_small(void) {
    given.view.settings.merge_after_ms = 1000;
    for (uint32_t i = 0; i < given.view.range_count; i++) {
        given.ranges[i].bytes = 100 - i;
        given.ranges[i].span_version = 2 + i;
    }
}

Test(plan_choices, the_smaller_neighbour_follows_if_it_can) {
    static const struct choice choices[] = {
        {"uuu", "123 123 123", "1:M"},
        {"uuu", "123 213", "2:>1"},
        {"uuuuu", "123 145", "1:+4-2+5-3>1", 0, "12234"},
        {"uuuu", "123 124", "2:+3-4>1", 0, "1222"},
        {"uuuu", "123 124", "2:+3-4>1"},
        {"uuou", "123 124", "1:+4-3>1"},
        {"uuoo", "123 124", ""},
        {"uuu", "12 123 123", "2:M"},
        {"uuau", "123 124", ""},
        {"uuua", "123 124", ""},
        {"uuuuu", "123 145", "2:+3-4+2-5>1", 0, "12332"},
        {"uuuuu", "123 145", "2:+2-4+3-5>1"},
        {"uuuu", "123 124", "1:+4-3>1", 0, "1223"},
        {"uuuaa", "123 123 145", "", 1},
        {"uuuu", "123 124 123 124 123 124", "2:+3-4>1 4:+3-4>1"},
    };
    /* Ranges are old enough from the second round on. */
    check(PLAN_MERGE, make_small, choices, COUNT(choices));
    give(PLAN_MERGE, "uuuu", "123 124");
    make_small();
    plan_memory_leaves(&given.planner->memory, 2, 3, given.view.now_ms);
    expect_planned("");
    expect_planned("1:+4-3>1");
}

Test(plan_choices, either_neighbour_can_prevent_a_merge) {
    enum { NONE, UNSPLIT, BORDER, LARGE, WARM, YOUNG, OBSTACLES };
    for (int i = 0; i < 2 * OBSTACLES; i++) {
        struct plan_range *range = &given.ranges[i % 2];
        int obstacle = i / 2;
        give(PLAN_MERGE, "uuu", "123 123");
        make_small();
        given.view.settings.merge_bytes = 199;
        expect_planned("");
        if (obstacle == UNSPLIT) range->span_version = 1;
        if (obstacle == BORDER) range->border = TEXT("m");
        range->bytes += obstacle == LARGE;
        range->reads_per_s = 50 + (obstacle == WARM);
        if (obstacle == YOUNG) range->range_id = 9;
        expect_planned(obstacle == NONE ? "1:M" : "");
        if (obstacle != NONE) continue;
        const struct plan_operator *merge = planner_operator(given.planner, 1);
        cr_assert(merge->span_version == 2 && merge->neighbour_range_id == 2);
    }
}

Test(plan_choices, a_persons_merge_needs_two_healthy_ranges) {
    static const struct choice choices[] = {
        {"uuu", "123 213", "1:M"}, {"uuuu", "123 214", "1:+4-3>2M"},
        {"uuu", "12 123", ""},     {"uuu", "123 123'", ""},
        {"uuu", "120 123", ""},    {"uuau", "123 124", ""},
        {"uuur", "123 124", ""},   {"uuuu", "123 124", "", 0, "1232"}};
    const struct plan_step merge = {.kind = PLAN_STEP_MERGE};
    struct buf error = {0};
    uint64_t id;
    for (size_t i = 0; i < COUNT(choices); i++) {
        give(PLAN_BY_HAND, choices[i].nodes, choices[i].ranges);
        if (choices[i].zones) give_zones(choices[i].zones);
        cr_assert_eq(
            planner_add(given.planner, &given.view, 1, &merge, 1, SLICE_EMPTY, false, &error, &id),
            *choices[i].operators ? STATUS_OK : STATUS_INVALID);
        cr_assert_str_eq(given_operators(), choices[i].operators);
    }
    buf_done(&error);
    give(PLAN_BY_HAND, "uuuu", "123 124 123");
    given.ranges[0].rule = 1;
    given.ranges[2].leader = PLAN_NOWHERE;
    for (uint32_t left = 0; left < 2; left++)
        cr_assert_not_null(plan_merge_align(&given.view, left, &(struct plan_operator){0}));
}

Test(plan_choices, a_merge_never_has_more_steps_than_fit) {
    for (uint32_t replicas = PLAN_STEPS_MAX - 2; replicas < PLAN_STEPS_MAX; replicas++) {
        bool fits = replicas == PLAN_STEPS_MAX - 2;
        given_done();
        cluster_begin(&given, 2 * replicas, 2, replicas);
        given.view.settings.paused = ~(1u << PLAN_MERGE);
        make_small();
        for (uint32_t i = 0; i < replicas; i++)
            given.ranges[1].leader = given.ranges[1].replicas[i].node = replicas + i;
        cr_assert_eq(!plan_merge_align(&given.view, 0, &(struct plan_operator){0}), fits);
        expect_planned("");
        cr_assert_eq(*planned() != '\0', fits);
    }
}

Test(plan_choices, a_slow_node_hands_over_only_to_one_that_may_lead) {
    static const struct choice choices[] = {{"snu", "123", "1:>3", 1},
                                            {"snn", "123", "", 1},
                                            {"sdd", "123", "", 3},
                                            {"suu", "12*3", "", 1}};
    check(PLAN_BALANCE_LEADERS, NULL, choices, COUNT(choices));
}

Test(plan_choices, an_overfull_disk_gives_its_largest_healthy_replica_first) {
    static const struct choice choices[] = {
        {"uuou", "123", "1:+4-3"}, {"uuFu", "123", "1:+4-3", 1},   {"uuo", "123", "", 1},
        {"uaou", "123", ""},       {"uuou", "123", "", 1, "1231"}, {"uuouaa", "123 156", "", 1}};
    check(PLAN_BALANCE_REPLICAS, NULL, choices, COUNT(choices));
    give(PLAN_BALANCE_REPLICAS, "uuou", "123 123 123");
    given.ranges[1].bytes += 2;
    given.ranges[2].bytes += 1;
    expect_planned("2:+4-3 3:+4-3");
    cr_assert_eq(given_problems(), 0);
}

Test(plan_choices, a_mass_loss_is_many_holders_or_one_of_few_places) {
    static const struct choice choices[] = {
        {"aaauuuuuuu", "123", "", 1},
        {"aaauuuuuuuu", "123", ""},
        {"aaauuuuuuua", "123", "", 1},
        {"auu", "123", ""},
        {"aauu", "134", ""},
        {"xxu", "123", "", 2},
        {"aauuuuuu", "123", "", 1, "11222333"},
        {"aauuuuuu", "123", "", 0, "11223344"},
        {"aauuuuuu", "123", "", 0, "11122333"},
        {"aauuuuuu", "123", "", 0, "12222333"},
        {"aauuuuuua", "123", "", 1, "112223334"},
    };
    check(PLAN_BY_HAND, NULL, choices, COUNT(choices));
    for (uint64_t later_ms = 0; later_ms <= 1; later_ms++) {
        give(PLAN_BY_HAND, "alu", "123");
        given.nodes[1].silent_ms += later_ms;
        cluster_round(&given);
        cr_assert_eq(given.planner->mass_loss, !later_ms);
    }
}

Test(plan_choices, a_mass_loss_lasts_until_the_last_node_is_back) {
    give(PLAN_BY_HAND, "aau", "123");
    for (uint32_t back = 0; back <= 2; back++) {
        cluster_round(&given);
        cr_assert_eq(given.planner->mass_loss, back < 2);
        given.nodes[back].alive = true;
    }
}

static void make_keys_hot(void) {
    given.ranges[0].hot_key = given.ranges[1].hot_key = true;
    for (uint32_t i = 0; i < given.view.range_count; i++)
        given.ranges[i].reads_per_s = 10;
}

Test(plan_choices, hot_keys_are_led_apart_on_the_node_with_least_load) {
    static const struct choice choices[] = {{"uuu", "123 123 2", "1:>3"},
                                            {"uuu", "123 123 3", "1:>2"},
                                            {"unu", "1023 123", "1:>3"},
                                            {"uuu", "123* 12", "2:>2"},
                                            {"uuu", "123 213", ""}};
    check(PLAN_HOT, make_keys_hot, choices, COUNT(choices));
}

Test(plan_choices, only_the_leaders_replica_may_be_outside_of_the_followers_place) {
    give(PLAN_RULES, "uuuuu", "124'0 124");
    give_zones("11223");
    given.rules[0] = (struct plan_rule){.replicas = 3,
                                        .replicas_level = 1,
                                        .replicas_place = 1,
                                        .leader_level = 1,
                                        .leader_place = 2};
    cr_assert_not(plan_rule_allows(&given.view, &given.ranges[0], 2, 0));
    given.rules[0].followers_only = true;
    cr_assert(plan_rule_allows(&given.view, &given.ranges[0], 2, 0));
    cr_assert_not(plan_rule_allows(&given.view, &given.ranges[0], 4, 0));
    cr_assert_not(plan_rule_allows(&given.view, &given.ranges[1], 2, 0));
}

Test(plan_choices, a_leader_is_pinned_without_any_spreading) {
    give(PLAN_RULES, "uuu", "123");
    give_zones("231");
    given.rules[0].spread_over = 0;
    pin_leaders();
    expect_planned("1:>3");
}

Test(plan_choices, a_smaller_left_neighbour_follows_the_right_one) {
    give(PLAN_MERGE, "uuuu", "123 124");
    make_small();
    given.ranges[0].bytes = 1;
    expect_planned("");
    expect_planned("1:+4-3>1");
    cr_assert_eq(planner_operator(given.planner, 1)->bytes, 1);
}
