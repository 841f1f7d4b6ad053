/* The map that release 0.2.0 gets of ranges that begin at reserved keys. */
#include "tests/placement/harness/calls.h"

TestSuite(placement_spread, .init = calls_begin, .fini = calls_end);

static uint8_t bound[PLACEMENT_KEY_BYTES_MAX + 1];

/* Range 2 ends at a reserved key, and range 9 begins there. */
static void split_at_a_reserved_key(void) {
    memset(bound, 0xff, sizeof(bound));
    bound[PLACEMENT_KEY_BYTES_MAX] = 't';
    struct placement_descriptor left = driver->state.ranges[1].descriptor;
    left.epoch.span_version++;
    struct placement_descriptor right = left;
    right.range_id = 9;
    left.end = right.start = (struct buf){.data = bound, .len = sizeof(bound)};
    call_as_leader(1, &left);
    call_as_leader(1, &right);
}

static struct placement_range_map page(struct placement_ranges_query query) {
    struct placement_range_map map;
    cr_assert_eq(placement_driver_ranges(driver, group.now_us, &query, &map), STATUS_OK);
    return map;
}

Test(placement_spread, every_page_for_a_released_program_ends_with_an_endless_range) {
    split_at_a_reserved_key();
    cr_assert_eq(page((struct placement_ranges_query){0}).range_count, 3);
    const struct slice beyond = slice_make(bound, sizeof(bound));
    struct placement_ranges_query queries[] = {
        {0},
        {.limit = 2},
        {.start = beyond},
        {.before = true, .limit = 1},
        {.start = beyond, .before = true, .limit = 1},
        {.range_id = 2},
    };
    for (size_t i = 0; i < COUNT(queries); i++) {
        queries[i].released = true;
        struct placement_range_map map = page(queries[i]);
        cr_assert(map.range_count > 0 && !map.more, "query %zu", i);
        const struct placement_descriptor *last = map.ranges[map.range_count - 1].descriptor;
        cr_assert(last->range_id == 2 && last->end.len == 0, "query %zu", i);
    }
    const struct placement_ranges_query hidden = {.range_id = 9, .released = true};
    struct placement_range_map map;
    cr_assert_eq(placement_driver_ranges(driver, group.now_us, &hidden, &map), STATUS_INVALID);
}
