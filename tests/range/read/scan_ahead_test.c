/* The next page of a snapshot scan is read ahead, and given only to a request that would have read
 * the same. */
#include "range/read/internal.h"
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_scan_ahead);

enum { ROWS = 100 };

static struct range_request scan;

static void start(void) {
    solo.config.read_steps_max = 16;
    solo_start();
    scan = solo_scan("a", "b");
    scan.read_mode = RANGE_READ_AT;
    scan.at = solo_write(solo_put_many('a', ROWS, "old"));
}

static const struct range_reply *next_page(void) {
    const struct range_reply *page = solo_ask(scan);
    SOLO_EXPECT(page, RANGE_REPLY_OK);
    *(scan.reverse ? &scan.end : &scan.start) = page->resume;
    return page;
}

/* From here on, only a page that was read ahead is answered. */
static void stall_disk(void) {
    memory_engine_set_cache(solo.engine, 1000, 0);
    solo.disk_held = true;
}

static void resume_disk(void) {
    solo.disk_held = false;
    solo_settle();
}

static void expect_all_rows(bool reverse) {
    scan.reverse = reverse;
    uint32_t count = 0;
    for (bool more = true; more;) {
        const struct range_reply *page = next_page();
        for (uint32_t i = 0; i < page->row_count; i++, count++) {
            const char *key = solo_key('a', reverse ? ROWS - 1 - count : count);
            cr_assert(slice_equal(page->rows[i].key, slice_from_text(key)));
        }
        more = page->more;
        resume_disk();
        stall_disk();
    }
    cr_assert_eq(count, ROWS);
}

Test(range_scan_ahead, every_page_but_the_first_is_ready) {
    start();
    expect_all_rows(false);
}

Test(range_scan_ahead, backwards_too) {
    start();
    expect_all_rows(true);
}

Test(range_scan_ahead, a_librarys_pages_are_read_ahead_once_it_has_asked_for_a_second) {
    start();
    scan.row_limit = 1000;
    next_page();
    cr_assert_null(solo.worker->reads->ahead[0]);
    next_page();
    stall_disk();
    next_page();
    resume_disk();
}

Test(range_scan_ahead, a_request_with_more_room_gets_the_page_and_a_larger_next_one) {
    start();
    scan.byte_limit = 1;
    next_page();
    scan.byte_limit = 0;
    stall_disk();
    cr_assert_eq(next_page()->row_count, 1);
    resume_disk();
    stall_disk();
    cr_assert_gt(next_page()->row_count, 1);
    resume_disk();
}

Test(range_scan_ahead, smaller_pages_are_not) {
    start();
    scan.row_limit = 999;
    next_page();
    next_page();
    cr_assert_null(solo.worker->reads->ahead[0]);
}

Test(range_scan_ahead, an_early_request_waits_for_the_page_and_its_twin_does_not) {
    start();
    solo.disk_held = true;
    next_page();
    const struct range_reply *early = solo_ask(scan);
    SOLO_EXPECT(early, SOLO_WAITS);
    const struct range_reply *twin = next_page();
    resume_disk();
    SOLO_EXPECT(early, RANGE_REPLY_OK);
    cr_assert(early->row_count == twin->row_count && slice_equal(early->resume, twin->resume));
}

Test(range_scan_ahead, a_failed_read_stops_the_node_although_nobody_has_asked) {
    start();
    solo.disk_held = true;
    next_page();
    memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, STATUS_CORRUPTION);
    solo_expect_fatal_in(resume_disk, "scan failed");
}

Test(range_scan_ahead, another_question_does_not_get_the_page) {
    start();
    next_page();
    stall_disk();
    struct range_request others[] = {scan, scan, scan, scan, scan, scan, scan};
    others[0].at--;
    others[1].keys_only = true;
    others[2].reverse = true;
    others[3].row_limit = 1;
    others[4].byte_limit = 1;
    others[5].start = SLICE_LITERAL("a");
    others[6].end = SLICE_LITERAL("c");
    for (size_t i = 0; i < SOLO_COUNT(others); i++)
        SOLO_EXPECT(solo_ask(others[i]), SOLO_WAITS);
    next_page();
    resume_disk();
}

Test(range_scan_ahead, a_write_outdates_the_page) {
    start();
    next_page();
    solo_write(solo_put("c", "new"));
    stall_disk();
    SOLO_EXPECT(solo_ask(scan), SOLO_WAITS);
    resume_disk();
}

Test(range_scan_ahead, a_page_that_nobody_wants_is_dropped) {
    start();
    next_page();
    cr_assert_not_null(solo.worker->reads->ahead[0]);
    solo_run_us(SOLO_SECOND_US);
    cr_assert_null(solo.worker->reads->ahead[0]);
}
