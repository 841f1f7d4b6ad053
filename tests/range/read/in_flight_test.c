/* A get waits for the writes of its key that may have a timestamp, and for no others. */
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_in_flight);

static const struct range_reply *get(const char *key) {
    return solo_ask(solo_get(key, RANGE_READ_LINEARIZABLE));
}

static void expect_value(const struct range_reply *reply, const char *value) {
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert(slice_equal(reply->rows[0].value, slice_from_text(value)));
}

static void start_with_old_values(void) {
    solo_start();
    solo_write(solo_put("a", "old"));
    solo_write(solo_put("b", "old"));
}

Test(range_in_flight, a_get_waits_from_the_request_for_the_timestamp_on) {
    start_with_old_values();
    solo.oracle_held = true;
    solo_ask(solo_put("a", "new"));
    const struct range_reply *written = get("a");
    SOLO_EXPECT(written, SOLO_WAITS);
    expect_value(get("b"), "old");
    solo_resume();
    expect_value(written, "new");
}

Test(range_in_flight, an_ordered_scan_waits_for_a_key_that_does_not_exist_yet) {
    start_with_old_values();
    solo.oracle_held = true;
    solo_ask(solo_put("aa", "new"));
    struct range_request scan = solo_scan("a", "c");
    scan.is_ordered = true;
    const struct range_reply *page = solo_ask(scan);
    SOLO_EXPECT(page, SOLO_WAITS);
    solo_resume();
    SOLO_EXPECT(page, RANGE_REPLY_OK);
    cr_assert_eq(page->row_count, 3);
}

Test(range_in_flight, a_get_waits_for_the_log_although_the_writer_has_given_up) {
    start_with_old_values();
    solo_ignore(RAFT_MSG_APPEND);
    struct range_request put = solo_put("a", "new");
    put.timeout_us = 5 * SOLO_TICK_US;
    const struct range_reply *outcome = solo_ask(put);
    solo_run_us(10 * SOLO_TICK_US);
    SOLO_EXPECT(outcome, RANGE_REPLY_UNKNOWN);
    const struct range_reply *written = get("a");
    SOLO_EXPECT(written, SOLO_WAITS);
    expect_value(get("b"), "old");
    solo_resume();
    solo_run_us(SOLO_SECOND_US);
    expect_value(written, "new");
}

Test(range_in_flight, a_large_write_holds_up_the_gets_of_its_last_key) {
    start_with_old_values();
    solo.oracle_held = true;
    solo_ask(solo_put_many('a', 50, "new"));
    const struct range_reply *written = get(solo_key('a', 49));
    SOLO_EXPECT(written, SOLO_WAITS);
    solo_resume();
    expect_value(written, "new");
}

Test(range_in_flight, gets_go_on_while_placement_is_away_and_writers_keep_trying) {
    start_with_old_values();
    solo.oracle_held = true;
    const struct range_reply *outcome = solo_ask(solo_put("a", "new"));
    const struct range_reply *first = get("a");
    solo_run_us(RANGE_TIMESTAMP_PATIENCE_US + (2 * SOLO_TICK_US));
    SOLO_EXPECT(outcome, RANGE_REPLY_UNAVAILABLE);
    expect_value(first, "old");
    solo_send(solo_put("a", "new"));
    expect_value(get("a"), "old");
}

Test(range_in_flight, a_write_in_the_log_holds_up_gets_at_the_next_worker) {
    solo.config.workers = 2;
    start_with_old_values();
    solo_ignore(RAFT_MSG_APPEND);
    solo_ask(solo_put("a", "new"));
    solo_migrate(SOLO_LEFT);
    const struct range_reply *written = get("a");
    SOLO_EXPECT(written, SOLO_WAITS);
    solo_resume();
    solo_run_us(SOLO_SECOND_US);
    expect_value(written, "new");
}

Test(range_in_flight, the_writes_of_a_neighbour_hold_up_no_get_of_a_stuck_range) {
    start_with_old_values();
    solo_ignore(RAFT_MSG_APPEND);
    solo_ask(solo_put("a", "new"));
    solo_ask(solo_put_many('h', 5000, "new"));
    unsigned waiting = 0;
    for (unsigned i = 0; i < 50; i++)
        waiting += (int)get(solo_key('c', i))->code == SOLO_WAITS;
    cr_assert_leq(waiting, 2);
}

Test(range_in_flight, a_deposed_leader_sends_on_the_gets_that_wait_for_its_log) {
    start_with_old_values();
    solo_ignore(RAFT_MSG_APPEND);
    solo_ask(solo_put("a", "new"));
    const struct range_reply *written = get("a");
    solo_depose(SOLO_LEFT);
    SOLO_EXPECT(written, RANGE_REPLY_NOT_LEADER);
}
