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

static const struct access_lister *lister;
static const struct access_lister nobody;

static void expect_newest_events(uint64_t count, const char *field, const char *wanted) {
    cJSON *object = json_object();
    placement_inspect_events(driver, lister, 0, (struct placement_page){.limit = count}, 0, object);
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
                         "range 8 [\"f\", \"m\") was merged into range 1;"
                         "range 8 was split off range 1 at f;");
    lister = &nobody;
    expect_newest_events(2, "text",
                         "range 8 was merged into range 1;range 8 was split off range 1;");
}

Test(placement_inspect, the_key_of_a_split_is_escaped) {
    driver->planning.survey.settled = true;
    tell(7, "x\033[2J\xff", "", 2);
    expect_newest_events(1, "text", "range 7 was split off range 2 at x\\x1b[2J\\xff;");
}

Test(placement_inspect, the_key_of_a_split_is_shown_as_a_tuple) {
    driver->planning.survey.settled = true;
    tell(7, "\x02tenant", "m", 2);
    expect_newest_events(1, "text", "range 7 was split off range 1 at (\"tenant\"...);");
}

static void name_node(uint64_t node_id, const char *name) {
    buf_assign(&placement_state_node(&driver->state, node_id)->name, slice_from_text(name));
}

/* The range has another leader and other keys by the time that the operator ends. */
Test(placement_inspect, both_events_of_an_operator_say_what_moved_where) {
    struct plan_ended ended = {.operator_ = {.operator_id = 5,
                                             .range_id = 1,
                                             .step_count = 2,
                                             .steps = {{.kind = PLAN_STEP_MOVE, .to = 4, .from = 3},
                                                       {.kind = PLAN_STEP_LEAD, .to = 2}},
                                             .reason = "why"},
                               .end = PLAN_FINISHED};
    name_node(1, "db1");
    name_node(3, "db3");
    tell(1, "", "m", 2);
    placement_event_operator(driver, &ended.operator_, NULL);
    driver->planning.survey.settled = false;
    tell(1, "", "f", 3);
    placement_view_range(&driver->view, 1)->leader_node = 2;
    placement_event_operator(driver, &ended.operator_, &ended);
    struct buf wanted = {0};
    const char *by = plan_scheduler_name(PLAN_BY_HAND);
    const char *work = "range 1 [\"\", \"m\"): move a replica from node db3 to node 4, then move "
                       "the lead from node db1 to node 2";
    buf_printf(&wanted, "operator 5 (%s) ended on %s; finished;", by, work);
    buf_printf(&wanted, "operator 5 (%s) began on %s; why;", by, work);
    expect_newest_events(2, "text", buf_text(&wanted));
    expect_newest_events(2, "from_node", "3;3;");
    lister = &nobody;
    buf_clear(&wanted);
    buf_printf(&wanted, "operator 5 (%s) ended on range 1%s; finished;", by, strchr(work, ':'));
    expect_newest_events(1, "text", buf_text(&wanted));
    buf_done(&wanted);
}

Test(placement_inspect, an_event_has_the_name_of_its_node) {
    name_node(2, "db2");
    placement_event_node_started(driver, 2);
    expect_newest_events(1, "text", "node db2 has started;");
}

Test(placement_inspect, a_prefix_is_found_in_the_busiest_of_its_ranges) {
    name_node(1, "db1");
    tell(7, "m", "p/q/5", 2);
    tell(8, "p/q/5", "p/q0", 2);
    tell(9, "p/q0", "", 2);
    placement_view_range(&driver->view, 8)->writes_per_s = 10;
    placement_view_range(&driver->view, 9)->writes_per_s = 20;
    struct placement_whereabouts found =
        placement_inspect_keys(driver, SLICE_LITERAL("p/q/"), true);
    cr_assert(found.first == 1 && found.count == 2 && found.range_id == 8);
    cr_assert(found.leader_node == 1 && slice_equal(found.leader_name, SLICE_LITERAL("db1")));
    found = placement_inspect_keys(driver, SLICE_LITERAL("p/q/"), false);
    cr_assert(found.first == 1 && found.count == 1 && found.range_id == 7);
}

Test(placement_inspect, the_ring_keeps_the_newest_events) {
    for (uint64_t i = 1; i <= 3 * PLACEMENT_EVENTS_MAX; i++)
        placement_event_leader(driver, i);
    cJSON *object = json_object();
    placement_inspect_events(driver, lister, 0,
                             (struct placement_page){PLACEMENT_EVENTS_MAX - 1, 5}, 0, object);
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
    expect_found((struct placement_range_search){.range_id = 5}, "5;");
    expect_found((struct placement_range_search){.range_id = 6}, "");
    expect_found((struct placement_range_search){.node_id = 4}, "");
    expect_found((struct placement_range_search){.order = PLACEMENT_BY_ID,
                                                 .descending = true,
                                                 .page = {1, 2}},
                 "5;2;");
    cJSON *object = json_object();
    placement_inspect_keyspace(driver, lister, 3, object);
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
