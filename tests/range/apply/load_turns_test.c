/* While others write, the tables of loads go in one at a time. Time stands still in solo_settle. */
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_load_turns);

struct loads {
    const struct range_reply *first, *second;
};

static struct loads load_two_ranges(const char *written_key) {
    solo.config.load_bytes_min = 1000;
    solo_start();
    for (unsigned i = 0; written_key && i < 20; i++)
        solo_write(solo_put(written_key, "1"));
    const struct loads loads = {solo_send(solo_put_many('a', 200, "value")),
                                solo_send(solo_put_many('h', 200, "value"))};
    solo_settle();
    SOLO_EXPECT(loads.first, RANGE_REPLY_OK);
    return loads;
}

Test(range_load_turns, a_table_waits_while_others_write) {
    const struct loads loads = load_two_ranges("z");
    SOLO_EXPECT(loads.second, SOLO_WAITS);
    solo_write(solo_put("z", "2"));
    solo_run_us(100000);
    SOLO_EXPECT(loads.second, RANGE_REPLY_OK);
}

Test(range_load_turns, loads_alone_do_not_wait) {
    SOLO_EXPECT(load_two_ranges(NULL).second, RANGE_REPLY_OK);
}

Test(range_load_turns, the_writers_of_its_own_range_do_not_wait_for_a_rest) {
    SOLO_EXPECT(load_two_ranges("hz").second, RANGE_REPLY_OK);
}

static bool takes_loads(void) {
    struct range_request scan = solo_scan("a", "b");
    scan.is_ordered = true;
    const struct range_reply *page = solo_ask(scan);
    SOLO_EXPECT(page, RANGE_REPLY_OK);
    return page->takes_loads;
}

Test(range_load_turns, a_node_advises_against_loads_while_others_write_steadily) {
    solo_start();
    solo_write(solo_put("z", "1"));
    cr_assert(takes_loads());
    for (unsigned i = 0; i < 20; i++)
        solo_write(solo_put("z", "1"));
    cr_assert_not(takes_loads());
    solo_run_us(1100000);
    cr_assert(takes_loads());
}
