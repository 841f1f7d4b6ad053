/* A node advises against loads while others write steadily. Time stands still in solo_settle. */
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_writers);

static bool takes_loads(void) {
    struct range_request scan = solo_scan("a", "b");
    scan.is_ordered = true;
    const struct range_reply *page = solo_ask(scan);
    SOLO_EXPECT(page, RANGE_REPLY_OK);
    return page->takes_loads;
}

Test(range_writers, count_while_they_write_steadily) {
    solo_start();
    solo_write(solo_put("z", "1"));
    cr_assert(takes_loads());
    for (unsigned i = 0; i < 20; i++)
        solo_write(solo_put("z", "1"));
    cr_assert_not(takes_loads());
    solo_run_us(1100000);
    cr_assert(takes_loads());
}

Test(range_writers, do_not_include_the_batches_of_a_bulk_put) {
    solo_start();
    for (unsigned i = 0; i < 20; i++) {
        solo_write(solo_put_many('z', 1000, "1"));
        solo_write(solo_put_many('z', 50, solo_text('v', 20000)));
    }
    cr_assert(takes_loads());
}
