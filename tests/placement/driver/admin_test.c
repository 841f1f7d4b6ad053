/* What people ask and want of placement. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "placement/admin.h"
#include "placement/report/admin_ranges.h"
#include "tests/placement/harness/group.h"

static struct group group;
static struct {
    bool answered;
    enum status status;
    char text[4096], json[4096];
} answer;

static void setup(void) {
    log_set_level(LOG_NONE);
    group_init(&group, 1, 1, NULL);
    group_reset(&group, 3, 3, 2);
    group_give_birth(&group, 3);
    struct placement_register_request fourth = group_node(4);
    cr_assert_eq(group_register(&group, &fourth).status, STATUS_OK);
    group_beat(&group, 4);
}

static void teardown(void) {
    group_done(&group);
}

TestSuite(placement_admin, .init = setup, .fini = teardown);

static void copy(char *into, size_t size, struct slice text) {
    cr_assert_lt(text.len, size);
    if (text.len) memcpy(into, text.data, text.len);
    into[text.len] = 0;
}

static void answered(void *ctx, const struct placement_admin_reply *reply) {
    cr_assert(!answer.answered, "an answer comes once");
    answer.answered = true;
    answer.status = reply->status;
    copy(answer.text, sizeof(answer.text), reply->text);
    copy(answer.json, sizeof(answer.json), reply->json);
}

static enum status ask(const struct placement_admin_request *request) {
    struct group_member *member = group_wait_leader(&group);
    answer.answered = false;
    placement_driver_admin(member->driver, request, group.now_us, answered, NULL);
    for (uint32_t i = 0; i < 1000 && !answer.answered; i++)
        group_run(&group, GROUP_STEP_US);
    cr_assert(answer.answered);
    return answer.status;
}

static enum status want(enum placement_admin_what what, const char *node, const char *key,
                        const char *value) {
    return ask(&(struct placement_admin_request){.what = what,
                                                 .node = slice_from_text(node),
                                                 .key = slice_from_text(key),
                                                 .value = slice_from_text(value)});
}

static enum status set_node(const char *node, const char *key, const char *value) {
    return want(PLACEMENT_ADMIN_NODE_SET, node, key, value);
}

/* Who is told that it is done must find it so, also after a crash. */
Test(placement_admin, what_is_answered_is_durable) {
    cr_assert_eq(set_node("2", "name", "left"), STATUS_OK);
    cr_expect(strstr(answer.json, "\"name\":\"left\""), "%s", answer.json);
    cr_assert_eq(set_node("left", "labels", "zone=a"), STATUS_OK);
    cr_assert_eq(set_node("left", "state", "draining"), STATUS_OK);
    cr_assert_eq(want(PLACEMENT_ADMIN_SETTING_SET, "", "moves", "7"), STATUS_OK);
    cr_assert_eq(want(PLACEMENT_ADMIN_SETTING_SET, "", "keep-lead", "1"), STATUS_OK);
    cr_assert_eq(want(PLACEMENT_ADMIN_SETTING_SET, "", "keep-lead", "0"), STATUS_OK);
    group_crash(&group, 0);
    group_start(&group, 0);
    cr_assert_eq(want(PLACEMENT_ADMIN_NODES, "left", "", ""), STATUS_OK);
    cr_expect(strstr(answer.json, "\"id\":2,\"name\":\"left\",\"labels\":\"zone=a\","
                                  "\"state\":\"draining\""),
              "%s", answer.json);
    cr_assert_eq(want(PLACEMENT_ADMIN_SETTINGS, "", "moves", ""), STATUS_OK);
    cr_expect(strstr(answer.json, "\"value\":\"7\""), "%s", answer.json);
}

/* What cannot be is refused with the way out, before it is in the log. */
Test(placement_admin, refusals_say_what_to_do) {
    static const struct {
        enum placement_admin_what what;
        const char *node, *key, *value;
        enum status status;
        const char *says;
    } rows[] = {
        {PLACEMENT_ADMIN_NODE_SET, "nobody", "state", "up", STATUS_NOT_FOUND, "admin nodes"},
        {PLACEMENT_ADMIN_NODE_SET, "1", "state", "asleep", STATUS_INVALID, "draining"},
        {PLACEMENT_ADMIN_NODE_SET, "1", "name", "17", STATUS_INVALID, "read as an id"},
        {PLACEMENT_ADMIN_NODE_SET, "1", "labels", "zone", STATUS_INVALID, "zone=a"},
        {PLACEMENT_ADMIN_SETTING_SET, "", "moves", "many", STATUS_INVALID, "a number from 1"},
        {PLACEMENT_ADMIN_SETTING_SET, "", "mooves", "1", STATUS_NOT_FOUND, "moves"},
        {PLACEMENT_ADMIN_SETTING_SET, "", "keep-lead", "17", STATUS_INVALID, "voting member 17"},
        {PLACEMENT_ADMIN_SCHEDULER_SET, "", "sleep", "paused", STATUS_INVALID, "balance-leaders"},
        {PLACEMENT_ADMIN_NODES, "nobody", "", "", STATUS_NOT_FOUND, "no node"},
        {(enum placement_admin_what)99, "", "", "", STATUS_INVALID, "does not support"},
    };
    uint64_t applied = group_status(&group).applied_index;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        cr_expect_eq(want(rows[i].what, rows[i].node, rows[i].key, rows[i].value), rows[i].status,
                     "%s", rows[i].says);
        cr_expect(strstr(answer.text, rows[i].says), "%s", answer.text);
    }
    cr_expect_eq(group_status(&group).applied_index, applied);
}

static void report_leaders(void) {
    for (uint64_t range_id = 1; range_id <= 2; range_id++) {
        const struct placement_replica_report report = {
            .range_id = range_id, .replica_id = 1, .term = 1, .leads = true, .epoch = {1, 1}};
        cr_assert_eq(group_report(&group, range_id, &report, 1, true).status, STATUS_OK);
    }
}

/* A node that is forgotten while it holds something, or runs, would be missed or come back. */
Test(placement_admin, only_what_holds_nothing_is_forgotten) {
    report_leaders();
    for (uint32_t i = 0; i < 20; i++) {
        for (uint64_t node = 1; node <= 4; node++)
            group_beat(&group, node);
        group_run(&group, 1000 * 1000);
    }
    cr_expect_eq(set_node("1", "state", "forgotten"), STATUS_INVALID);
    cr_expect(strstr(answer.text, "node remove 1"), "%s", answer.text);
    cr_expect_eq(set_node("4", "state", "forgotten"), STATUS_INVALID);
    cr_expect(strstr(answer.text, "stop it first"), "%s", answer.text);
    for (uint32_t i = 0; i < 5; i++) {
        for (uint64_t node = 1; node <= 3; node++)
            group_beat(&group, node);
        group_run(&group, 1000 * 1000);
    }
    cr_expect_eq(set_node("4", "state", "forgotten"), STATUS_OK, "%s", answer.text);
    cr_expect_eq(set_node("4", "state", "up"), STATUS_MISMATCH, "it never returns");
}

/* Pausing one scheduler must leave the others as they are. */
Test(placement_admin, schedulers_are_paused_one_by_one) {
    cr_assert_eq(want(PLACEMENT_ADMIN_SCHEDULER_SET, "", "hot", "paused"), STATUS_OK);
    cr_assert_eq(want(PLACEMENT_ADMIN_SCHEDULER_SET, "", "merge", "paused"), STATUS_OK);
    cr_expect(strstr(answer.json, "\"hot\",\"paused\":true"), "%s", answer.json);
    cr_expect(strstr(answer.json, "\"repair\",\"paused\":false"), "%s", answer.json);
    cr_assert_eq(want(PLACEMENT_ADMIN_SCHEDULER_SET, "", "hot", "running"), STATUS_OK);
    cr_expect(strstr(answer.json, "\"hot\",\"paused\":false"), "%s", answer.json);
    cr_expect(strstr(answer.json, "\"merge\",\"paused\":true"), "%s", answer.json);
    cr_assert_eq(want(PLACEMENT_ADMIN_SCHEDULER_SET, "", "all", "running"), STATUS_OK);
    cr_expect(!strstr(answer.json, "true"), "%s", answer.json);
}

/* A person's move is ordered like any other, so it goes on without the command that began it. */
Test(placement_admin, a_persons_operator_is_carried_out) {
    struct placement_admin_request request = {.what = PLACEMENT_ADMIN_OPERATOR_ADD,
                                              .key = SLICE_LITERAL("move"),
                                              .range_id = 1,
                                              .to_node = 4,
                                              .from_node = 1};
    struct placement_replica_report led = {
        .range_id = 1, .replica_id = 1, .epoch = {1, 1}, .term = 6, .leads = true};
    for (uint64_t node = 1; node <= 4; node++)
        group_beat(&group, node);
    cr_assert_eq(group_report(&group, 1, &led, 1, true).status, STATUS_OK);
    group_run(&group, 1000 * 1000);
    cr_assert_eq(ask(&request), STATUS_OK, "%s", answer.text);
    cr_expect(strstr(answer.text, "by-hand"), "%s", answer.text);
    cr_expect_eq(group_report(&group, 1, &led, 1, true).order_count, 1);
    cr_expect_eq(ask(&request), STATUS_OK, "the same again is the same operator");
    request.from_node = 2;
    cr_expect_eq(ask(&request), STATUS_EXISTS);
    request.from_node = 4;
    cr_expect_eq(ask(&request), STATUS_INVALID);
    request.range_id = 77;
    cr_expect_eq(ask(&request), STATUS_NOT_FOUND);
}

/* A running node that is up may be given a replica at any moment. */
Test(placement_admin, a_running_node_is_forgotten_only_after_its_removal) {
    const struct placement_admin_request forget = {.what = PLACEMENT_ADMIN_NODE_SET,
                                                   .node = SLICE_LITERAL("4"),
                                                   .key = SLICE_LITERAL("state"),
                                                   .value = SLICE_LITERAL("forgotten"),
                                                   .force = true};
    report_leaders();
    for (uint32_t i = 0; i < 20; i++) {
        for (uint64_t node = 1; node <= 4; node++)
            group_beat(&group, node);
        group_run(&group, 1000 * 1000);
    }
    cr_assert_eq(ask(&forget), STATUS_INVALID);
    cr_assert_eq(set_node("4", "state", "removing"), STATUS_OK);
    cr_assert_eq(ask(&forget), STATUS_OK, "%s", answer.text);
}

/* `rules check` must not pass two replicas in one zone while another zone has none. */
Test(placement_admin, a_shared_zone_is_a_problem) {
    struct placement_replica_report led = {
        .range_id = 1, .replica_id = 1, .epoch = {1, 1}, .term = 6, .leads = true};
    cr_assert_eq(group_report(&group, 1, &led, 1, true).status, STATUS_OK);
    cr_assert_eq(set_node("1", "labels", "zone=a"), STATUS_OK);
    cr_assert_eq(set_node("2", "labels", "zone=b"), STATUS_OK);
    cr_assert_eq(want(PLACEMENT_ADMIN_RANGES, "", "", ""), STATUS_OK);
    cr_expect(strstr(answer.json, "\"problem\":null"), "%s", answer.json);
    cr_assert_eq(set_node("3", "labels", "zone=a"), STATUS_OK);
    cr_assert_eq(want(PLACEMENT_ADMIN_RANGES, "", "", ""), STATUS_OK);
    cr_expect(strstr(answer.json, "share a location"), "%s", answer.json);
}

/* Six nodes in three zones: wherever a replica goes, it stays in its zone. */
Test(placement_admin, scatter_keeps_isolation) {
    struct plan_node nodes[6];
    for (uint32_t i = 0; i < 6; i++)
        nodes[i] = (struct plan_node){.node_id = i + 1, .alive = true, .places = {i % 3 + 1}};
    const struct plan_rule rule = {.replicas = 3, .spread_over = 1};
    const struct plan_view view = {.node_count = 6, .nodes = nodes, .rules = &rule};
    const struct plan_range range = {.replica_count = 3,
                                     .replicas = {{.node = 0}, {.node = 1}, {.node = 2}}};
    uint32_t moves = 0;
    for (uint64_t seed = 1; seed <= 50; seed++) {
        struct plan_step steps[PLAN_STEPS_MAX];
        uint32_t count = placement_scatter(&view, &range, seed, steps);
        cr_assert(count > 0 && steps[count - 1].kind == PLAN_STEP_LEAD);
        for (uint32_t i = 0; i + 1 < count; i++, moves++)
            cr_assert_eq(steps[i].to, steps[i].from + 3);
    }
    cr_assert_gt(moves, 30);
}

/* Rules name levels that are in use, and are kept as they were said. */
Test(placement_admin, rules_are_checked_and_listed) {
    struct placement_admin_request request = {.what = PLACEMENT_ADMIN_RULE_SET};
    request.rule = (struct placement_rule){.start = SLICE_LITERAL("eu/"),
                                           .end = SLICE_LITERAL("eu0"),
                                           .replicas = 5,
                                           .replicas_in = SLICE_LITERAL("region=eu")};
    cr_assert_eq(ask(&request), STATUS_OK, "%s", answer.text);
    cr_expect(strstr(answer.text, "[\"eu/\", \"eu0\"): 5 replicas, all in region=eu\n"), "%s",
              answer.text);
    request.rule.replicas_in = SLICE_LITERAL("planet=earth");
    cr_expect_eq(ask(&request), STATUS_INVALID);
    request.rule.replicas_in = SLICE_EMPTY;
    request.rule.replicas = 4;
    cr_expect_eq(ask(&request), STATUS_INVALID);
    request.rule.replicas = 0;
    cr_expect_eq(ask(&request), STATUS_OK);
    cr_expect(!strstr(answer.text, "eu/"), "%s", answer.text);
    cr_expect_eq(ask(&request), STATUS_MISMATCH, "there is none to end");
}

static enum status set_levels(const char *levels) {
    return ask(&(struct placement_admin_request){.what = PLACEMENT_ADMIN_SETTING_SET,
                                                 .key = SLICE_LITERAL("levels"),
                                                 .value = slice_from_text(levels)});
}

Test(placement_admin, a_level_stays_while_a_rule_names_it) {
    const struct placement_rule rules[] = {
        {.replicas = 3, .replicas_in = SLICE_LITERAL("country=de")},
        {.replicas = 3, .leader_in = SLICE_LITERAL("country=de")},
        {.replicas = 3, .spread_over = SLICE_LITERAL("country")}};
    struct placement_admin_request request = {.what = PLACEMENT_ADMIN_RULE_SET};
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        request.rule = rules[i];
        cr_assert_eq(set_levels("country,zone,host"), STATUS_OK);
        cr_assert_eq(ask(&request), STATUS_OK);
        cr_expect_eq(set_levels("zone,host"), STATUS_INVALID);
        cr_expect(strstr(answer.text, "names the level country"), "%s", answer.text);
        cr_expect_eq(set_levels(""), STATUS_INVALID, "the default lacks it");
        cr_expect_eq(set_levels("region,country"), STATUS_OK);
    }
    request.rule = (struct placement_rule){0};
    cr_assert_eq(ask(&request), STATUS_OK);
    cr_expect_eq(set_levels(""), STATUS_OK);
}

/* No member could read the entry: a lone one would stop, and again at each start. */
Test(placement_admin, a_label_that_is_too_long_stays_out_of_the_log) {
    uint8_t label[PLACEMENT_LABELS_BYTES_MAX + 1] = "zone=";
    memset(label + 5, 'a', sizeof(label) - 5);
    struct placement_admin_request request = {.what = PLACEMENT_ADMIN_RULE_SET, .rule.replicas = 3};
    request.rule.replicas_in = slice_make(label, sizeof(label));
    cr_assert_eq(ask(&request), STATUS_INVALID);
    request.rule.leader_in = request.rule.replicas_in;
    request.rule.replicas_in.len--;
    cr_assert_eq(ask(&request), STATUS_INVALID);
    request.rule.leader_in.len--;
    cr_assert_eq(ask(&request), STATUS_OK);
}

static void restart_among_dead_nodes(void) {
    group_crash(&group, 0);
    group_start(&group, 0);
    cr_assert_not(group_status(&group).nodes[3].down, "it has had no time to report");
    group_run(&group, 15000000);
}

/* Unsafe recovery gives up only nodes that are down, and disasters hit placement, too. */
Test(placement_admin, a_node_that_died_before_this_leader_began_is_down) {
    restart_among_dead_nodes();
    cr_assert(group_status(&group).nodes[3].down);
    cr_assert_eq(set_node("4", "state", "lost"), STATUS_OK);
    cr_assert_eq(set_node("4", "state", "lost"), STATUS_OK, "the answer may have been lost");
}

/* Node 4 had no replica at the birth, and that is all that this leader knows. */
Test(placement_admin, no_node_is_forgotten_by_an_outdated_map) {
    restart_among_dead_nodes();
    cr_assert_eq(set_node("4", "state", "forgotten"), STATUS_UNAVAILABLE);
    cr_assert(strstr(answer.text, "has no leader"), "%s", answer.text);
}

static void expect_done(void *ctx, const struct placement_admin_reply *reply) {
    cr_assert_eq(reply->status, STATUS_OK);
}

Test(placement_admin, two_pauses_at_once_both_count) {
    const struct placement_admin_request first = {.what = PLACEMENT_ADMIN_SCHEDULER_SET,
                                                  .key = SLICE_LITERAL("hot"),
                                                  .value = SLICE_LITERAL("paused")};
    cr_assert_eq(want(PLACEMENT_ADMIN_SCHEDULER_SET, "", "all", "running"), STATUS_OK);
    placement_driver_admin(group_wait_leader(&group)->driver, &first, group.now_us, expect_done,
                           NULL);
    cr_assert_eq(want(PLACEMENT_ADMIN_SCHEDULER_SET, "", "merge", "paused"), STATUS_OK);
    cr_assert_eq(want(PLACEMENT_ADMIN_SETTINGS, "", "paused", ""), STATUS_OK);
    cr_assert(strstr(answer.json, "\"hot,merge\""), "%s", answer.json);
}

Test(placement_admin, status_knows_since_when_ranges_lack_replicas) {
    group_run(&group, 10000000); /* no node reports */
    uint64_t before_ms = group_status(&group).alarms_ms[PLACEMENT_ALARM_UNDER_REPLICATED];
    cr_assert(before_ms > 5000 && before_ms < 10000);
    cr_assert_geq(group_status(&group).alarms_ms[PLACEMENT_ALARM_NO_LEADER], before_ms);
    for (uint64_t node = 1; node <= 3; node++)
        group_beat(&group, node);
    group_run(&group, 300000);
    cr_assert_eq(group_status(&group).alarms_ms[PLACEMENT_ALARM_UNDER_REPLICATED], 0);
}
