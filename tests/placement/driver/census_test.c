/* What a cluster with many ranges is asked again and again costs no walk over all of them. */
#include <criterion/criterion.h>

#include "placement/report/status_print.h"
#include "tests/placement/harness/calls.h"

#define RANGES 40U

TestSuite(placement_census, .init = calls_begin, .fini = calls_end);

static void assert_same_json(const struct placement_status *summary) {
    struct buf quick = {0};
    struct buf exact = {0};
    struct placement_status status;
    json_print_take(&quick, placement_status_json(summary));
    placement_driver_status(driver, group.now_us, &status);
    json_print_take(&exact, placement_status_json(&status));
    cr_assert_str_eq(buf_text(&quick), buf_text(&exact));
    buf_done(&quick);
    buf_done(&exact);
}

/* Nodes 2 and 3 fall silent, and with them the majority of some ranges. */
Test(placement_census, a_summary_says_what_a_walk_would) {
    struct placement_status summary;
    group_reset(&group, 3, 5, RANGES);
    group_give_birth(&group, 5);
    driver = group.members[0].driver;
    driver->config.slice_ranges = 3;
    for (uint32_t second = 0; second < 12; second++) {
        for (uint64_t node_id = 1; node_id <= 5; node_id++)
            if (node_id != 2 && node_id != 3) group_beat(&group, node_id);
        group_run(&group, 1000000);
    }
    placement_driver_summary(driver, group.now_us, &summary);
    cr_assert_eq(summary.range_count, RANGES);
    cr_assert_eq(summary.ranges_left_out, RANGES * 3 / 5);
    assert_same_json(&summary);
}
