/* What the console reads of placement: events, and ranges by search. */
#include <stdio.h>

#include "placement/report/admin_ranges.h"
#include "placement/report/inspect.h"
#include "tests/placement/harness/calls.h"

TestSuite(placement_inspect, .init = calls_begin, .fini = calls_end);

static void tell(uint64_t range_id, const char *start, const char *end, uint64_t span_version) {
    struct placement_descriptor descriptor = {
        .range_id = range_id,
        .start = buf_from_slice(slice_from_text(start)),
        .end = buf_from_slice(slice_from_text(end)),
        .epoch = {1, span_version},
        .next_replica_id = 4,
        .replica_count = 3,
        .replicas = {{1, 1, PLACEMENT_VOTER}, {2, 2, PLACEMENT_VOTER}, {3, 3, PLACEMENT_VOTER}},
    };
    call_as_leader(1, &descriptor);
    placement_descriptor_done(&descriptor);
}

/* The values of one field, each followed by a semicolon. Frees `object`. */
static void expect_listed(cJSON *object, const char *list, const char *field, const char *wanted) {
    struct buf found = {0};
    const cJSON *item;
    cJSON_ArrayForEach(item, cJSON_GetObjectItem(object, list)) {
        buf_printf(&found, "%s;", cJSON_GetObjectItem(item, field)->valuestring);
    }
    buf_append_byte(&found, 0);
    cr_assert_str_eq((char *)found.data, wanted);
    buf_done(&found);
    cJSON_Delete(object);
}

static void expect_newest_events(uint64_t count, const char *field, const char *wanted) {
    cJSON *object = json_object();
    placement_inspect_events(driver, 0, (struct placement_page){.limit = count}, 0, object);
    expect_listed(object, "events", field, wanted);
}

Test(placement_inspect, splits_and_merges_are_told_once_and_not_while_the_map_is_learnt) {
    uint64_t before = driver->events.count;
    driver->planning.survey.settled = false;
    tell(7, "x", "", 2);
    cr_assert_eq(driver->events.count, before);
    driver->planning.survey.settled = true;
    for (int repeated = 0; repeated < 2; repeated++) {
        tell(1, "", "f", 2);
        tell(8, "f", "m", 2);
    }
    tell(1, "", "m", 3);
    tell(8, "f", "m", 2); /* late */
    cr_assert_eq(driver->events.count, before + 2);
    expect_newest_events(2, "text",
                         "range 8 was merged into range 1;range 8 was split off range 1 at f;");
}

Test(placement_inspect, the_key_of_a_split_is_escaped) {
    driver->planning.survey.settled = true;
    tell(7, "x\033[2J\xff", "", 2);
    expect_newest_events(1, "text", "range 7 was split off range 2 at x\\x1b[2J\\xff;");
}

Test(placement_inspect, the_ring_keeps_the_newest_events) {
    for (uint64_t i = 1; i <= 3 * PLACEMENT_EVENTS_MAX; i++)
        placement_event_leader(driver, i);
    cJSON *object = json_object();
    placement_inspect_events(driver, 0, (struct placement_page){PLACEMENT_EVENTS_MAX - 1, 5}, 0,
                             object);
    expect_listed(object, "events", "text", "member 2049 leads placement;");
}

static void expect_found(struct placement_range_search search, const char *ids) {
    cJSON *object = json_object();
    if (search.page.limit == 0) search.page.limit = 10;
    placement_inspect_ranges(driver, &search, object);
    expect_listed(object, "ranges", "id", ids);
}

Test(placement_inspect, ranges_are_searched_sorted_and_paged) {
    tell(9, "fox", "m", 2);
    tell(5, "ox", "", 2);
    expect_found((struct placement_range_search){0}, "1;9;2;5;");
    expect_found((struct placement_range_search){.text = TEXT("goat")}, "9;");
    expect_found((struct placement_range_search){.text = TEXT("ox")}, "9;5;");
    expect_found((struct placement_range_search){.text = TEXT("5")}, "1;5;");
    expect_found((struct placement_range_search){.node_id = 4}, "");
    expect_found((struct placement_range_search){.order = PLACEMENT_BY_ID,
                                                 .descending = true,
                                                 .page = {1, 2}},
                 "5;2;");
    cJSON *object = json_object();
    placement_inspect_keyspace(driver, 3, object);
    expect_listed(object, "segments", "end", "m;;");
}

/* Else one search reads 4 KiB of each of 100,000 ranges, on the thread that gives out timestamps.
 */
Test(placement_inspect, a_search_reads_only_the_head_of_a_long_key) {
    char start[200];
    (void)snprintf(start, sizeof(start), "x%0124dheadtail", 0);
    tell(9, start, "", 2);
    expect_found((struct placement_range_search){.text = TEXT("hea")}, "1;9;");
    expect_found((struct placement_range_search){.text = TEXT("head")}, "1;");
    expect_found((struct placement_range_search){.text = slice_from_text(start)}, "9;");
}

/* The replicas are all in one zone, and a fourth node is in another. */
Test(placement_inspect, sorting_very_many_ranges_does_not_try_every_node_for_each) {
    struct plan_node nodes[4];
    for (uint32_t i = 0; i < 4; i++)
        nodes[i] = (struct plan_node){.node_id = i + 1, .alive = true, .places = {1 + i / 3}};
    struct plan_rule rule = {.replicas = 3, .spread_over = 1};
    const struct plan_view view = {.nodes = nodes, .node_count = 4, .rules = &rule};
    struct placement_survey survey = placement_ranges_survey(driver);
    tell(9, "x", "", 2);
    const struct placement_spans *spans = &driver->view.spans;
    const struct placement_descriptor *descriptor = &spans->pieces[spans->count - 1]->descriptor;
    struct plan_range row = placement_range_row(driver, &survey, descriptor);
    cr_assert_gt(placement_range_severity(&view, &row, descriptor, 1000), 0);
    cr_assert_eq(placement_range_severity(&view, &row, descriptor, 1000000), 0);
    placement_survey_done(&survey);
}

/* A replica moves from node 3 to node 4. Two of the four nodes are dead in each case. */
Test(placement_inspect, a_moving_range_needs_a_majority_of_each_half) {
    const struct placement_descriptor moving = {
        .joint = true,
        .replica_count = 4,
        .replicas = {{1, 1, PLACEMENT_VOTER},
                     {2, 2, PLACEMENT_VOTER},
                     {3, 3, PLACEMENT_VOTER_OUTGOING},
                     {4, 4, PLACEMENT_VOTER_INCOMING}},
    };
    struct plan_range row = {.replica_count = 4};
    for (uint32_t i = 0; i < 4; i++)
        row.replicas[i] = (struct plan_replica){i, PLAN_CHANGING};
    for (uint32_t other = 1; other < 4; other++) {
        struct plan_node nodes[4] = {{.alive = true}};
        struct plan_rule rule = {.replicas = 3};
        const struct plan_view view = {.nodes = nodes, .node_count = 4, .rules = &rule};
        nodes[other].alive = true;
        cr_assert_eq(placement_range_availability(&view, &row, &moving),
                     other == 1 ? PLACEMENT_UNDER_REPLICATED : PLACEMENT_NO_MAJORITY);
    }
}
