/* When a read is served, and exactly what it shows. */
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_serving);

/* "a=1 b=2 >c": the rows, and where it goes on. A zero byte reads as '0'. */
static void expect_rows(const struct range_reply *reply, const char *expected) {
    struct buf text = {0};
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        buf_append(&text, reply->rows[i].key);
        buf_append_byte(&text, '=');
        buf_append(&text, reply->rows[i].value);
        buf_append_byte(&text, ' ');
    }
    if (reply->more) buf_append_byte(&text, '>');
    for (uint32_t i = 0; i < reply->resume.len; i++)
        buf_append_byte(&text, reply->resume.data[i] ? reply->resume.data[i] : '0');
    buf_append_byte(&text, 0);
    const char *found = (const char *)solo_keep(&text).data;
    cr_assert_str_eq(found, expected, "\"%s\", not \"%s\"", found, expected);
}

static struct range_request reversed(struct range_request scan) {
    scan.reverse = true;
    return scan;
}

static struct range_request get_many(uint32_t count) {
    struct range_request get = solo_get("a", RANGE_READ_LINEARIZABLE);
    get.key_count = count;
    get.keys = ARENA_NEW_ARRAY(&solo.arena, struct slice, count);
    for (uint32_t i = 0; i < count; i++)
        get.keys[i] = slice_from_text(solo_key('a', i));
    return get;
}

static void put_letters(const char *letters) {
    for (; *letters; letters++)
        solo_write(solo_put(solo_text(*letters, 1), "v"));
}

Test(range_serving, a_scan_keeps_to_its_range_and_its_limits) {
    const uint32_t row = RANGE_ROW_BYTES + 2;
    const struct {
        const char *start, *end;
        uint32_t rows, bytes;
        const char *forward, *backward;
    } cases[] = {{"", "", 0, 0, "g=v h=v i=v ", "i=v h=v g=v "},
                 {"a", "z", 3, 3 * row, "g=v h=v i=v ", "i=v h=v g=v "},
                 {"h", "i", 0, 0, "h=v ", "h=v "},
                 {"a", "g", 0, 0, "", ""},
                 {"q", "", 0, 0, "", ""},
                 {"i", "h", 0, 0, "", ""},
                 {"", "", 2, 0, "g=v h=v >i", "i=v h=v >h"},
                 {"", "", 0, 3 * row - 1, "g=v h=v >i", "i=v h=v >h"},
                 {"", "", 0, 1, "g=v >h", "i=v >i"}};
    solo_start();
    put_letters("fghipq");
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        struct range_request scan = solo_scan(cases[i].start, cases[i].end);
        scan.range_id = SOLO_MIDDLE;
        scan.row_limit = cases[i].rows;
        scan.byte_limit = cases[i].bytes;
        expect_rows(solo_ask(scan), cases[i].forward);
        expect_rows(solo_ask(reversed(scan)), cases[i].backward);
    }
    struct range_request keys = solo_scan("p", "q");
    keys.keys_only = true;
    expect_rows(solo_ask(keys), "p= ");
    cr_assert_eq(solo_replica(SOLO_RIGHT)->figures.reads_total, 1);
}

Test(range_serving, a_reply_is_bounded_in_bytes_and_leaves_at_once_when_it_is_large) {
    solo.config.read_steps_max = 100000;
    solo_start();
    solo_write(solo_put_many('a', 4, solo_text('x', RANGE_REPLY_BYTES_MAX / 3 - RANGE_ROW_BYTES)));
    struct range_request scan = solo_scan("a", "b");
    scan.byte_limit = UINT32_MAX;
    solo.reply_frames = 0;
    const struct range_reply *got = solo_send(get_many(4));
    cr_assert_eq(solo_ask(scan)->row_count, 2);
    cr_assert_eq(got->row_count, 3);
    cr_assert_eq(solo.reply_frames, 2);
}

Test(range_serving, a_get_pays_steps_for_keys_and_for_bytes) {
    solo.config.read_steps_max = 4 * RANGE_GET_STEPS;
    solo_start();
    for (uint32_t i = 0; i < 3; i++)
        solo_write(solo_put(solo_key('a', i), solo_text((char)('x' + i), 1)));
    solo_write(solo_put(solo_key('a', 1), NULL));
    const struct range_reply *reply = solo_ask(get_many(6));
    expect_rows(reply, "=x = =z = ");
    cr_assert(reply->rows[1].version == 0 && !reply->dated);
    solo_write(solo_put(solo_key('a', 0), solo_text('x', 99 * MVCC_STEP_BYTES)));
    cr_assert_eq(solo_ask(get_many(6))->row_count, 1);
}

Test(range_serving, a_scan_ends_before_a_lock_and_waits_when_it_begins_there) {
    solo_start();
    put_letters("prt");
    uint64_t locked = solo_write(solo_lock("r"));
    expect_rows(solo_ask(solo_scan("p", "")), "p=v >r");
    expect_rows(solo_ask(reversed(solo_scan("p", ""))), "t=v >r0");
    expect_rows(solo_ask(solo_scan("p", "r")), "p=v ");
    expect_rows(solo_ask(reversed(solo_scan("s", ""))), "t=v ");
    struct range_request back = reversed(solo_scan("p", "")), other = solo_scan("r", ""),
                         both = solo_get("p", RANGE_READ_LINEARIZABLE);
    back.end = slice_make("r", 2);
    other.range_id = SOLO_MIDDLE;
    both.keys = (struct slice[]){SLICE_LITERAL("p"), SLICE_LITERAL("r")};
    both.key_count = 2;
    expect_rows(solo_ask(other), "");
    const struct range_reply *replies[] = {solo_ask(solo_scan("r", "")), solo_ask(back),
                                           solo_ask(both)};
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        SOLO_EXPECT(replies[i], SOLO_WAITS);
    solo_write(solo_release("r", locked));
    expect_rows(replies[0], "r=1 t=v ");
    expect_rows(replies[1], "r=1 p=v ");
    expect_rows(replies[2], "=v =1 ");
}

Test(range_serving, a_limit_before_a_lock_says_where_the_scan_goes_on) {
    solo_start();
    put_letters("ab");
    solo_write(solo_lock("c"));
    struct range_request scan = solo_scan("a", "g");
    scan.row_limit = 1;
    expect_rows(solo_ask(scan), "a=v >b");
}

Test(range_serving, a_read_at_a_timestamp_waits_only_for_older_locks) {
    solo_start();
    uint64_t before = solo_write(solo_put("a", "old")), locked = solo_write(solo_lock("a"));
    expect_rows(solo_ask(solo_get_at("a", before)), "=old ");
    const struct range_reply *reply = solo_ask(solo_get_at("a", locked));
    SOLO_EXPECT(reply, SOLO_WAITS);
    solo_write(solo_release("a", locked));
    expect_rows(reply, "=1 ");
    cr_assert(reply->dated && reply->as_of == locked);
}

/* Of "b", which the tests write, and of "a", which they lock. */
static struct range_request stale_get_of_both(void) {
    struct range_request get = solo_get("a", RANGE_READ_STALE);
    get.key_count = 2;
    get.keys = ARENA_NEW_ARRAY(&solo.arena, struct slice, 2);
    get.keys[0] = SLICE_LITERAL("b");
    get.keys[1] = SLICE_LITERAL("a");
    return get;
}

Test(range_serving, a_stale_read_stays_below_locks_unless_that_is_forgotten) {
    solo_start();
    put_letters("ab");
    uint64_t locked = solo_write(solo_lock("a")), last = solo_write(solo_put("b", "new"));
    solo_safe_point(SOLO_LEFT, locked - 1);
    const struct range_reply *reply = solo_ask(stale_get_of_both());
    expect_rows(reply, "=v =v ");
    cr_assert(reply->dated && reply->as_of == locked - 1);
    reply = solo_ask(solo_get("b", RANGE_READ_STALE));
    expect_rows(reply, "=new "); /* the lock holds back only those who read its key */
    cr_assert_eq(reply->as_of, last);
    cr_assert_str_eq(solo_value("a"), "v");
    solo_safe_point(SOLO_LEFT, locked);
    reply = solo_ask(solo_get("b", RANGE_READ_STALE));
    expect_rows(reply, "=new ");
    cr_assert_eq(reply->as_of, last);
    SOLO_EXPECT(solo_ask(solo_get("a", RANGE_READ_STALE)), SOLO_WAITS);
}

Test(range_serving, a_stale_read_is_as_fresh_as_it_asks) {
    solo.config.read_steps_max = RANGE_GET_STEPS;
    solo_start();
    put_letters("ab");
    solo_write(solo_lock("a"));
    solo_run_us(50000);
    solo_write(solo_put("b", "new"));
    struct range_request get = solo_get("b", RANGE_READ_STALE);
    get.max_age_ms = 49;
    expect_rows(solo_ask(get), "=new ");
    solo_depose(SOLO_LEFT);
    expect_rows(solo_ask(get), "=new ");
    get = stale_get_of_both(); /* its steps are spent after the first key */
    get.max_age_ms = 49;
    SOLO_EXPECT(solo_ask(get), RANGE_REPLY_NOT_LEADER);
    get.max_age_ms = 50;
    const struct range_reply *at_once = solo_send(get);
    get.max_age_ms = UINT64_MAX;
    expect_rows(solo_ask(get), "=v "); /* has waited for steps */
    expect_rows(at_once, "=v ");
}

Test(range_serving, history_begins_at_the_safe_point) {
    solo_start();
    uint64_t first = solo_write(solo_put("a", "1")), second = solo_write(solo_put("a", "2"));
    solo_write(solo_put("a", "3"));
    solo_safe_point(SOLO_LEFT, second);
    SOLO_EXPECT(solo_ask(solo_get_at("a", first)), RANGE_REPLY_INVALID);
    expect_rows(solo_ask(solo_get_at("a", second)), "=2 ");
    solo.peers_held = true;
    solo_safe_point(SOLO_LEFT, solo.next_ts + 5);
    const struct range_reply *overtaken = solo_ask(solo_get_at("a", RANGE_AT_NOW));
    solo_resume();
    SOLO_EXPECT(overtaken, RANGE_REPLY_INVALID);
}

Test(range_serving, a_lease_serves_without_a_quorum_until_it_is_over) {
    solo_start();
    solo_run_us(5 * SOLO_TICK_US);
    solo.peers_held = true;
    SOLO_EXPECT(solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE)), RANGE_REPLY_OK);
    SOLO_EXPECT(solo_ask(solo_get("a", RANGE_READ_INDEX)), SOLO_WAITS);
    solo.store->config.lease_reads = false;
    SOLO_EXPECT(solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE)), SOLO_WAITS);
    solo.store->config.lease_reads = true;
    uint64_t before_us = solo.now_us;
    solo.now_us +=
        SOLO_SECOND_US; /* the process stood still behind the driver's look at the clock */
    const struct range_reply *late = solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
    cr_assert(!range_worker_turn(solo.worker, before_us));
    SOLO_EXPECT(late, SOLO_WAITS);
}

Test(range_serving, a_read_waits_until_all_that_was_committed_is_applied) {
    solo.config.apply_round_commands = 1;
    solo_start();
    solo.peers_held = true;
    for (uint32_t i = 0; i < 6; i++)
        solo_send(solo_put("a", solo_text((char)('1' + i), 1)));
    solo_settle();
    solo.peers_held = false;
    solo_deliver();
    solo.peers_held = true;
    const struct range_reply *reply = solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
    solo_turn();
    solo_depose(SOLO_LEFT); /* it has its index */
    expect_rows(reply, "=6 ");
}

Test(range_serving, an_answer_of_the_quorum_serves_only_reads_from_before_its_question) {
    const struct range_reply *replies[RANGE_READ_ROUNDS_MAX + 2];
    uint64_t contexts[SOLO_COUNT(replies)];
    solo_start();
    solo_ignore(RAFT_MSG_HEARTBEAT);
    for (size_t i = 0; i < SOLO_COUNT(replies); i++) {
        replies[i] = solo_ask(solo_get("a", RANGE_READ_INDEX));
        contexts[i] = solo.peers[2].last.context;
    }
    solo_message(SOLO_LEFT, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT_RESPONSE,
                                                  .term = solo_status(SOLO_LEFT).term,
                                                  .context = contexts[1]});
    solo_settle();
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        SOLO_EXPECT(replies[i], i <= 1 ? RANGE_REPLY_OK : SOLO_WAITS);
    solo_resume();
    solo_run_us(5 * SOLO_TICK_US);
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        SOLO_EXPECT(replies[i], RANGE_REPLY_OK);
    cr_assert(list_empty(&solo.worker->reads->reading));
    solo_ignore(RAFT_MSG_HEARTBEAT);
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        replies[i] = solo_ask(solo_get("a", RANGE_READ_INDEX));
    solo_depose(SOLO_LEFT);
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        SOLO_EXPECT(replies[i], RANGE_REPLY_NOT_LEADER);
}

Test(range_serving, a_read_that_waited_through_a_split_is_sent_back) {
    solo_start();
    solo.peers_held = true;
    solo_ask((struct range_request){
        .kind = RANGE_SPLIT, .range_id = SOLO_LEFT, .split_key = SLICE_LITERAL("c")});
    const struct range_reply *reply = solo_ask(solo_get("e", RANGE_READ_INDEX));
    solo_resume();
    SOLO_EXPECT(reply, RANGE_REPLY_STALE_EPOCH);
}

Test(range_serving, a_read_at_a_timestamp_waits_for_the_log_and_asks_no_more_than_it_must) {
    solo_start();
    uint64_t applied = solo_write(solo_put("a", "1"));
    solo.peers_held = true;
    solo_ask(solo_put("a", "2"));
    solo.oracle_held = true;
    expect_rows(solo_ask(solo_get_at("a", applied)), "=1 ");
    const struct range_reply *reply = solo_ask(solo_get_at("a", applied + 1));
    SOLO_EXPECT(reply, SOLO_WAITS);
    cr_assert_eq(solo.timestamps_wanted[0], 0);
    solo_resume();
    expect_rows(reply, "=2 ");
    SOLO_EXPECT(solo_ask(solo_get_at("a", solo.next_ts)), RANGE_REPLY_OK);
    SOLO_EXPECT(solo_ask(solo_get_at("a", solo.next_ts + 1)), RANGE_REPLY_INVALID);
}

Test(range_serving, now_is_a_timestamp_that_was_asked_for_after_the_read_came) {
    solo_start();
    solo.oracle_held = true;
    const struct range_reply *write = solo_ask(solo_put("a", "1")),
                             *read = solo_ask(solo_get_at("a", RANGE_AT_NOW));
    solo_resume();
    solo_run_us(SOLO_TICK_US);
    expect_rows(read, "=1 ");
    cr_assert_gt(read->as_of, write->outcome.commit_ts);
}

Test(range_serving, ranges_take_turns_when_reads_are_more_than_a_turn_does) {
    const struct range_reply *crowd[6];
    solo.config.read_steps_max = RANGE_GET_STEPS;
    solo_start();
    for (size_t i = 0; i < SOLO_COUNT(crowd); i++)
        crowd[i] = solo_send(solo_get("a", RANGE_READ_STALE));
    const struct range_reply *other = solo_send(solo_get("h", RANGE_READ_STALE));
    solo_turn();
    for (size_t i = 0; i < SOLO_COUNT(crowd); i++)
        SOLO_EXPECT(crowd[i], i < 2 ? RANGE_REPLY_OK : SOLO_WAITS);
    const struct range_reply *newcomer = solo_send(solo_get("a", RANGE_READ_STALE));
    solo_turn();
    SOLO_EXPECT(other, RANGE_REPLY_OK);
    SOLO_EXPECT(crowd[2], RANGE_REPLY_OK);
    SOLO_EXPECT(newcomer, SOLO_WAITS);
    solo_settle();
    SOLO_EXPECT(newcomer, RANGE_REPLY_OK);
}

Test(range_serving, reads_and_appends_do_not_wait_for_the_disk) {
    solo.config.read_steps_max = RANGE_GET_STEPS;
    solo_start();
    solo_propose(SOLO_MIDDLE, SLICE_EMPTY);
    solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
    const struct range_reply *reply = solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
    solo.peers[2].frames = 0;
    cr_assert(range_worker_turn(solo.worker, solo.now_us));
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert_eq(solo.peers[2].frames, 1);
}

static void serve_with_fault(enum status fault) {
    solo_start();
    uint64_t written = solo_write(solo_put("a", "1"));
    solo_write(solo_put("h", "1"));
    range_effects_forget(solo_replica(SOLO_MIDDLE));
    const struct {
        struct range_request request;
        const char *words;
    } cases[] = {{solo_get("a", RANGE_READ_LINEARIZABLE), "read"},
                 {solo_scan("a", "b"), "scan"},
                 {solo_watch("a", "b", written - 1), "read for a watch"},
                 {solo_watch("h", "i", 0), "scan for a watch"}};
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        solo_send(cases[i].request);
        memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, fault);
        solo_expect_fatal(cases[i].words);
        memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, STATUS_OK);
        solo_settle();
    }
}

Test(range_serving, a_failure_of_the_engine_is_never_taken_for_an_absent_key) {
    serve_with_fault(STATUS_IO);
}

Test(range_serving, corruption_is_never_taken_for_an_absent_key) {
    serve_with_fault(STATUS_CORRUPTION);
}

/* Of the key "a", by a transaction that `name` tells from others. */
static uint64_t escrow(const char *name, enum txn_phase phase, uint64_t commit_ts) {
    struct txn_op add = {
        .kind = TXN_OP_ADD, .escrow = true, .key = SLICE_LITERAL("a"), .delta = 1, .maximum = 9};
    struct txn_part part = {.phase = phase,
                            .id = {{(uint8_t)name[0]}},
                            .anchor = SLICE_LITERAL("zz"),
                            .key = add.key,
                            .from = add.key,
                            .commit_ts = commit_ts};
    return solo_write(solo_command(
        (struct txn_command){.op_count = phase == TXN_PREWRITE, .ops = &add, .part = &part}));
}

Test(range_serving, a_read_does_not_wait_for_escrows_that_came_after_it) {
    solo_start();
    uint64_t first = escrow("first", TXN_PREWRITE, 0);
    const struct range_reply *reply = solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    uint64_t second = escrow("second", TXN_PREWRITE, 0);
    SOLO_EXPECT(reply, SOLO_WAITS);
    escrow("first", TXN_RELEASE, first);
    expect_rows(reply, "=1 ");
    reply = solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    solo_safe_point(SOLO_LEFT, solo.next_ts++); /* beyond the timestamp that the read was given */
    escrow("second", TXN_RELEASE, second);
    expect_rows(reply, "=2 ");
}

Test(range_serving, a_snapshot_scan_leaves_long_pages_to_the_pool_beside_one_writer) {
    solo_start();
    struct range_request scan = solo_scan("a", "b");
    scan.read_mode = RANGE_READ_AT;
    scan.at = solo_write(solo_put_many('a', 1000, "v"));
    solo.peers_held = solo.disk_held = true;
    SOLO_EXPECT(solo_ask(solo_put("h", "v")), SOLO_WAITS);
    const struct range_reply *page = solo_ask(scan);
    SOLO_EXPECT(page, SOLO_WAITS);
    scan.row_limit = 100;
    cr_assert_eq(solo_ask(scan)->row_count, 100, "the worker reads a short one itself");
    solo.disk_held = false;
    solo_resume();
    cr_assert_eq(page->row_count, 1000);
}

Test(range_serving, a_snapshot_scan_takes_short_pages_beside_many_writers) {
    solo_start();
    struct range_request scan = solo_scan("a", "b");
    scan.read_mode = RANGE_READ_AT;
    scan.at = solo_write(solo_put_many('a', 1000, "v"));
    cr_assert_eq(solo_ask(scan)->row_count, 1000);
    solo.peers_held = true;
    for (uint64_t work = 0; work < RANGE_SCAN_SHARE_WORK; work += RANGE_WORK_PER_COMMAND)
        SOLO_EXPECT(solo_ask(solo_put("h", "v")), SOLO_WAITS);
    const struct range_reply *page = solo_ask(scan);
    cr_assert(page->more && page->row_count > 0 && page->row_count <= RANGE_SCAN_SHARE_STEPS);
    solo_resume();
    cr_assert(solo_ask(scan)->more);
    cr_assert_eq(solo_ask(solo_scan("a", "b"))->row_count, 1000, "it has no timestamp to go on at");
    solo_run_us(RANGE_SCAN_SHARE_US);
    cr_assert_eq(solo_ask(scan)->row_count, 1000);
}

Test(range_serving, a_read_that_meets_an_escrow_after_the_leadership_asks_for_no_timestamp) {
    solo.config.read_steps_max = RANGE_GET_STEPS;
    solo_start();
    escrow("first", TXN_PREWRITE, 0);
    for (uint32_t i = 0; i < 4; i++)
        solo_send(solo_get("b", RANGE_READ_LINEARIZABLE));
    const struct range_reply *reply = solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
    solo_turn();
    uint64_t asked = solo.worker->oracle.asked;
    solo_depose(SOLO_LEFT);
    SOLO_EXPECT(reply, RANGE_REPLY_NOT_LEADER);
    cr_assert_eq(solo.worker->oracle.asked, asked);
}

Test(range_serving, small_reads_share_a_turn) {
    solo_start();
    for (uint32_t i = 0; i < 9; i++)
        solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
    const struct range_reply *last = solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
    solo_turn();
    SOLO_EXPECT(last, RANGE_REPLY_OK);
}

Test(range_serving, scans_count_against_the_steps_of_a_turn) {
    solo.config.read_steps_max = 8;
    solo_start();
    solo_write(solo_put_many('a', 20, "1"));
    for (uint32_t i = 0; i < 30; i++)
        solo_send(solo_scan("a", "b"));
    const struct range_reply *last = solo_send(solo_scan("a", "b"));
    solo_turn();
    SOLO_EXPECT(last, SOLO_WAITS);
}
