/* The console prints every name that `flotilla top` decodes. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "base/memory.h"
#include "cmd/top/top.h"
#include "layers/console/cluster.h"
#include "layers/console/contention.h"
#include "placement/driver.h"
#include "tests/placement/harness/group.h"
#include "tests/placement/harness/shapes.h"

static const struct placement_page page = {.limit = 10};

/* Node 1 leads the first range and tells its figures. The others fall silent. */
static void run_damaged_cluster(struct group *group) {
    const struct placement_replica_report leads = {
        .range_id = 1, .replica_id = 1, .epoch = {1, 1}, .term = 6, .leads = true};
    log_set_level(LOG_NONE);
    group_init(group, 1, 1, NULL);
    group_reset(group, 3, 3, 2);
    group_give_birth(group, 3);
    for (uint32_t i = 0; i < 60; i++) {
        group_run(group, 500000);
        cr_assert_eq(group_report(group, 1, &leads, 1, true).status, STATUS_OK);
    }
}

static void add_second_of_load(struct console_history *history, uint64_t now_ms) {
    struct console_column column = {.begin_ms = now_ms - 1000, .end_ms = now_ms, .told_ms = 1000};
    struct key_count item = key_count_make(SLICE_LITERAL("m"), 100);
    key_counts_add(&column.keys[RANGE_WRITES], &item);
    key_counts_add(&column.keys[RANGE_CONFLICTS], &item);
    column.operations[RANGE_WRITES] = 100;
    console_history_add_take(history, &column);
}

static struct placement_whereabouts locate(const void *driver, struct slice key, bool is_prefix) {
    return placement_inspect_keys(driver, key, is_prefix);
}

static void add_heat_map(const struct console_collector *collector, cJSON *object) {
    static struct console_selection selection;
    const struct console_heat_query query = {
        .viewer.user = ACCESS_ROOT, .rows_max = 32, .locate = locate, .ctx = collector->driver};
    console_history_select(&collector->history, (struct console_period){0, UINT64_MAX}, &selection);
    console_heat_map(&selection, &query, object);
}

static void add_contention(const struct console_collector *collector, cJSON *object) {
    static struct console_selection selection;
    const struct console_heat_query query = {.viewer.user = ACCESS_ROOT,
                                             .kind = RANGE_CONFLICTS,
                                             .locate = locate,
                                             .ctx = collector->driver};
    console_history_select(&collector->history, (struct console_period){0, UINT64_MAX}, &selection);
    console_add_contention(collector, &query.viewer, page, object);
    console_hottest_keys(&selection, &query, json_add_object(object, "conflicts"));
}

Test(top, the_console_prints_every_name_that_is_decoded) {
    struct group group;
    run_damaged_cluster(&group);
    struct console_collector *collector = MEMORY_NEW(struct console_collector);
    struct console_node node = {.hearing = CONSOLE_TOLD};
    collector->driver = group_wait_leader(&group)->driver;
    buf_printf(&placement_state_node(&collector->driver->state, 1)->name, "db1");
    idmap_put(&collector->nodes, &node.by_id, 1);
    add_second_of_load(&collector->history, group.now_us / 1000);
    struct console_status status = {0};
    console_status_renew(&status, collector, group.now_us);
    cr_assert_null(status.report.unreadable);
    /* This cluster has no note, so the verdict is made again with a drained node. */
    status.report.nodes[0].state = "draining";
    placement_health_judge(&status.health, &status.report, 0);
    cJSON_DeleteItemFromObjectCaseSensitive(status.json, "notes");
    placement_health_add_json(&status.health, status.json);

    cJSON *figures = json_object();
    cJSON *overview = json_add_object(figures, "overview");
    json_add_bool(overview, "member_leads", true); /* console.c adds it to every answer */
    console_add_overview(&status, overview);
    console_add_nodes(&status, 0, page, json_add_object(figures, "nodes"));
    placement_inspect_ranges(collector->driver, &(struct placement_range_search){.page = page},
                             json_add_object(figures, "ranges"));
    add_heat_map(collector, json_add_object(figures, "heat_map"));
    rpc_lock_waits_add(&node.waits,
                       &(struct range_contention){.key = SLICE_LITERAL("m"),
                                                  .waited_us = 5000000,
                                                  .held_us = 5000000,
                                                  .key_waiters = 1,
                                                  .for_update = true,
                                                  .holder = SLICE_LITERAL("sixteen bytes id")});
    add_contention(collector, json_add_object(figures, "contention"));
    shape_expect_printed(&top_figures_shape, figures);

    cJSON_Delete(figures);
    rpc_lock_waits_done(&node.waits);
    console_status_done(&status);
    console_history_done(&collector->history);
    idmap_remove(&collector->nodes, 1);
    idmap_done(&collector->nodes);
    memory_free(collector);
    group_done(&group);
}

Test(top, only_a_whole_group_of_tuples_goes_into_a_command) {
    const char *const others[] = {"",
                                  "issuer/A/",
                                  "\\x02i\\x00",
                                  "\\x02i\\x00\\x02cut",
                                  "\\x02i\\x00\\x02it's\\x00",
                                  "\\x02i\\x00\\x02\\xc3\\xbc\\x00"};
    struct buf out = {0};
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
        cr_expect_not(top_append_quotable_group(&out, others[i]), "%s", others[i]);
    cr_expect(top_append_quotable_group(&out, "\\x02a b\\x00\\x15\\x07"));
    cr_expect_str_eq(buf_text(&out), "(\"a b\", 7)");
    buf_done(&out);
}
