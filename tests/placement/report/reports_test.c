/* What the view keeps of reports that are late, partial or many, and its pages at their edges. */
#include <stdio.h>

#include "base/log.h"
#include "placement/view/view.h"
#include "tests/placement/harness/tables.h"

#define BEAT(...) beat((struct placement_heartbeat_request){__VA_ARGS__})
#define REPORT(node, ...)                    \
    BEAT(.node_id = node, .report_count = 1, \
         .reports = &(struct placement_replica_report){__VA_ARGS__})
#define SILENCE_US 1000u

static struct placement_view view;
static struct placement_descriptor descriptor;
static struct placement_view_range *first;

static const struct placement_descriptor *described(uint64_t id, const char *start, const char *end,
                                                    uint64_t span_version) {
    placement_descriptor_done(&descriptor);
    descriptor = (struct placement_descriptor){.range_id = id,
                                               .start = buf_from_slice(slice_from_text(start)),
                                               .end = buf_from_slice(slice_from_text(end)),
                                               .epoch = {1, span_version},
                                               .next_replica_id = 2,
                                               .replica_count = 1,
                                               .replicas = {{1, 1, PLACEMENT_VOTER}}};
    return &descriptor;
}

static void setup(void) {
    log_set_level(LOG_NONE);
    placement_view_init(&view, 1);
    placement_view_learn(&view, described(1, "", "m", 2));
    placement_view_learn(&view, described(2, "m", "", 2));
    first = placement_view_range(&view, 1);
}

static void teardown(void) {
    placement_view_check(&view);
    placement_view_done(&view);
    placement_descriptor_done(&descriptor);
}

TestSuite(placement_reports, .init = setup, .fini = teardown);

static void beat(struct placement_heartbeat_request request) {
    placement_view_merge(&view, &request, 2);
    placement_view_check(&view);
}

static struct placement_range_map page(struct placement_ranges_query query) {
    struct placement_range_map map = {0};
    placement_view_page(&view, &query, 2, SILENCE_US, &map);
    return map;
}

Test(placement_reports, only_the_present_leader_speaks_for_the_range) {
    REPORT(1, .range_id = 1, .term = 5, .leads = true, .data_bytes = 7);
    uint64_t version = view.version;
    REPORT(1, .range_id = 1, .term = 5, .leads = true, .data_bytes = 8);
    REPORT(2, .range_id = 1, .term = 4, .leads = true, .data_bytes = 9);
    REPORT(2, .range_id = 1, .term = 6);
    REPORT(1, .range_id = 1, .term = 4);
    BEAT(.node_id = 2, .complete = true);
    cr_assert(first->leader_node == 1 && first->data_bytes == 8 && view.version == version);
    REPORT(1, .range_id = 1, .term = 5);
    REPORT(2, .range_id = 1, .term = 4, .leads = true);
    cr_assert_eq(first->leader_node, 0);
    cr_assert_eq(page((struct placement_ranges_query){.since = version}).range_count, 1);
    cr_assert_eq(page((struct placement_ranges_query){.since = view.version}).range_count, 0);
    REPORT(1, .range_id = 1, .term = 5, .leads = true);
    cr_assert_eq(first->leader_node, 1);
}

Test(placement_reports, the_holder_that_was_heard_longest_ago_makes_room) {
    for (uint64_t node = 1; node <= PLACEMENT_REPLICAS_MAX; node++)
        REPORT(node, .range_id = 1);
    REPORT(1, .range_id = 1);
    REPORT(PLACEMENT_REPLICAS_MAX + 1, .range_id = 1);
    for (uint64_t node = 1; node <= PLACEMENT_REPLICAS_MAX + 1; node++)
        cr_assert_eq(placement_view_holds(&view, 1, node), node != 2);
}

Test(placement_reports, a_holder_that_goes_leaves_the_reports_of_others_whole) {
    REPORT(1, .range_id = 1, .epoch = {1, 1});
    BEAT(.node_id = 2, .complete = true, .more = true);
    REPORT(2, .range_id = 1, .epoch = {1, 2});
    BEAT(.node_id = 1, .gone_count = 2, .gone = (uint64_t[]){9, 1});
    BEAT(.node_id = 2, .complete = true, .part = 1);
    cr_assert(!placement_view_holds(&view, 1, 1) && placement_view_holds(&view, 1, 2));
    cr_assert_eq(placement_view_count_current(&view, placement_view_range(&view, 1), 2, SILENCE_US),
                 1);
    BEAT(.node_id = 2, .complete = true);
    REPORT(2, .range_id = 1);
    cr_assert(placement_view_holds(&view, 1, 2));
}

Test(placement_reports, a_current_replica_has_both_versions_and_a_living_node) {
    REPORT(1, .range_id = 1, .epoch = {1, 2});
    REPORT(2, .range_id = 1, .epoch = {2, 2});
    REPORT(3, .range_id = 1, .epoch = {1, 1});
    cr_assert_eq(placement_view_count_current(&view, placement_view_range(&view, 1), 2, SILENCE_US),
                 1);
    cr_assert_eq(placement_view_count_current(&view, placement_view_range(&view, 1), 2 + SILENCE_US,
                                              SILENCE_US),
                 0);
}

Test(placement_reports, a_report_with_a_missing_part_is_not_complete) {
    REPORT(1, .range_id = 1);
    BEAT(.node_id = 1, .complete = true, .more = true);
    BEAT(.node_id = 1, .complete = true, .more = true, .part = 2);
    BEAT(.node_id = 1, .complete = true, .part = 3);
    cr_assert(!placement_view_node(&view, 1)->complete && placement_view_holds(&view, 1, 1));
    BEAT(.node_id = 1, .complete = true, .more = true);
    BEAT(.node_id = 1, .complete = true);
    cr_assert(placement_view_node(&view, 1)->complete && !placement_view_holds(&view, 1, 1));
    cr_assert_eq(placement_view_node(&view, 1)->next_part, 0);
}

Test(placement_reports, a_range_without_descriptor_goes_with_its_last_holder) {
    REPORT(1, .range_id = 9, .epoch = {1, 3});
    BEAT(.node_id = 2, .complete = true);
    cr_assert(placement_view_wants(&view, 9));
    BEAT(.node_id = 1, .complete = true);
    cr_assert(!placement_view_range(&view, 9) && !placement_view_wants(&view, 9));
}

Test(placement_reports, a_late_descriptor_brings_nothing_back) {
    placement_view_learn(&view, described(1, "", "", 3));
    cr_assert_null(placement_view_range(&view, 2));
    REPORT(1, .range_id = 2, .epoch = {1, 2}, .descriptor = described(2, "m", "", 2));
    cr_assert_null(placement_view_range(&view, 2));
    REPORT(1, .range_id = 1, .epoch = {1, 2}, .descriptor = described(1, "", "m", 2));
    cr_assert(first->epoch.span_version == 3 && first->newest_epoch.span_version == 3);
    uint64_t version = view.version;
    placement_view_learn(&view, described(1, "", "", 3));
    cr_assert_eq(view.version, version);
    placement_view_learn(&view, described(5, "", "", 3));
    cr_assert_null(placement_view_range(&view, 5));
}

Test(placement_reports, a_full_view_takes_no_new_range) {
    view.ranges.count = PLACEMENT_RANGES_MAX;
    REPORT(1, .range_id = 9, .epoch = {1, 3});
    placement_view_learn(&view, described(9, "x", "", 3));
    view.ranges.count = 2;
    cr_assert_null(placement_view_range(&view, 9));
}

Test(placement_reports, pages_at_the_edges_of_the_map) {
    cr_assert_eq(
        page((struct placement_ranges_query){.range_id = 1, .start = TEXT("x")}).range_count, 1);
    placement_view_done(&view);
    cr_assert_eq(page((struct placement_ranges_query){.before = true}).range_count, 0);
}

/* A router that scans backwards would otherwise ask for the same page for ever. */
Test(placement_reports, a_page_of_long_keys_is_cut_away_from_what_was_asked_for) {
    char start[PLACEMENT_KEY_BYTES_MAX + 1], end[sizeof(start)];
    for (unsigned id = 100; id < 200; id++) {
        (void)snprintf(start, sizeof(start), "%0*u", PLACEMENT_KEY_BYTES_MAX, id);
        (void)snprintf(end, sizeof(end), "%0*u", PLACEMENT_KEY_BYTES_MAX, id + 1);
        placement_view_learn(&view, described(id, start, end, 3));
    }
    struct placement_range_map map = page((struct placement_ranges_query){0});
    cr_assert(map.more && map.range_count < 100);
    map = page((struct placement_ranges_query){.start = slice_from_text(end), .before = true});
    cr_assert(!map.more && map.range_count < 100);
    cr_assert_eq(map.ranges[map.range_count - 1].descriptor->range_id, 199);
    map = page((struct placement_ranges_query){.before = true});
    cr_assert_eq(map.ranges[map.range_count - 1].descriptor->range_id, 2);
}
