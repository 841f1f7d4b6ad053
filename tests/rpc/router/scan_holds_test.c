/* What a router asks of placement for the pages of scans, and how often. */
#include "rpc/router/scan_holds.h"

#include <criterion/criterion.h>

#include "storage/mvcc.h"

#define SECOND_US UINT64_C(1000000)
#define VERSION (UINT64_C(5000) << MVCC_TS_COUNTER_BITS)

static struct rpc_scan_holds holds;
static uint64_t now_us;
static char asked[16]; /* a letter for each request: 'h' to hold, 'e' for the end */

static void on_ask(void *ctx, const struct control_request *request) {
    cr_assert(request->op == CONTROL_ACQUIRE && history_hold_is_of_scan(&request->hold));
    cr_assert(request->hold.ts == VERSION && strlen(asked) + 1 < sizeof(asked));
    asked[strlen(asked)] = request->hold.progress_ts ? 'e' : 'h';
}

static bool page(const char *goal, bool is_last) {
    const struct router_scan_page served = {
        .version = VERSION, .goal = slice_from_text(goal), .is_last = is_last};
    return rpc_scan_holds_note_page(&holds, &served, now_us);
}

/* The version is a second old from then on. */
static void start(void) {
    holds.ask = on_ask;
    page("a", true);
    now_us = SECOND_US;
}

TestSuite(scan_holds, .init = start);

Test(scan_holds, a_scan_of_one_page_asks_for_nothing) {
    cr_assert(!page("a", true) && !page("a", true));
    cr_assert_str_eq(asked, "");
}

Test(scan_holds, the_end_is_told_when_the_pause_is_over) {
    cr_assert(!page("a", false) && !page("a", false) && page("a", true));
    cr_assert_eq(rpc_scan_holds_tick(&holds, now_us), now_us + SECOND_US);
    cr_assert_str_eq(asked, "h");
    cr_assert_eq(rpc_scan_holds_tick(&holds, now_us + SECOND_US), UINT64_MAX);
    cr_assert_str_eq(asked, "he");
}

Test(scan_holds, scans_of_one_version_end_together) {
    page("a", false);
    page("b", false);
    now_us += SECOND_US;
    page("a", true);
    now_us += SECOND_US;
    page("b", true);
    cr_assert_str_eq(asked, "hhe");
}

/* Its client may then pause for longer than an ended scan is held. */
Test(scan_holds, a_further_scan_takes_the_end_back) {
    page("a", false);
    page("a", true);
    cr_assert(page("b", false));
    cr_assert_eq(rpc_scan_holds_tick(&holds, now_us + SECOND_US), UINT64_MAX);
    cr_assert_str_eq(asked, "eh");
}

/* An empty `next`: it is the last page. */
static void turn(const char *from, const char *next) {
    const struct router_scan_page served = {.version = VERSION,
                                            .from = slice_from_text(from),
                                            .next = slice_from_text(next),
                                            .is_last = !next[0]};
    now_us += SECOND_US;
    cr_assert_not(rpc_scan_holds_note_page(&holds, &served, now_us));
}

Test(scan_holds, two_scans_of_the_same_keys_end_together) {
    turn("a", "b");
    turn("a", "b");
    turn("b", "c");
    turn("c", "");
    turn("b", "c");
    turn("c", "");
    cr_assert_str_eq(asked, "hhhhe");
}
