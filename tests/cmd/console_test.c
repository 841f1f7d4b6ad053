/* The console's history of load, and the heat map that is made of it. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/memory.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/top/top.h"
#include "layers/console/budget.h"
#include "layers/console/cluster.h"
#include "layers/console/history.h"
#include "layers/console/routers.h"

static struct console_history *history;
static struct console_selection selection;

static void setup(void) {
    history = MEMORY_NEW(struct console_history);
}

static void teardown(void) {
    console_history_done(history);
    memory_free(history);
}

TestSuite(console, .init = setup, .fini = teardown);

static void add_writes(struct console_column *column, const char *key, float count) {
    struct key_count item = key_count_make(slice_from_text(key), count);
    key_counts_add(&column->keys[RANGE_WRITES], &item);
    column->operations[RANGE_WRITES] += count;
}

/* Each has 100 writes of the key "m", and one of each of `cold` keys that no other second has. */
static void add_seconds(uint64_t first, uint64_t end, uint32_t cold) {
    for (uint64_t second = first; second < end; second++) {
        struct console_column column = {.begin_ms = 1000 * second, .end_ms = 1000 * (second + 1)};
        add_writes(&column, "m", 100);
        for (uint32_t i = 0; i < cold; i++) {
            char key[40];
            snprintf(key, sizeof(key), "%c%u-%u", 'a' + i % 26, i, (unsigned)second);
            add_writes(&column, key, 1);
        }
        console_history_add_take(history, &column);
    }
}

/* Returns the seconds that the columns cover. */
static uint64_t select_since(uint64_t second) {
    uint64_t covered_ms = 0;
    console_history_select(history, (struct console_period){1000 * second, UINT64_MAX}, &selection);
    for (uint32_t i = 0; i < selection.count; i++) {
        const struct console_column *column = selection.columns[i];
        if (i > 0) cr_assert_leq(selection.columns[i - 1]->end_ms, column->begin_ms);
        cr_assert_eq(10 * column->operations[RANGE_WRITES], column->end_ms - column->begin_ms);
        covered_ms += column->end_ms - column->begin_ms;
    }
    return covered_ms / 1000;
}

Test(console, every_period_is_covered_once_up_to_the_newest_second) {
    const uint64_t now = 30 * 3600 + 719, periods[] = {120, 1200, 7200, 86400};
    add_seconds(0, now, 0);
    for (size_t i = 0; i < sizeof(periods) / sizeof(periods[0]); i++) {
        uint64_t covered = select_since(now - periods[i]);
        cr_assert(covered >= periods[i] && covered < periods[i] + periods[i] / 120);
        cr_assert_geq(selection.count, 120);
        cr_assert_eq(selection.columns[selection.count - 1]->end_ms, 1000 * now);
    }
}

Test(console, time_in_which_nobody_looked_stays_a_gap) {
    add_seconds(0, 4003, 0);
    add_seconds(5000, 9000, 0);
    cr_assert_eq(select_since(0), 8003);
}

/* Nine seconds of which no node told, and one with 100 writes. */
Test(console, seconds_of_which_nobody_told_do_not_lower_a_rate) {
    for (uint64_t second = 0; second < 10; second++) {
        struct console_column column = {.begin_ms = 1000 * second, .end_ms = 1000 * (second + 1)};
        if (second == 4) {
            column.told_ms = 1000;
            add_writes(&column, "m", 100);
        }
        console_history_add_take(history, &column);
    }
    cJSON *load = json_object();
    console_add_load(&history->tiers[1].ring[0], load);
    cr_assert_str_eq(admin_item(load, "writes_per_s")->valuestring, "100.0");
    cJSON_Delete(load);
}

static uint32_t letters_per_range = 256;

/* Ranges begin at first letters. A prefix goes on into a second range. */
static struct placement_whereabouts locate(const void *ctx, struct slice key, bool is_prefix) {
    const uint32_t first = key.data[0] / letters_per_range;
    return (struct placement_whereabouts){
        .first = first, .count = 1 + is_prefix, .range_id = 100 + first, .leader_node = 1 + first};
}

static cJSON *heat_map(const char *first, const char *last) {
    const struct console_heat_query query = {.viewer.user = ACCESS_ROOT,
                                             .first = slice_from_text(first),
                                             .last = slice_from_text(last),
                                             .rows_max = 32,
                                             .locate = locate};
    cJSON *map = json_object();
    console_history_select(history, (struct console_period){0, UINT64_MAX}, &selection);
    console_heat_map(&selection, &query, map);
    return map;
}

static uint64_t cell(const cJSON *column, uint64_t row) {
    const cJSON *digits = cJSON_GetArrayItem(admin_item(column, "operations"), (int)row);
    return strtoull(digits->valuestring, NULL, 10);
}

Test(console, a_hot_key_among_countless_cold_ones_has_its_own_row) {
    add_seconds(0, 135, 600); /* more than the first tier keeps */
    cJSON *map = heat_map("", ""), *column;
    const cJSON *hottest = admin_first(map, "hottest"), *rows = admin_item(map, "rows");
    uint64_t hot_row = admin_number(hottest, "row"), sum = 0;
    cr_assert_str_eq(admin_text(hottest, "key"), "m");
    cr_assert_eq(admin_number(hottest, "operations"), 13500);
    cr_assert_eq(admin_number(cJSON_GetArrayItem(rows, (int)hot_row), "keys"), 1);
    cr_assert_leq(cJSON_GetArraySize(rows), 32);
    cJSON_ArrayForEach(column, admin_item(map, "columns")) {
        uint64_t ms = admin_number(column, "end_ms") - admin_number(column, "begin_ms");
        cr_assert_eq(cell(column, hot_row), ms / 10);
        for (int row = 0; row < cJSON_GetArraySize(rows); row++)
            sum += cell(column, (uint64_t)row);
    }
    cr_assert_eq(sum, 135 * 700);
    for (uint32_t i = 0; i < selection.count; i++)
        cr_assert_leq(selection.columns[i]->keys[RANGE_WRITES].cap, CONSOLE_COLUMN_KEYS_MAX);
    cJSON_Delete(map);
}

Test(console, a_zoom_has_the_keys_between_its_bounds_only) {
    add_seconds(0, 1, 26);
    cJSON *map = heat_map("l", "m");
    cr_assert_eq(admin_number(map, "operations"), 101);
    cr_assert_eq(cell(admin_first(map, "columns"), 0), 1);
    cr_assert_eq(cell(admin_first(map, "columns"), 1), 100);
    cJSON_Delete(map);
}

Test(console, a_row_lies_in_one_range_unless_the_ranges_are_many) {
    add_seconds(0, 3, 200);
    for (letters_per_range = 1; letters_per_range <= 8; letters_per_range++) {
        cJSON *map = heat_map("", ""), *row;
        const uint32_t all_borders = 'z' / letters_per_range - 'a' / letters_per_range;
        uint32_t borders = 0, mixed = 0;
        cJSON_ArrayForEach(row, admin_item(map, "rows")) {
            const uint64_t first = (uint8_t)admin_text(row, "first")[0] / letters_per_range;
            const uint64_t last = (uint8_t)admin_text(row, "last")[0] / letters_per_range;
            cr_assert_eq(admin_number(row, "ranges"), last - first + 1);
            cr_assert_eq(admin_number(row, "range"), first == last ? 100 + first : 0);
            cr_assert_eq(admin_number(row, "leader_node"), first == last ? 1 + first : 0);
            borders += cJSON_IsTrue(admin_item(row, "begins_range")) != 0;
            mixed += first != last;
        }
        cr_assert_leq(cJSON_GetArraySize(admin_item(map, "rows")), 32);
        if (all_borders <= 8) cr_assert(borders == all_borders && mixed == 0);
        cr_assert_eq(admin_number(admin_first(map, "hottest"), "range"),
                     100 + 'm' / letters_per_range);
        cJSON_Delete(map);
    }
}

Test(console, only_a_group_or_a_cut_key_stands_for_longer_keys) {
    char cut[KEY_COUNT_BYTES_MAX + 2] = {0};
    memset(cut, 'c', KEY_COUNT_BYTES_MAX + 1);
    const char *const keys[] = {"a/b/", cut, "e/f", "g/"};
    struct console_column column = {.end_ms = 1000};
    for (uint32_t i = 0; i < 4; i++)
        add_writes(&column, keys[i], (float)(10 - i));
    console_history_add_take(history, &column);
    cJSON *map = heat_map("", "");
    for (int i = 0; i < 4; i++)
        cr_assert_eq(admin_number(cJSON_GetArrayItem(admin_item(map, "hottest"), i), "ranges"),
                     i < 2 ? 2 : 1, "%s", keys[i]);
    cJSON_Delete(map);
}

/* The rows `hot` and `hot + 1` get so many writes a second, and 2,000 other rows get one each. A
 * row's writes go to its `fields` in turn; with none, the row is a key. */
static void add_table(const char *table, uint32_t fields, float first, float second) {
    const uint32_t hot = 777;
    for (uint32_t at = 0; at < 10; at++) {
        struct console_column column = {.begin_ms = 1000 * at, .end_ms = 1000 * (at + 1)};
        for (uint32_t row = 0; row < 2002; row++) {
            const bool is_hot = row == hot || row == hot + 1;
            const float writes = row == hot ? first : row == hot + 1 ? second : 1;
            const uint32_t count = is_hot && fields > 0 ? fields : 1;
            for (uint32_t i = 0; i < count; i++) {
                char key[KEY_COUNT_BYTES_MAX];
                snprintf(key, sizeof(key), fields > 0 ? "%s%u/f%u" : "%s%u", table, row, i);
                add_writes(&column, key, writes / (float)count);
            }
        }
        console_history_add_take(history, &column);
    }
}

static void expect_hottest(const cJSON *map, int rank, const char *key, bool is_rest,
                           double share) {
    const cJSON *one = cJSON_GetArrayItem(admin_item(map, "hottest"), rank), *column;
    const double all = (double)admin_number(map, "operations");
    uint64_t in_row = 0;
    cr_assert_str_eq(admin_text(one, "key"), key);
    cr_assert_eq(cJSON_IsTrue(admin_item(one, "rest")) != 0, is_rest);
    cr_assert_float_eq((double)admin_number(one, "operations") / all, share, 0.02);
    cJSON_ArrayForEach(column, admin_item(map, "columns")) in_row +=
        cell(column, admin_number(one, "row"));
    cr_assert_float_eq((double)in_row / all, share, 0.02);
}

Test(console, a_hot_row_is_named_at_any_depth_and_its_even_fields_are_not) {
#define TABLE "/tenants/123e4567-e89b-12d3-a456-426614174000/volumes/home/inodes/"
    add_table(TABLE, 8, 3000, 1);
    cJSON *map = heat_map("", "");
    expect_hottest(map, 0, TABLE "777/", false, 0.6);
    expect_hottest(map, 1, TABLE, true, 0.4);
    cr_assert_eq(cJSON_GetArraySize(admin_item(map, "hottest")), 2);
    cJSON_Delete(map);
#undef TABLE
}

Test(console, hot_keys_are_named_even_if_the_rest_of_their_table_has_more) {
    add_table("fs/inode/", 0, 1200, 800);
    cJSON *map = heat_map("", "");
    expect_hottest(map, 0, "fs/inode/", true, 0.5);
    expect_hottest(map, 1, "fs/inode/777", false, 0.3);
    expect_hottest(map, 2, "fs/inode/778", false, 0.2);
    cJSON_Delete(map);
    map = heat_map("fs/inode/777", "fs/inode/777");
    expect_hottest(map, 0, "fs/inode/777", false, 1);
    cJSON_Delete(map);
}

Test(console, an_even_load_is_named_by_its_longest_prefix) {
    add_table("app/eu/fs/inode/", 0, 1, 1);
    cJSON *map = heat_map("", "");
    expect_hottest(map, 0, "app/eu/fs/inode/", false, 1);
    cJSON_Delete(map);
}

Test(console, an_issuer_with_one_folder_keeps_the_name_of_its_group) {
    add_table("issuer/MUNI-77/bench/", 0, 1, 1);
    cJSON *map = heat_map("", "");
    expect_hottest(map, 0, "issuer/MUNI-77/", false, 1);
    cJSON_Delete(map);
    struct console_column column = {.begin_ms = 10000, .end_ms = 11000};
    add_writes(&column, "issuer/MUNI-77/exposure", 2); /* a stray write does not rename it */
    console_history_add_take(history, &column);
    map = heat_map("", "");
    expect_hottest(map, 0, "issuer/MUNI-77/", false, 1);
    cJSON_Delete(map);
}

Test(console, who_asks_without_end_gets_a_fifth_of_the_time) {
    const uint64_t answer_us = 80000, begin_us = 3600000000, end_us = begin_us + 100000000;
    struct console_budget budget = {0};
    uint64_t worked_us = 0;
    for (uint64_t now_us = begin_us; now_us < end_us; now_us += 1000) {
        if (!console_budget_allows(&budget, now_us)) continue;
        console_budget_spend(&budget, now_us, answer_us);
        now_us += answer_us;
        worked_us += answer_us;
    }
    cr_assert(worked_us >= 20000000 && worked_us <= 20000000 + CONSOLE_BUDGET_BURST_US + answer_us);
}

/* Node 2 tells of all ten seconds, and node 1 of the first two only. */
Test(console, a_wide_column_has_each_nodes_mean_rate_and_highest_memory) {
    for (uint64_t second = 0; second < 10; second++) {
        struct console_column column = {.begin_ms = 1000 * second, .end_ms = 1000 * (second + 1)};
        struct console_node_sample sample = {.node_id = 2,
                                             .told_ms = 1000,
                                             .memory_bytes = second % 7,
                                             .per_s[RANGE_WRITES] = (float)second};
        console_node_samples_add(&column.nodes, &sample);
        sample.node_id = 1;
        if (second < 2) console_node_samples_add(&column.nodes, &sample);
        console_history_add_take(history, &column);
    }
    const struct console_node_samples *wide = &history->tiers[1].ring[0].nodes;
    cr_assert_eq(wide->cap, 2);
    cr_assert_float_eq(console_node_samples_find(wide, 1)->per_s[RANGE_WRITES], 0.5F, 0.001F);
    cr_assert_float_eq(console_node_samples_find(wide, 2)->per_s[RANGE_WRITES], 4.5F, 0.001F);
    cr_assert_eq(console_node_samples_find(wide, 2)->memory_bytes, 6);
    cr_assert_null(console_node_samples_find(wide, 3));
}

/* Routers that come and go under new names, as pods do, must not fill placement's memory. */
Test(console, routers_are_bounded_and_forgotten) {
    struct console_routers routers = {0};
    const uint32_t count = CONSOLE_ROUTERS_MAX + 5;
    char host[16];
    const struct rpc_router_report report = {host, "0.0.0.0:7000", "1", .counts.elapsed_us = 1};
    for (uint32_t i = 0; i < 2 * count; i++) { /* each reports twice */
        snprintf(host, sizeof(host), "%04u", i / 2);
        console_routers_hear(&routers, &report, i / 2);
    }
    cJSON *now = json_object(), *later = json_object();
    const struct placement_page page = {.limit = 1};
    console_add_routers(&routers, page, count, now);
    cr_assert_eq(admin_number(now, "total"), CONSOLE_ROUTERS_MAX);
    cr_assert_str_eq(admin_text(admin_first(now, "routers"), "host"), "0005");
    console_add_routers(&routers, page, CONSOLE_ROUTER_FORGOTTEN_US + count - 2, later);
    cr_assert_eq(admin_number(later, "total"), 1);
    cJSON_Delete(now);
    cJSON_Delete(later);
    console_routers_done(&routers);
}

/* A last report may come twice, or to a member that has had no other. */
Test(console, a_router_that_has_stopped_is_forgotten_at_once) {
    struct console_routers routers = {0};
    struct rpc_router_report report = {"b", "0.0.0.0:7000", "1", .counts.elapsed_us = 1};
    console_routers_hear(&routers, &report, 1);
    report.host = "a";
    console_routers_hear(&routers, &report, 1);
    report.has_stopped = true;
    for (int i = 0; i < 2; i++) {
        console_routers_hear(&routers, &report, 2);
        cr_assert_eq(routers.count, 1);
    }
    console_routers_done(&routers);
}

/* An answer beyond the message's limit would make a contended node look silent. */
Test(console, only_the_longest_waits_are_kept_and_their_keys_are_cut) {
    static const char key[4096];
    struct rpc_lock_waits waits = {0};
    for (uint64_t i = 0; i < 200; i++) {
        const struct range_contention wait = {.waited_us = i * 7 % 200,
                                              .key = slice_make(key, sizeof(key)),
                                              .anchor = SLICE_LITERAL("a")};
        rpc_lock_waits_add(&waits, &wait);
    }
    cr_assert(waits.total == 200 && waits.count == RPC_LOCK_WAITS_MAX);
    for (uint32_t i = 0; i < waits.count; i++) {
        cr_assert_geq(waits.items[i].wait.waited_us, 200 - RPC_LOCK_WAITS_MAX);
        cr_assert_eq(waits.items[i].wait.key.len, RPC_LOCK_WAIT_KEY_BYTES_MAX);
        cr_assert(slice_equal(waits.items[i].wait.anchor, SLICE_LITERAL("a")));
    }
    rpc_lock_waits_done(&waits);
}

/* Colours and combining marks take no column, and Han takes two. */
Test(console, top_cuts_a_line_by_columns_and_between_characters) {
    const struct slice line = SLICE_LITERAL("\033[7müe\u0301東京");
    const size_t bytes_by_columns[] = {4, 6, 9, 9, 12, 12, 15, 15};
    for (uint32_t columns = 0; columns < 8; columns++)
        cr_assert_eq(top_fitting_bytes(line, columns), bytes_by_columns[columns]);
}
