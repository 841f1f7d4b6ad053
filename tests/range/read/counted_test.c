/* A count is remembered for the state that it was made of, and for no other. */
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_counted);

enum { ROWS = 100 };

static uint32_t requests;

static uint64_t start(void) {
    solo.config.read_steps_max = 16;
    solo_start();
    return solo_write(solo_put_many('a', ROWS, "value"));
}

static uint64_t count(const char *first, const char *end, uint64_t at) {
    struct range_request scan = solo_scan(first, end);
    scan.read_mode = RANGE_READ_AT;
    scan.at = at;
    scan.count_only = true;
    uint64_t sum = 0;
    for (requests = 1;; requests++) {
        const struct range_reply *reply = solo_ask(scan);
        SOLO_EXPECT(reply, RANGE_REPLY_OK);
        sum += reply->count;
        if (!reply->more) return sum;
        scan.start = reply->resume;
    }
}

Test(range_counted, a_repeat_takes_one_request_until_the_range_is_written) {
    uint64_t before = start();
    cr_assert_eq(count("a", "b", RANGE_AT_NOW), ROWS);
    cr_assert_gt(requests, 1);
    cr_assert_eq(count("a", "b", RANGE_AT_NOW), ROWS);
    cr_assert_eq(requests, 1);
    (void)solo_write(solo_put_many('a', ROWS + 1, "value"));
    cr_assert_eq(count("a", "b", RANGE_AT_NOW), ROWS + 1);
    cr_assert_eq(count("a", "b", before), ROWS);
    cr_assert_eq(requests, 1);
}

Test(range_counted, other_bounds_get_their_own_counts) {
    uint64_t at = start();
    cr_assert_eq(count("a", solo_key('a', 60), at), 60);
    cr_assert_eq(count("a", solo_key('a', 30), at), 30);
    cr_assert_eq(count("a", "b", at), ROWS);
    cr_assert_eq(count(solo_key('a', 10), "b", at), ROWS - 10);
}

Test(range_counted, so_is_a_count_from_the_disk) {
    uint64_t at = start();
    memory_engine_set_cache(solo.engine, 1000, 0);
    cr_assert_eq(count("a", "b", at), ROWS);
    cr_assert_eq(count("a", "b", at), ROWS);
    cr_assert_eq(requests, 1);
}
