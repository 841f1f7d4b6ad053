/* Which requests of people are taken, and what becomes of them. */
#include "placement/plan/planner.h"
#include "tests/placement/harness/calls.h"

#define ASK(what_, ...)                                                                         \
    (call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_##what_, __VA_ARGS__}, \
                &result),                                                                       \
     settled(&result))
#define ADD(kind, ...) ASK(OPERATOR_ADD, .key = TEXT(kind), .range_id = 1, __VA_ARGS__)
#define SET_STATE(node_, state, forced) \
    ASK(NODE_SET, .node = TEXT(node_), .key = TEXT("state"), .value = TEXT(state), .force = forced)

static struct result result;

static void report_all(void) {
    for (uint64_t id = 1; id <= 4; id++)
        group_beat(&group, id);
    call_as_leader(1, &driver->state.ranges[0].descriptor);
    call_as_leader(1, &driver->state.ranges[1].descriptor);
}

/* Node 1 leads both ranges, node 4 is empty. */
static void setup(void) {
    calls_begin();
    announce_founders(PLACEMENT_COMMAND_VERSION);
    call_register(group_node(4), &result);
    cr_assert_eq(settled(&result), STATUS_OK);
    report_all();
}

TestSuite(placement_admin_requests, .init = setup, .fini = calls_end);

static void stop_node(uint64_t node_id) {
    call_heartbeat((struct placement_heartbeat_request){.node_id = node_id, .leaving = true});
}

static struct placement_order only_order(void) {
    cr_assert_eq(group_report(&group, 2, NULL, 0, false).order_count, 0);
    struct placement_heartbeat_reply reply = group_report(&group, 1, NULL, 0, false);
    cr_assert_eq(reply.order_count, 1);
    return reply.orders[0];
}

static void cancel(void) {
    uint64_t id = only_order().operator_id;
    cr_assert_eq(ASK(OPERATOR_CANCEL, .operator_id = id), STATUS_OK);
    cr_assert_eq(ASK(OPERATOR_CANCEL, .operator_id = id), STATUS_NOT_FOUND);
}

Test(placement_admin_requests, every_question_has_its_own_answer) {
    cr_assert(!ASK(NODES, .node = TEXT("2")) && strstr(result.text, "10.0.0.2") &&
              !strstr(result.text, "10.0.0.1"));
    cr_assert(!ASK(RANGES, .start = TEXT("m")) && strstr(result.text, "\"id\":2") &&
              !strstr(result.text, "\"id\":1"));
    cr_assert(!ASK(BACKUP, .force = false) && strstr(result.text, "\"backup\":\"666c6f"));
    cr_assert(!ASK(SETTING_SET, .key = TEXT("moves"), .value = TEXT("7")) &&
              !strstr(result.text, "levels"));
    cr_assert(!SET_STATE("2", "draining", false) && !strstr(result.text, "10.0.0.1"));
    cr_assert_eq(ASK(NODES, .node = TEXT("9")), STATUS_NOT_FOUND);
    call_admin((struct placement_admin_request){0}, &result);
    cr_assert_eq(result.status, STATUS_INVALID);
}

Test(placement_admin_requests, changes_are_bounded_and_each_gets_its_own_outcome) {
    static struct result results[PLACEMENT_ADMIN_WAITS_MAX];
    for (uint32_t i = 0; i < COUNT(results); i++)
        call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_RULE_SET,
                                                    .rule.replicas = i % 3 == 0},
                   &results[i]);
    cr_assert_eq(ASK(RULE_SET, .rule.replicas = 1), STATUS_BUSY);
    for (uint32_t i = 0; i < COUNT(results); i++)
        cr_assert_eq(settled(&results[i]), i % 3 == 2 ? STATUS_MISMATCH : STATUS_OK);
}

Test(placement_admin_requests, only_a_node_that_is_down_is_given_up) {
    cr_assert_eq(SET_STATE("9", "lost", false), STATUS_NOT_FOUND);
    cr_assert_eq(SET_STATE("3", "lost", true), STATUS_INVALID);
    stop_node(3);
    cr_assert_eq(ASK(NODE_SET, .node = TEXT("3"), .key = TEXT("name"), .value = TEXT("lost")),
                 STATUS_OK);
    cr_assert_eq(driver->state.nodes[2].state, PLACEMENT_NODE_UP);
    for (int i = 0; i < 2; i++)
        cr_assert_eq(SET_STATE("3", "lost", false), STATUS_OK);
    cr_assert_eq(SET_STATE("3", "up", false), STATUS_MISMATCH);
    cr_assert_eq(driver->state.nodes[2].state, PLACEMENT_NODE_GONE);
}

Test(placement_admin_requests, an_id_that_a_restore_has_skipped_is_given_up_after_a_silence) {
    for (uint32_t i = 0; i < group.count; i++)
        group.members[i].driver->state.next_node_id = 10;
    cr_assert_eq(SET_STATE("9", "lost", false), STATUS_INVALID);
    group_run(&group, 3000000);
    cr_assert_eq(SET_STATE("9", "lost", false), STATUS_OK);
    cr_assert_eq(SET_STATE("8", "lost", false), STATUS_OK);
    cr_assert_eq(placement_state_node(&driver->state, 9)->state, PLACEMENT_NODE_GONE);
}

Test(placement_admin_requests, forgetting_waits_for_a_view_that_tells_all_replicas) {
    const struct placement_replica_report newer = {.range_id = 2, .epoch = {2, 1}};
    struct placement_descriptor descriptor = driver->state.ranges[1].descriptor;
    stop_node(4);
    cr_assert_eq(SET_STATE("4", "forgotten", false), STATUS_UNAVAILABLE);
    group_run(&group, 300000);
    stop_node(1);
    group_report(&group, 2, &newer, 1, false);
    cr_assert_eq(SET_STATE("4", "forgotten", false), STATUS_UNAVAILABLE);
    descriptor.epoch = newer.epoch;
    call_as_leader(1, &descriptor);
    stop_node(1);
    cr_assert_eq(SET_STATE("1", "forgotten", true), STATUS_INVALID);
    cr_assert_eq(SET_STATE("4", "forgotten", false), STATUS_OK);
}

Test(placement_admin_requests, a_running_node_is_forgotten_with_both_removal_and_force) {
    group_run(&group, 300000);
    cr_assert_eq(SET_STATE("4", "forgotten", true), STATUS_INVALID);
    cr_assert_eq(SET_STATE("4", "removing", false), STATUS_OK);
    cr_assert_eq(SET_STATE("4", "forgotten", false), STATUS_INVALID);
    cr_assert_eq(ADD("move", .to_node = 4), STATUS_INVALID);
    cr_assert_eq(SET_STATE("4", "forgotten", true), STATUS_OK);
}

/* Most of the bad ones would stop every member when they are applied. */
Test(placement_admin_requests, rules_are_checked_before_they_enter_the_log) {
    char label[PLACEMENT_LABELS_BYTES_MAX + 1];
    const struct slice level = SLICE_LITERAL("zone=");
    memcpy(memset(label, 'a', sizeof(label)), level.data, level.len);
    const struct slice longest = slice_make(label, sizeof(label) - 1),
                       too_long = slice_make(label, sizeof(label));
    const struct placement_rule bad[] = {
        {.start = letters(PLACEMENT_KEY_BYTES_MAX + 1)},
        {.end = letters(PLACEMENT_KEY_BYTES_MAX + 1)},
        {.start = TEXT("b"), .end = TEXT("b")},
        {.replicas = PLACEMENT_REPLICAS_MAX + 1},
        {.replicas = 2},
        {.replicas_in = too_long},
        {.leader_in = too_long},
        {.spread_over = TEXT("moon")},
        {.replicas_in = TEXT("moon=a")},
        {.leader_in = TEXT("moon=a")},
        {.replicas_in = TEXT("zone=a,rack=1")},
        {.leader_in = TEXT("zone=a,rack=1")},
        {.replicas_in = TEXT("zone=a"), .leader_in = TEXT("zone=b")},
    };
    const struct placement_rule good[] = {
        {.replicas = 1, .replicas_in = longest, .leader_in = longest},
        {.replicas = 1, .replicas_in = TEXT("region=a"), .leader_in = TEXT("zone=b")},
        {.replicas = PLACEMENT_REPLICAS_MAX - 1, .end = letters(PLACEMENT_KEY_BYTES_MAX)},
        {.replicas = 1, .start = letters(PLACEMENT_KEY_BYTES_MAX), .spread_over = TEXT("host")},
    };
    for (size_t i = 0; i < COUNT(bad); i++)
        cr_assert_eq(ASK(RULE_SET, .rule = bad[i]), STATUS_INVALID, "rule %zu", i);
    for (size_t i = 0; i < COUNT(good); i++)
        cr_assert_eq(ASK(RULE_SET, .rule = good[i]), STATUS_OK, "rule %zu", i);
    cr_assert_eq(ASK(SETTING_SET, .key = TEXT("levels"), .value = too_long), STATUS_INVALID);
    cr_assert_eq(ASK(SETTING_SET, .key = TEXT("levels"), .value = longest), STATUS_INVALID);
    cr_assert_eq(ASK(RULE_SET, .rule.start = good[3].start), STATUS_OK, "it names a level");
    cr_assert_eq(ASK(SETTING_SET, .key = TEXT("levels"), .value = longest), STATUS_OK);
    cr_assert_eq(ASK(SCHEDULER_SET, .key = TEXT("none")), STATUS_INVALID);
    cr_assert_eq(ASK(SCHEDULER_SET, .key = TEXT("hot,cold")), STATUS_INVALID);
}

Test(placement_admin_requests, each_kind_of_operator_takes_its_own_arguments) {
    static const struct {
        const char *kind;
        bool takes[4]; /* no node, to, from, both */
        enum placement_order_kind order;
    } kinds[] = {{"move", {false, true, true, true}, PLACEMENT_ORDER_MOVE},
                 {"lead", {false, true}, PLACEMENT_ORDER_LEAD},
                 {"split", {true}, PLACEMENT_ORDER_SPLIT},
                 {"merge", {true}, PLACEMENT_ORDER_MERGE},
                 {"scatter", {true}},
                 {"dance"}};
    for (size_t i = 0; i < COUNT(kinds); i++) {
        for (uint32_t nodes = 0; nodes < 4; nodes++) {
            uint64_t to = nodes & 1 ? 4 : 0, from = nodes & 2 ? 3 : 0;
            enum status status = ASK(OPERATOR_ADD, .key = slice_from_text(kinds[i].kind),
                                     .range_id = 1, .to_node = to, .from_node = from);
            cr_assert_eq(status, kinds[i].takes[nodes] ? STATUS_OK : STATUS_INVALID, "%s %u",
                         kinds[i].kind, nodes);
            if (status) continue;
            struct placement_order order = only_order();
            if (kinds[i].order)
                cr_assert(order.kind == kinds[i].order && order.to_node == to &&
                          order.from_node == from && !order.force);
            cancel();
        }
    }
    cr_assert_eq(ADD("move", .to_node = 9), STATUS_INVALID);
    cr_assert_eq(ADD("move", .from_node = 9), STATUS_INVALID);
    cr_assert_eq(ADD("split", .value = letters(PLACEMENT_KEY_BYTES_MAX + 1)), STATUS_INVALID);
    cr_assert_eq(ADD("split", .value = letters(PLACEMENT_KEY_BYTES_MAX)), STATUS_OK);
    cr_assert_eq(ASK(OPERATOR_ADD, .key = TEXT("split"), .range_id = 3), STATUS_NOT_FOUND);
    cr_assert_eq(ASK(OPERATOR_ADD, .key = TEXT("merge"), .range_id = 2), STATUS_INVALID);
}

Test(placement_admin_requests, only_the_very_same_request_finds_its_operator_again) {
    for (int i = 0; i < 2; i++)
        cr_assert_eq(ADD("move", .to_node = 4, .from_node = 3, .force = true), STATUS_OK);
    cr_assert(only_order().force);
    cr_assert_eq(ADD("move", .to_node = 4, .from_node = 3), STATUS_EXISTS);
    cr_assert_eq(ADD("move", .to_node = 4, .from_node = 2, .force = true), STATUS_EXISTS);
    cr_assert_eq(ADD("move", .from_node = 3, .force = true), STATUS_EXISTS);
    cancel();
    cr_assert_eq(ADD("split", .value = TEXT("c")), STATUS_OK);
    cr_assert_eq(ADD("split", .value = TEXT("d")), STATUS_EXISTS);
    cr_assert_eq(ADD("merge", .value = TEXT("c")), STATUS_EXISTS);
    cr_assert_eq(group_status(&group).operator_count, 1);
}

Test(placement_admin_requests, a_split_is_ordered_for_the_span_as_it_was_decided) {
    struct placement_descriptor descriptor = driver->state.ranges[0].descriptor;
    descriptor.epoch = (struct placement_epoch){.conf_version = 3, .span_version = 5};
    call_as_leader(1, &descriptor);
    cr_assert_eq(ADD("split", .value = TEXT("c")), STATUS_OK);
    descriptor.epoch.span_version++;
    call_as_leader(1, &descriptor);
    struct placement_order order = only_order();
    cr_assert(order.range_id == 1 && order.span_version == 5 && reads(order.key, "c"));
}

Test(placement_admin_requests, a_range_that_was_merged_away_gets_no_order) {
    struct placement_descriptor merged = driver->state.ranges[0].descriptor;
    cr_assert_eq(ASK(OPERATOR_ADD, .key = TEXT("split"), .range_id = 2), STATUS_OK);
    merged.end.len = 0;
    merged.epoch.span_version++;
    call_as_leader(1, &merged);
    cr_assert_eq(group_report(&group, 1, NULL, 0, false).order_count, 0);
}

Test(placement_admin_requests, orders_of_a_later_leader_have_higher_ids) {
    cr_assert_eq(ADD("lead", .to_node = 2), STATUS_OK);
    uint64_t earlier = only_order().operator_id;
    transfer_lead_to(follower(0));
    report_all();
    cr_assert_eq(ADD("lead", .to_node = 3), STATUS_OK);
    cr_assert_gt(only_order().operator_id, earlier + 1000000);
}

static void resume(enum plan_scheduler scheduler, uint32_t running_before) {
    struct placement_settings settings;
    cr_assert_eq(ASK(SCHEDULER_SET, .key = slice_from_text(plan_scheduler_name(scheduler))),
                 STATUS_OK);
    placement_settings_read(&driver->state.options, &driver->config.settings, &settings);
    cr_assert_eq(settings.values.paused ^ driver->config.settings.paused,
                 running_before | 1u << scheduler);
}

Test(placement_admin_requests, resuming_one_scheduler_leaves_the_others_as_they_are) {
    resume(PLAN_HOT, 0);
    cr_assert_eq(ASK(SETTING_SET, .key = TEXT("moves"), .value = TEXT("7")), STATUS_OK);
    cr_assert_eq(ASK(RULE_SET, .rule = {.start = TEXT("paused"), .replicas = 3}), STATUS_OK);
    resume(PLAN_DRAIN, 1u << PLAN_HOT);
    cr_assert_eq(ASK(SETTING_SET, .key = TEXT("paused")), STATUS_OK);
    resume(PLAN_MERGE, 0);
    transfer_lead_to(follower(0));
    resume(PLAN_HOT, 1u << PLAN_MERGE);
}

Test(placement_admin_requests, a_request_takes_over_an_equal_operator_of_the_planner) {
    const struct plan_operator planned = {
        .range_id = 1, .scheduler = PLAN_HOT, .step_count = 1, .steps = {{PLAN_STEP_LEAD, 2}}};
    (void)plan_operators_add(driver->planning.planner, &planned);
    cr_assert_eq(ADD("lead", .to_node = 2), STATUS_OK);
    cr_assert_eq(planner_operator(driver->planning.planner, 1)->scheduler, PLAN_BY_HAND);
}

Test(placement_admin_requests, a_drained_node_counts_as_gone) {
    cr_assert_eq(SET_STATE("2", "draining", false), STATUS_OK);
    cr_assert_eq(SET_STATE("3", "draining", false), STATUS_UNAVAILABLE, "the map is incomplete");
    group_run(&group, 300000);
    cr_assert_eq(SET_STATE("3", "draining", false), STATUS_INVALID);
    cr_assert(strstr(result.text, "2 ranges") && strstr(result.text, "undrain 2`"));
    cr_assert(!ASK(NODES, .node = TEXT("3")) && strstr(result.text, "\"shortage\""));
    cr_assert_eq(ADD("move", .from_node = 3), STATUS_INVALID);
    cr_assert(strstr(result.text, "undrain 2`"));
    report_all();
    cr_assert_eq(SET_STATE("2", "draining", false), STATUS_OK, "again");
    cr_assert_eq(SET_STATE("4", "draining", false), STATUS_OK, "it shares no range");
    cr_assert_eq(SET_STATE("2", "removing", false), STATUS_OK);
    cr_assert_eq(SET_STATE("3", "draining", false), STATUS_INVALID);
    cr_assert_eq(SET_STATE("3", "draining", true), STATUS_OK);
}

Test(placement_admin_requests, of_two_drains_at_once_only_one_is_proposed) {
    struct result first;
    group_run(&group, 300000);
    call_admin((struct placement_admin_request){PLACEMENT_ADMIN_NODE_SET, TEXT("2"), TEXT("state"),
                                                TEXT("draining")},
               &first);
    cr_assert_not(first.answered);
    cr_assert_eq(SET_STATE("3", "draining", false), STATUS_BUSY);
    cr_assert_eq(settled(&first), STATUS_OK);
    cr_assert_eq(SET_STATE("3", "draining", false), STATUS_INVALID);
}
