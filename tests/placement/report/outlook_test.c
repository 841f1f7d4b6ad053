/* The status names doubtful input and nothing else, and says what waits for what. */
#include "placement/report/outlook.h"

#include "base/control/backup_note.h"
#include "placement/report/health.h"
#include "placement/report/status_print.h"
#include "tests/placement/harness/calls.h"

#define GIB (UINT64_C(1) << 30)

static struct buf text;
static struct result result;
static size_t note_count;
static bool is_healthy;
static struct placement_store_figures figures[4]; /* by node id */

/* Node 1 leads all ranges. */
static void run_with_nodes(uint64_t last_id, uint32_t seconds) {
    for (uint32_t i = 0; i < 4 * seconds; i++) {
        for (uint32_t range = 0; range < driver->state.range_count; range++)
            call_as_leader(1, &driver->state.ranges[range].descriptor);
        for (uint64_t id = 1; id <= last_id; id++)
            call_heartbeat(
                (struct placement_heartbeat_request){.node_id = id, .figures = figures[id]});
        group_run(&group, 250000);
    }
}

static void hear_all(void) {
    for (uint64_t id = 1; id <= 3; id++)
        group_beat(&group, id);
    run_with_nodes(3, 3);
}

static void setup(void) {
    calls_begin();
    announce_founders(PLACEMENT_COMMAND_VERSION);
    hear_all();
}

static void teardown(void) {
    buf_done(&text);
    calls_end();
}

TestSuite(placement_outlook, .init = setup, .fini = teardown);

static void expect_verdict(const struct placement_status *status, const char *words) {
    struct placement_report report = {0};
    struct placement_health health = {0};
    cJSON *json = placement_status_json(status);
    buf_clear(&text);
    placement_add_outlook(driver, status, &text, json);
    placement_report_decode_status(&report, json);
    placement_health_judge(&health, &report, 0);
    placement_health_print(&health, &text);
    note_count = health.notes.count;
    is_healthy = health.healthy;
    cr_expect(strstr(buf_text(&text), words), "no \"%s\" in:\n%s", words, buf_text(&text));
    placement_health_done(&health);
    placement_report_done(&report);
    cJSON_Delete(json);
}

static void expect_status(const char *words) {
    struct placement_status status;
    placement_driver_summary(driver, group.now_us, &status);
    expect_verdict(&status, words);
}

Test(placement_outlook, only_a_continuous_backup_that_is_far_behind_is_unhealthy) {
    const struct {
        uint64_t lag_s; /* 0: it has no restorable moment yet */
        uint32_t pause_ms;
        enum history_hold_state state;
        bool is_late;
    } rows[] = {
        {110, 20000, HISTORY_HOLD_ACTIVE, false},    {130, 20000, HISTORY_HOLD_ACTIVE, true},
        {7200, 3600000, HISTORY_HOLD_ACTIVE, false}, {290, 0, HISTORY_HOLD_ACTIVE, false},
        {310, 0, HISTORY_HOLD_ACTIVE, true},         {0, 20000, HISTORY_HOLD_ACTIVE, false},
        {0, 20000, HISTORY_HOLD_EXPIRED, true},      {7200, 20000, HISTORY_HOLD_RELEASED, false}};
    const uint64_t second_ts = UINT64_C(1000) << PLACEMENT_TIMESTAMP_COUNTER_BITS;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct placement_status status;
        struct buf note = {0};
        placement_driver_summary(driver, group.now_us, &status);
        backup_note_encode(&note, &(struct backup_note){.place = 1, .pause_ms = rows[i].pause_ms});
        status.now_ts = 10000 * second_ts;
        struct history_hold hold = {
            .name = SLICE_LITERAL("backup/1"),
            .kind = HISTORY_HOLD_CONTINUOUS_BACKUP,
            .progress_ts = rows[i].lag_s ? status.now_ts - (rows[i].lag_s * second_ts) : 0,
            .note = slice_from_buf(&note),
            .state = rows[i].state};
        status.holds = &hold;
        status.hold_count = 1;
        expect_verdict(&status, rows[i].is_late ? "NOT HEALTHY: the continuous backup" : "healthy");
        cr_expect_eq(is_healthy, !rows[i].is_late, "row %zu", i);
        hold.kind = HISTORY_HOLD_BACKUP;
        expect_verdict(&status, "healthy");
        cr_expect(is_healthy, "row %zu", i);
        buf_done(&note);
    }
}

static void expect_answer(const char *words, struct placement_admin_request request) {
    call_admin(request, &result);
    cr_assert_eq(settled(&result), STATUS_OK, "%s", result.text);
    cr_expect(strstr(result.text, words), "no \"%s\" in %s", words, result.text);
}

static void set(const char *key, const char *value) {
    expect_answer(key, (struct placement_admin_request){PLACEMENT_ADMIN_SETTING_SET,
                                                        .key = slice_from_text(key),
                                                        .value = slice_from_text(value)});
}

static void label(const char *const labels[3]) {
    for (uint64_t i = 0; i < 3; i++)
        commit_command((struct placement_command){
            .kind = PLACEMENT_NODE_SET,
            .node = {i + 1, PLACEMENT_NODE_LABELS, slice_from_text(labels[i])}});
}

Test(placement_outlook, doubtful_labels_get_a_note_and_sound_ones_none) {
    static const struct {
        const char *levels, *labels[3];
        size_t notes;
        const char *words;
    } rows[] = {
        {"", {"", "", ""}, 0, "node or member of placement"},
        {"", {"zone=a", "zone=b", "zone=c,host=x"}, 0, "any one zone, but placement may not"},
        {"", {"zone=a", "zone=a", "zone=c"}, 0, "the loss of zone=a stops 2 of 2 ranges"},
        {"", {"az=a", "az=b", "az=c"}, 1, "settings set levels az,host`"},
        {"", {"a;z=a", "", ""}, 1, "put it into that setting"},
        {"az,host", {"az=a", "az=b", "az=c"}, 0, "any one az"},
        {"", {"zone=a", "zone=b", "az=c"}, 2, "zone is missing on node 3,"},
        {"", {"zone=a", "zone=b", "zone=A"}, 1, "count as two locations"},
        {"zoen", {"zone=a", "zone=b", "zone=c"}, 2, "the level zoen has no effect"},
        {"", {"a=1,b=1,c=1", "d=1,e=1,a=2", ""}, 4, "label a of node 1 and 1 more"},
    };
    set("paused", "none");
    for (size_t i = 0; i < COUNT(rows); i++) {
        set("levels", rows[i].levels);
        label(rows[i].labels);
        expect_status(rows[i].words);
        cr_expect(is_healthy && note_count == rows[i].notes, "row %zu:\n%s", i, buf_text(&text));
    }
}

Test(placement_outlook, a_rule_that_cannot_be_met_gets_a_note) {
    const struct {
        struct placement_rule rule;
        const char *words; /* NULL: it is sound */
    } rows[] = {
        {{.replicas = 3, .replicas_in = TEXT("region=eu"), .leader_in = TEXT("zone=b")}},
        {{.replicas = 3,
          .replicas_in = TEXT("zone=a"),
          .leader_in = TEXT("zone=b"),
          .followers_only = true}},
        {{.replicas = 3, .spread_over = TEXT("host")}},
        {{.replicas = 5}, "needs 5 nodes, and the cluster has 3"},
        {{.replicas = 3, .replicas_in = TEXT("zone=a")}, "with zone=a, and the cluster has 2"},
        {{.replicas = 3, .leader_in = TEXT("zone=x")}, "has zone=x for the leader"},
        {{.replicas = 3, .spread_over = TEXT("zone")}, "fewer than 3 values of zone"},
        {{.replicas = 3, .replicas_in = TEXT("az=a")}, "names az=a, which has no effect"},
    };
    label((const char *[]){"region=eu,zone=a", "region=eu,zone=a", "region=eu,zone=b"});
    for (size_t i = 0; i < COUNT(rows); i++) {
        commit_command(
            (struct placement_command){.kind = PLACEMENT_RULE_SET, .rule = rows[i].rule});
        expect_answer(rows[i].words ? rows[i].words : "\"advice\":[]",
                      (struct placement_admin_request){PLACEMENT_ADMIN_RULES});
    }
}

Test(placement_outlook, a_small_disk_gets_a_note) {
    figures[2].capacity_bytes = figures[2].available_bytes = 2 * GIB;
    run_with_nodes(3, 1);
    expect_status("all schedulers are paused");
    cr_assert_eq(note_count, 1);
    figures[2].capacity_bytes = figures[2].available_bytes = GIB;
    run_with_nodes(3, 1);
    expect_status(") has a disk of 1024MiB, which is too small for ranges of 128MiB");
    cr_assert(is_healthy);
}

Test(placement_outlook, a_repair_says_what_it_waits_for) {
    run_with_nodes(2, 5);
    expect_status("repair is paused");
    expect_status("the loss of node 1 stops 2 of 2 ranges; the cluster also needs node 2\n");
    set("paused", "hot");
    expect_status("the scheduler hot is paused\n");
    expect_status("too few are left for a repair");
    struct placement_status with_a_spare_node;
    placement_driver_summary(driver, group.now_us, &with_a_spare_node);
    with_a_spare_node.replication_factor = 2;
    expect_verdict(&with_a_spare_node, "when a node has been silent for 10m");
    run_with_nodes(1, 5);
    expect_status("2 of 2 ranges already lack a live majority");
}

Test(placement_outlook, a_risk_names_the_nodes) {
    run_with_nodes(2, 5);
    expect_status("the loss of node 1 stops");
    commit_command((struct placement_command){.kind = PLACEMENT_NODE_SET,
                                              .node = {1, PLACEMENT_NODE_NAME, TEXT("oak")}});
    expect_status("the loss of node oak stops 2 of 2 ranges; the cluster also needs node 2\n");
}

Test(placement_outlook, placement_judges_without_probes) {
    struct placement_health health = {0};
    placement_judge_unprobed(driver, group.now_us, &health);
    cr_assert(health.healthy && health.notes.count == 1);
    cr_assert_eq(health.notes.items[0].kind, PLACEMENT_KIND_REPAIR_PAUSED);
    group.cut[follower(0)->id] = true;
    run_with_nodes(2, 5);
    placement_judge_unprobed(driver, group.now_us, &health);
    cr_assert_eq(health.findings.count, 3);
    cr_assert_eq(health.findings.items[0].kind, PLACEMENT_KIND_NODE_SILENT);
    cr_assert_eq(health.findings.items[0].node_id, 3);
    cr_assert_eq(health.findings.items[1].kind, PLACEMENT_KIND_UNDER_REPLICATED);
    cr_assert_eq(health.findings.items[2].kind, PLACEMENT_KIND_MEMBER_SILENT);
    placement_health_done(&health);
}

Test(placement_outlook, keys_whose_range_has_not_reported_leave_it_unknown) {
    struct placement_descriptor left = {0};
    placement_descriptor_copy(&left, &driver->state.ranges[0].descriptor);
    buf_assign(&left.end, TEXT("c"));
    left.epoch.span_version++;
    call_as_leader(1, &left);
    placement_descriptor_done(&left);
    expect_status("Survives:    unknown");
}

Test(placement_outlook, a_silent_member_counts) {
    group.cut[follower(0)->id] = true;
    run_with_nodes(3, 5);
    expect_status("stops placement, and so all writes; the cluster also needs member");
}

/* Many ranges are counted in the background. */
Test(placement_outlook, a_count_from_before_a_change_is_not_shown) {
    group_reset(&group, 3, 3, 30);
    group_give_birth(&group, 3);
    driver = group.members[0].driver;
    driver->config.slice_ranges = 3;
    expect_status("unknown");
    hear_all();
    expect_status("any one node");
    call_heartbeat((struct placement_heartbeat_request){.node_id = 3, .leaving = true});
    expect_status("unknown");
    run_with_nodes(2, 2);
    expect_status("the loss of node 1 stops 30 of 30 ranges");
}

Test(placement_outlook, a_drain_and_an_operator_say_what_they_wait_for) {
    const struct placement_admin_request node = {PLACEMENT_ADMIN_NODES, .node = TEXT("1")};
    expect_answer("\"blocked\":false,\"waits_for\":\"node 3 to catch up",
                  (struct placement_admin_request){PLACEMENT_ADMIN_OPERATOR_ADD, .range_id = 1,
                                                   .key = TEXT("lead"), .to_node = 3});
    figures[3].full = true;
    run_with_nodes(3, 2);
    expect_answer("\"waits\":[]", node);
    commit_node_state(1, PLACEMENT_NODE_DRAINING);
    expect_answer("waits for node 3, which is unfit: its disk is down to its reserve", node);
    run_with_nodes(2, 5);
    expect_answer("which is down; `flotilla admin operators cancel", node);
    group_run(&group, 5000000);
    expect_answer("\"blocked\":true,\"waits_for\":\"the range to elect a leader",
                  (struct placement_admin_request){PLACEMENT_ADMIN_OPERATORS});
}
