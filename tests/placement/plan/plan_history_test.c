/* What the planner keeps from round to round: operators, failures, faults of nodes, load. */
#include "tests/placement/plan/plan_cases.h"

#define MINUTE_MS UINT64_C(60000)

static struct plan_memory *memory;
static struct buf error;

static void setup(void) {
    give(PLAN_BY_HAND, "uuuu", "123 123 123");
    cluster_round(&given);
    memory = &given.planner->memory;
}

static void teardown(void) {
    given_done();
    buf_done(&error);
}

TestSuite(plan_history, .init = setup, .fini = teardown);

static void pass_ms(uint64_t ms) {
    given.view.now_ms += ms;
    for (uint32_t i = 0; i < given.view.node_count; i++)
        given.nodes[i].started_ms_ago += ms;
    planner_round(given.planner, &given.view);
}

static enum status add(uint64_t range_id, const struct plan_step *steps, uint32_t count) {
    uint64_t id;
    return planner_add(given.planner, &given.view, range_id, steps, count, SLICE_EMPTY, false,
                       &error, &id);
}

static enum plan_end last_end(void) {
    return planner_ended(given.planner, &(uint64_t){0})->end;
}

/* An operator of range 1 ends in its first step. Returns how long the range rests then. */
static uint64_t rest_ms_after(enum plan_scheduler scheduler, enum plan_end end) {
    const struct plan_operator operator_ = {
        .range_id = 1,
        .scheduler = scheduler,
        .step_count = 2,
        .steps = {{PLAN_STEP_MOVE, 4, 3}, {PLAN_STEP_MOVE, 0, 2}}};
    plan_operators_end(given.planner, plan_operators_add(given.planner, &operator_), end, "");
    const struct plan_resting *resting = plan_memory_resting(memory, 1, given.view.now_ms);
    return resting ? resting->until_ms - given.view.now_ms : 0;
}

Test(plan_history, the_back_off_doubles_up_to_an_hour_and_starts_over) {
    static const uint64_t minutes[] = {1, 2, 4, 8, 16, 32, 60, 60};
    cr_assert_eq(
        rest_ms_after(PLAN_BY_HAND, PLAN_REFUSED) + rest_ms_after(PLAN_HOT, PLAN_POINTLESS), 0);
    for (size_t i = 0; i < COUNT(minutes); i++) {
        cr_assert_eq(rest_ms_after(PLAN_HOT, i % 2 ? PLAN_LATE : PLAN_REFUSED),
                     minutes[i] * MINUTE_MS);
        pass_ms(minutes[i] * MINUTE_MS);
        cr_assert_null(plan_memory_resting(memory, 1, given.view.now_ms));
    }
    cr_assert_eq(rest_ms_after(PLAN_REPAIR, PLAN_LATE), MINUTE_MS);
    cr_assert_eq(rest_ms_after(PLAN_DRAIN, PLAN_LATE), 2 * MINUTE_MS);
    cr_assert_eq(rest_ms_after(PLAN_BY_HAND, PLAN_CANCELLED), 2 * MINUTE_MS);
    pass_ms(62 * MINUTE_MS);
    cr_assert_eq(rest_ms_after(PLAN_DRAIN, PLAN_LATE), MINUTE_MS);
    cr_assert_eq(rest_ms_after(PLAN_BY_HAND, PLAN_FINISHED), 0);
}

Test(plan_history, a_departure_is_remembered_for_an_hour_after_the_last) {
    for (int i = 0; i < 2; i++) {
        rest_ms_after(PLAN_HOT, PLAN_CANCELLED);
        pass_ms(PLAN_RETURN_MS - 1);
        cr_assert(memory->left.count == 1 &&
                  plan_memory_left_lately(memory, 1, 3, given.view.now_ms));
    }
    cr_assert_not(plan_memory_left_lately(memory, 1, 3, given.view.now_ms + 1));
    pass_ms(1);
    cr_assert_eq(memory->left.count, 0);
}

Test(plan_history, failures_and_ended_operators_are_bounded) {
    uint64_t cursor = 0;
    for (uint64_t id = 0; id <= PLAN_RESTING_MAX; id++)
        plan_memory_failed(memory, &(struct plan_operator){.range_id = id + 10}, 0, false, "");
    cr_assert_eq(memory->resting.count, PLAN_RESTING_MAX);
    for (uint32_t i = 0; i <= PLAN_ENDED_MAX; i++)
        rest_ms_after(PLAN_HOT, PLAN_FINISHED);
    for (uint64_t number = PLAN_ENDED_MAX + 1; number > 1; number--)
        cr_assert_eq(planner_ended(given.planner, &cursor)->number, number);
    cr_assert_null(planner_ended(given.planner, &cursor));
}

Test(plan_history, a_late_refusal_ends_no_other_operator) {
    uint64_t old = given.planner->next_operator_id;
    rest_ms_after(PLAN_HOT, PLAN_FINISHED);
    cr_assert_eq(add(1, &(struct plan_step){PLAN_STEP_SPLIT}, 1), STATUS_OK);
    cr_assert_eq(planner_end(given.planner, old, PLAN_REFUSED, TEXT("no")), STATUS_NOT_FOUND);
}

Test(plan_history, each_split_of_an_operator_waits_for_its_own_change) {
    struct plan_step steps[PLAN_STEPS_MAX + 1];
    for (size_t i = 0; i < COUNT(steps); i++)
        steps[i] = (struct plan_step){.kind = PLAN_STEP_SPLIT};
    cr_assert(add(9, steps, 1) && add(1, steps, 0) && add(1, steps, PLAN_STEPS_MAX + 1));
    cr_assert_eq(add(1, steps, PLAN_STEPS_MAX), STATUS_OK);
    for (uint32_t at = 0; at < PLAN_STEPS_MAX; at++) {
        cr_assert_eq(planner_operator(given.planner, 1)->at, at);
        given.ranges[0].span_version++;
        pass_ms(1);
    }
    cr_assert_eq(last_end(), PLAN_FINISHED);
}

Test(plan_history, a_merge_ends_when_the_neighbour_is_gone) {
    given.ranges[3] = given.ranges[2]; /* behind the view */
    cr_assert_eq(add(3, &(struct plan_step){PLAN_STEP_MERGE}, 1), STATUS_INVALID);
    cr_assert_eq(add(2, &(struct plan_step){PLAN_STEP_MERGE}, 1), STATUS_OK);
    cr_assert_eq(add(3, &(struct plan_step){PLAN_STEP_SPLIT}, 1), STATUS_OK);
    cr_assert_str_eq(planned(), "2:M 3:S");
    given.view.range_count--;
    given.view.complete = false;
    cr_assert_str_eq(planned(), "3:S");
    cr_assert_eq(last_end(), PLAN_FINISHED);
    given.view.complete = true;
    cr_assert_str_eq(planned(), "");
    cr_assert_eq(last_end(), PLAN_POINTLESS);
}

/* It was split and merged again between two looks, so its leader takes the order for an old one. */
Test(plan_history, a_merge_that_was_overtaken_is_not_waited_for) {
    cr_assert_eq(add(2, &(struct plan_step){PLAN_STEP_MERGE}, 1), STATUS_OK);
    cr_assert_str_eq(planned(), "2:M");
    given.ranges[1].span_version += 2;
    cr_assert_str_eq(planned(), "");
    cr_assert_eq(last_end(), PLAN_POINTLESS);
}

Test(plan_history, a_merge_is_not_finished_by_a_split_between_the_two) {
    cr_assert_eq(add(1, &(struct plan_step){PLAN_STEP_MERGE}, 1), STATUS_OK);
    cr_assert_str_eq(planned(), "1:M");
    given.ranges[0].span_version++;
    given.ranges[1].range_id = 4; /* its right half */
    given.ranges[2].range_id = 2;
    cr_assert_str_eq(planned(), "");
    cr_assert_eq(last_end(), PLAN_POINTLESS);
}

enum fault { SILENT, SLOW, RESTART };

/* For how many minutes node 1 may not lead after it. */
static uint32_t probation_after(enum fault fault) {
    struct plan_node *node = &given.nodes[0];
    uint32_t minutes = 0;
    pass_ms(MINUTE_MS);
    node->alive = fault != SILENT;
    node->ailment = fault == SLOW ? PLAN_SLOW_DISK : PLAN_FIT;
    if (fault == RESTART) node->started_ms_ago = 0;
    pass_ms(1);
    pass_ms(1);
    node->alive = true;
    node->ailment = PLAN_FIT;
    for (; minutes < 100 && !plan_memory_watch(memory, node, given.view.now_ms); minutes++)
        pass_ms(MINUTE_MS);
    return minutes;
}

static void check_probation(enum fault fault) {
    static const uint32_t minutes[] = {0, 5, 10, 20, 30, 30};
    for (size_t i = 0; i < COUNT(minutes); i++)
        cr_assert_eq(probation_after(fault), minutes[i], "fault %zu", i);
    given.nodes[0].state = PLAN_NODE_DRAINING;
    cr_assert_eq(probation_after(fault), 0, "it was asked for");
    given.nodes[0].state = PLAN_NODE_UP;
    pass_ms(30 * MINUTE_MS);
    cr_assert_eq(probation_after(fault), 0);
    given.nodes[0].state = PLAN_NODE_DRAINING;
    cr_assert_eq(probation_after(fault), 0);
}

Test(plan_history, probation_grows_with_each_silence) {
    check_probation(SILENT);
}

Test(plan_history, probation_grows_with_each_slowness) {
    check_probation(SLOW);
}

/* A supervisor starts a crashed node again before it counts as silent. */
Test(plan_history, probation_grows_with_each_quick_restart) {
    check_probation(RESTART);
}

Test(plan_history, load_is_smoothed_and_its_peak_lasts_two_periods) {
    const struct plan_heats *heats = &given.planner->heats;
    given.ranges[0].writes_per_s = 80;
    given.ranges[0].reads_per_s = 40;
    pass_ms(2 * MINUTE_MS);
    cr_assert(heats->rows[0].writes_per_s == 40 && heats->rows[0].reads_per_s == 20);
    given.ranges[0].writes_per_s = given.ranges[0].reads_per_s = 0;
    for (int minute = 3; minute <= 10; minute++) {
        pass_ms(MINUTE_MS);
        cr_assert(plan_heat_peak(&heats->rows[0]) == (minute < 10 ? 120 : 0));
    }
}

Test(plan_history, ranges_keep_their_age_when_others_come_and_go) {
    given_done();
    cluster_begin(&given, 1, 200, 1);
    pass_ms(0);
    uint64_t began_ms = given.view.now_ms;
    given.view.ranges += 2;
    given.view.range_count -= 2;
    given.ranges[5].range_id = 999;
    pass_ms(1);
    for (uint32_t i = 0; i < given.view.range_count; i++)
        cr_assert_eq(given.planner->heats.rows[i].since_ms, began_ms + (i == 3));
}

Test(plan_history, a_hot_key_counts_at_once_and_for_a_minute_after_its_load) {
    const struct plan_heats *heats = &given.planner->heats;
    given.ranges[0].hot_key = true;
    given.ranges[0].writes_per_s = given.ranges[0].reads_per_s = 5;
    pass_ms(1);
    cr_assert(heats->rows[0].writes_per_s == 5 && heats->rows[0].reads_per_s == 5);
    given.ranges[0].reads_per_s = 0;
    pass_ms(MINUTE_MS - 1);
    cr_assert(heats->rows[0].hot_key && heats->rows[0].reads_per_s > 0);
    pass_ms(1);
    cr_assert_not(heats->rows[0].hot_key);
}

Test(plan_history, a_departure_is_outdated_by_other_nodes_or_ranges) {
    pass_ms(1);
    rest_ms_after(PLAN_HOT, PLAN_FINISHED);
    pass_ms(1);
    cr_assert_not(plan_memory_forget_outdated(memory));
    given.nodes[3].state = PLAN_NODE_REMOVING;
    pass_ms(1);
    cr_assert(plan_memory_forget_outdated(memory));
}

Test(plan_history, other_labels_or_rules_outdate_a_departure) {
    uint32_t *changed[] = {&given.nodes[3].places[0], &given.rules[0].replicas_place};
    for (size_t i = 0; i < 2; i++) {
        pass_ms(1);
        plan_memory_leaves(memory, 1, 4, given.view.now_ms);
        ++*changed[i];
        pass_ms(1);
        cr_assert(plan_memory_forget_outdated(memory));
    }
}

Test(plan_history, a_move_that_outlasts_a_change_of_nodes_is_outdated) {
    cr_assert_eq(add(1, &(struct plan_step){PLAN_STEP_MOVE, 4, 3}, 1), STATUS_OK);
    given.nodes[1].state = PLAN_NODE_REMOVING;
    pass_ms(1);
    cluster_obey(&given);
    pass_ms(1);
    cr_assert_eq(last_end(), PLAN_FINISHED);
    cr_assert(plan_memory_forget_outdated(memory));
}
