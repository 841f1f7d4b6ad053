/* The printers and the decoder agree on every name, and a status that cannot be read in full is
 * never healthy. */
#include "placement/report/report.h"

#include <criterion/criterion.h>

#include "base/log.h"
#include "placement/driver.h"
#include "placement/plan/plan.h"
#include "placement/report/admin_print.h"
#include "placement/report/health.h"
#include "placement/report/removal.h"
#include "placement/report/status_print.h"
#include "tests/placement/harness/group.h"
#include "tests/placement/harness/shapes.h"

/* What release 0.1.0 prints of a healthy cluster, but for the fields that nobody acts on. */
static const char oldest_status[] =
    "{\"member\":1,\"leader_member\":1,\"born\":true,\"replication_factor\":1,"
    "\"ranges_without_leader\":0,\"ranges_under_replicated\":0,\"clock_ahead_ms\":0,"
    "\"range_version\":4,\"problems_total\":0,\"leader_ms\":60000,\"nodes\":[{\"id\":1,"
    "\"name\":\"a\",\"state\":\"up\",\"address\":\"a:1\",\"alive\":true,\"down\":false,"
    "\"set_back\":false,\"replicas\":1,\"leaders\":1,\"disk_free_bytes\":null,"
    "\"disk_bytes\":null}]}";

static struct placement_report report;
static struct placement_health health;
static struct buf text;
static cJSON *json;

static void teardown(void) {
    placement_report_done(&report);
    placement_health_done(&health);
    buf_done(&text);
    cJSON_Delete(json);
}

TestSuite(placement_report, .fini = teardown);

static void parse(const char *printed) {
    cJSON_Delete(json);
    json = cJSON_Parse(printed);
}

static bool is_healthy(void) {
    placement_report_decode_status(&report, json);
    placement_health_judge(&health, &report, 0);
    return health.healthy;
}

Test(placement_report, timestamps_that_are_ahead_or_run_short_get_a_note) {
    parse(oldest_status);
    cJSON *lead = cJSON_AddNumberToObject(json, "timestamp_lead_ms", 3000);
    cr_assert(is_healthy() && health.notes.count == 0);
    cJSON_SetNumberValue(lead, 60000);
    cJSON_AddTrueToObject(json, "timestamps_throttled");
    cr_assert(is_healthy() && health.notes.count == 2);
    cr_assert(strstr(health.notes.items[0].what, "more than the 4096"));
    cr_assert(strstr(health.notes.items[1].what, "60 s ahead"));
}

Test(placement_report, a_busy_last_range_gets_a_note_unless_leases_are_spread) {
    parse(oldest_status);
    cJSON_AddItemToObject(json, "last_range", cJSON_Parse("{\"id\":7,\"busy\":true}"));
    cr_assert(is_healthy() && health.notes.count == 1);
    cr_assert(strstr(health.notes.items[0].advice, "settings set spread-leases on"));
    cr_assert(strstr(health.notes.items[0].advice, "split --range 7"));
    cJSON_AddTrueToObject(json, "spread_leases");
    cr_assert(is_healthy() && health.notes.count == 0);
}

/* Two nodes, with something in every field and list. */
static void fill_nodes(struct placement_node_status *nodes) {
    nodes[0] = (struct placement_node_status){
        .node_id = 1,
        .name = SLICE_LITERAL("a\n"),
        .alive = true,
        .seen_ms_ago = 7,
        .figures = {.capacity_bytes = UINT64_MAX - 1, .available_bytes = 9},
        .ailment = PLAN_LAG,
        .unfit_ms = 11};
    nodes[0].figures.stalls.by_cause[STALL_WORKER].ms = 12;
    nodes[1] =
        (struct placement_node_status){.node_id = 2, .down = true, .seen_ms_ago = UINT64_MAX};
}

static const struct plan_problem problem = {.node_id = 1, .range_id = 5, .text = "stuck"};

static cJSON *full_status(void) {
    struct placement_node_status nodes[2];
    fill_nodes(nodes);
    const struct history_hold hold = {.name = SLICE_LITERAL("feed/f"),
                                      .kind = HISTORY_HOLD_FEED,
                                      .state = HISTORY_HOLD_ACTIVE,
                                      .progress_ts = 1};
    const struct placement_status status = {.member_id = 3,
                                            .leader_member = 3,
                                            .serves = true,
                                            .born = true,
                                            .damage = {.damaged = 1, .named = {{.range_id = 4}}},
                                            .role = {.role = CLUSTER_STANDBY, .trouble = "stopped"},
                                            .standby_stall = SLICE_LITERAL("stalled"),
                                            .successor = 6,
                                            .last_range = {.range_id = 4},
                                            .hold_count = 1,
                                            .holds = &hold,
                                            .now_ts = UINT64_C(1) << 50,
                                            .node_count = 2,
                                            .nodes = nodes,
                                            .problem_count = 1,
                                            .problems = &problem};
    cJSON *full = placement_status_json(&status);
    /* outlook_test.c reads these from their printer, which needs a driver. */
    json_add_bool(full, "repair_paused", true);
    json_add_u64(full, "replace_after_ms", 1);
    cJSON_AddItemToObject(full, "advice",
                          cJSON_Parse("[{\"kind\":\"labels\",\"node\":1,\"what\":\"a\",\"advice\":"
                                      "\"b\",\"unhealthy\":false}]"));
    return full;
}

Test(placement_report, the_status_has_every_name_that_is_decoded) {
    json = full_status();
    shape_expect_printed(&placement_report_status_shape, json);
    json_print_take(&text, full_status());
    parse(buf_text(&text));
    shape_expect_printed(&placement_report_status_shape, json);
}

/* Whoever prints a new field decides here whether the verdict must read it. */
Test(placement_report, the_names_that_are_not_decoded_are_known) {
    json = full_status();
    shape_list_unread(&placement_report_status_shape, json, &text);
    cr_assert_str_eq(
        buf_text(&text),
        "cluster_id birth_nodes registered_nodes ranges_oversized ranges_with_learners "
        "ranges_joint replicas_unconfirmed timestamp_next timestamp_bound operators "
        "moment_version safeguards backup_age_ms version progress_version expires_in_ms "
        "ranges_never_compared oldest_comparison_ms_ago problems version range_version "
        "behind_entries writes_per_s reads_per_s range count weight processors ");
}

Test(placement_report, the_answer_about_a_node_has_every_name_that_is_decoded) {
    struct group group;
    log_set_level(LOG_NONE);
    group_init(&group, 1, 1, NULL);
    group_reset(&group, 3, 3, 1);
    group_give_birth(&group, 3);
    group_wait_leader(&group)->driver->state.nodes[0].state =
        PLACEMENT_NODE_REMOVING; /* it waits */
    json = json_object();
    placement_answer_nodes(group_wait_leader(&group)->driver, SLICE_LITERAL("1"),
                           &(struct placement_answer){&text, json});
    group_done(&group);
    /* Nothing is wrong with this cluster, so the items of its lists come from the full status. */
    cJSON *full = full_status();
    static const char *const lists[] = {"nodes", "missing_nodes"};
    for (size_t i = 0; i < 2; i++) {
        cr_assert(cJSON_IsArray(cJSON_GetObjectItemCaseSensitive(json, lists[i])));
        cJSON_ReplaceItemInObjectCaseSensitive(
            json, lists[i], cJSON_DetachItemFromObjectCaseSensitive(full, lists[i]));
    }
    cJSON_Delete(full);
    shape_expect_printed(&placement_report_nodes_shape, json);
    buf_clear(&text);
    shape_list_unread(&placement_report_nodes_shape, json, &text);
    cr_assert_str_eq(buf_text(&text),
                     "version range_version behind_entries writes_per_s reads_per_s range count "
                     "weight processors ");
}

Test(placement_report, values_survive_printing_and_decoding) {
    json_print_take(&text, full_status());
    parse(buf_text(&text));
    placement_report_decode_status(&report, json);
    parse("null"); /* the report borrows nothing */
    cr_assert_null(report.unreadable);
    cr_assert_eq(report.node_count, 2);
    cr_assert_str_eq(report.nodes[0].name, "a\\x0a");
    cr_assert_eq(report.nodes[0].disk_bytes.value, UINT64_MAX - 1);
    cr_assert_eq(report.nodes[0].stalls[0].since_ms_ago.value, 12);
    cr_assert_eq(report.nodes[0].problems[0].range, 5);
    cr_assert(report.nodes[0].seen_ms_ago.known);
    cr_assert_not(report.nodes[1].seen_ms_ago.known);
    cr_assert_eq(report.missing_nodes[0], 2);
    cr_assert_str_eq(report.standby.stalled, "stalled");
}

Test(placement_report, the_verdict_knows_the_words_for_a_stopped_feed) {
    json = full_status();
    placement_report_decode_status(&report, json);
    report.nodes[0].probe.disk_at_reserve = true;
    placement_health_judge(&health, &report, 0);
    placement_health_print(&health, &text);
    cr_assert(strstr(buf_text(&text), "feed f is behind"), "%s", buf_text(&text));
}

Test(placement_report, the_oldest_release_is_healthy_without_the_newer_fields) {
    parse(oldest_status);
    cr_assert(is_healthy());
    cr_assert_not(report.serves.known);
    json_add_bool(json, "serves", false);
    cr_assert_not(is_healthy());
}

static void expect_each_needed(cJSON *object) {
    for (int i = cJSON_GetArraySize(object); i > 0; i--) {
        cJSON *item = cJSON_DetachItemFromArray(object, 0);
        cr_assert_not(is_healthy(), "without %s", item->string);
        cr_assert_str_eq(report.unreadable, item->string);
        json_add_object(object, item->string);
        cr_assert_not(is_healthy(), "with another type of %s", item->string);
        cJSON_DeleteItemFromObjectCaseSensitive(object, item->string);
        cJSON_AddItemToArray(object, item); /* it keeps its name */
        cr_assert(is_healthy());
    }
}

Test(placement_report, a_status_without_a_field_of_every_release_is_not_healthy) {
    parse(oldest_status);
    expect_each_needed(json);
    expect_each_needed(cJSON_GetObjectItemCaseSensitive(json, "nodes")->child);
}

Test(placement_report, a_count_that_is_no_count_is_not_healthy) {
    static const char *const values[] = {"null",   "-1",    "1e30", "\"\"",
                                         "\"-0\"", "false", "[]",   "\"18446744073709551616\""};
    for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
        parse(oldest_status);
        cJSON_AddItemToObject(json, "ranges_damaged", cJSON_Parse(values[i]));
        cr_assert_not(is_healthy(), "%s", values[i]);
        cr_assert_str_eq(report.unreadable, "ranges_damaged");
    }
}

Test(placement_report, a_finding_without_a_date_is_counted_from_the_first_verdict) {
    parse(oldest_status);
    placement_report_decode_status(&report, json);
    report.nodes[0].probe.has_problem = true;
    for (uint64_t now_ms = 1000; now_ms <= 3000; now_ms += 1000)
        placement_health_judge(&health, &report, now_ms);
    placement_health_print(&health, &text);
    cr_assert(strstr(buf_text(&text), "node a does not serve clients, for at least 2.0 s"));
}

/* Its heartbeats are not missed until two seconds after it was killed. */
Test(placement_report, the_advice_on_a_node_that_does_not_answer_allows_for_its_death) {
    parse(oldest_status);
    placement_report_decode_status(&report, json);
    report.nodes[0].probe.has_problem = true;
    placement_health_judge(&health, &report, 0);
    cr_assert_eq(health.findings.items[0].kind, PLACEMENT_KIND_NODE_NOT_SERVING);
    cr_assert(strstr(health.findings.items[0].advice, "start it if it has just stopped"));
    report.nodes[0].probe.answers = true;
    placement_health_judge(&health, &report, 0);
    cr_assert(strstr(health.findings.items[0].advice, "is starting or stopping"));
}

Test(placement_report, a_command_has_the_name_only_if_a_shell_leaves_it_alone) {
    static const char *const rows[][3] = {
        {"db-1.eu", "node db-1.eu is silent", "decommission db-1.eu`"},
        {"a;b", "node a;b is silent", "decommission 1`"},
        {"-x", "node -x is silent", "decommission 1`"},
        {"a:1", "node 1 (a:1) is silent", "decommission 1`"}};
    parse(oldest_status);
    placement_report_decode_status(&report, json);
    report.nodes[0].alive = false;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        report.nodes[0].name = rows[i][0];
        buf_clear(&text);
        placement_health_judge(&health, &report, 0);
        placement_health_print(&health, &text);
        cr_expect(strstr(buf_text(&text), rows[i][1]) && strstr(buf_text(&text), rows[i][2]), "%s",
                  buf_text(&text));
    }
}

Test(placement_report, advice_of_another_release_keeps_its_level) {
    parse(oldest_status);
    cJSON_AddItemToObject(
        json, "advice",
        cJSON_Parse("[{},{\"kind\":\"labels\"},{\"kind\":\"labels\",\"unhealthy\":true}]"));
    cr_assert(!is_healthy() && health.findings.count == 1 && health.notes.count == 2);
    cr_assert_eq(health.findings.items[0].kind, PLACEMENT_KIND_OTHER);
    cr_assert_eq(health.notes.items[0].kind, PLACEMENT_KIND_OTHER_NOTE);
    cr_assert_eq(health.notes.items[1].kind, PLACEMENT_KIND_LABELS);
}

/* Replaces or deletes one value, at any depth. */
static void damage(struct prng *prng, cJSON *parent) {
    static const char *const values[] = {"null", "-1",    "0",  "1e30", "0.5",           "true",
                                         "\"\"", "\"x\"", "[]", "{}",   "[null,1,[],{}]"};
    int count = cJSON_GetArraySize(parent);
    if (count == 0) return;
    cJSON *item = cJSON_GetArrayItem(parent, (int)prng_below(prng, (uint64_t)count));
    if (item->child && prng_below(prng, 4) > 0) {
        damage(prng, item);
        return;
    }
    cJSON_DetachItemViaPointer(parent, item);
    if (prng_below(prng, 4) > 0) {
        cJSON *value = cJSON_Parse(values[prng_below(prng, sizeof(values) / sizeof(values[0]))]);
        cJSON_AddItemToObject(parent, item->string ? item->string : "", value);
    }
    cJSON_Delete(item);
}

Test(placement_report, any_damaged_answer_can_be_judged_and_printed) {
    for (uint64_t seed = 1; seed <= 3000; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        cJSON_Delete(json);
        json = full_status();
        for (uint64_t left = prng_between(&prng, 1, 40); left > 0; left--)
            damage(&prng, json);
        cr_assert(!is_healthy() || !report.unreadable, "seed %u", (unsigned)seed);
        buf_clear(&text);
        placement_health_print(&health, &text);
        placement_report_decode_nodes(&report, json);
        placement_removal_lacks_majority(&report, &text);
        placement_advise_on_majority(&report, &text);
    }
}
