/* What leases and the etcd gateway need of the core: reserved keys, counts, short-lived request
 * records and revisions. */
#include "txn/reserved.h"

#include "layers/etcd/revision.h"
#include "storage/forget.h"
#include "tests/range/harness/router_wire.h"
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_reserved);
TestSuite(router_reserved, .init = wire_start, .fini = wire_done, .timeout = 60);

/* The engine stores zeros twice as long. */
static struct slice longest_key(struct arena *arena) {
    static const uint8_t name[TXN_RESERVED_NAME_BYTES_MAX] = {'x'};
    return txn_reserved_key(arena, slice_make(name, sizeof(name)));
}

static struct range_request write_of(enum txn_op_kind kind, struct slice key, bool reserved) {
    struct txn_op op = {.kind = kind, .key = key};
    return solo_command((struct txn_command){.reserved = reserved, .op_count = 1, .ops = &op});
}

/* Two keys of users, the last possible one among them, and two reserved ones. */
static uint64_t fill(void) {
    solo_start();
    uint64_t before = solo_write(solo_put("q", "1")) - 1;
    solo_write(write_of(TXN_OP_PUT, txn_reserved_prefix(), false));
    solo_write(write_of(TXN_OP_PUT, txn_reserved_key(&solo.arena, S("a")), true));
    solo_write(write_of(TXN_OP_PUT, longest_key(&solo.arena), true));
    return before;
}

static const struct range_reply *answer_to(struct range_request request) {
    const struct range_reply *reply = solo_ask(request);
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    return reply;
}

Test(range_reserved, only_a_request_that_says_so_names_one) {
    fill();
    struct slice key = longest_key(&solo.arena);
    SOLO_EXPECT(solo_ask(write_of(TXN_OP_DELETE, key, false)), RANGE_REPLY_INVALID);
    SOLO_EXPECT(solo_ask(write_of(TXN_OP_PUT, S(solo_text('z', 4097)), true)), RANGE_REPLY_INVALID);
    struct range_request get = solo_get("q", RANGE_READ_LINEARIZABLE);
    get.keys = &key;
    SOLO_EXPECT(solo_ask(get), RANGE_REPLY_INVALID);
    get.reserved = true;
    cr_assert_gt(answer_to(get)->rows[0].version, 0);
}

Test(range_reserved, scans_end_behind_the_last_key_of_users) {
    fill();
    for (unsigned bits = 0; bits < 32; bits++) {
        struct range_request scan = solo_scan("p", "");
        scan.reserved = bits & 1;
        scan.reverse = bits & 2;
        scan.count_only = bits & 4;
        if (bits & 8) scan.end = txn_reserved_key(&solo.arena, S("z"));
        if (bits & 16) scan.start = txn_reserved_key(&solo.arena, S("a"));
        const struct range_reply *reply = answer_to(scan);
        unsigned expected = (scan.reserved ? 2 : 0) + (bits & 16 ? 0 : 2);
        cr_assert_eq(reply->row_count, scan.count_only ? 0 : expected);
        cr_assert_eq(reply->count, scan.count_only ? expected : 0);
        cr_assert_not(reply->more);
    }
}

Test(range_reserved, watches_leave_them_out_wherever_they_begin) {
    uint64_t before = fill();
    struct range_request watch = solo_watch("p", "", before);
    watch.timeout_us = SOLO_TICK_US;
    cr_assert_eq(answer_to(watch)->watch->event_count, 2);
    watch.reserved = true;
    cr_assert_eq(answer_to(watch)->watch->event_count, 4);
    watch.reserved = false;
    watch.start = txn_reserved_key(&solo.arena, S("a"));
    const struct range_reply *reply = solo_ask(watch);
    solo_run_us(SOLO_SECOND_US);
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert_eq(reply->watch->event_count, 0);
    watch.watch = &(struct range_watch_question){
        .position = {.after = before,
                     .until = solo_replica(SOLO_RIGHT)->applied.last_commit_ts,
                     .key = watch.start,
                     .key_after = before}};
    watch.start = S("p");
    cr_assert_eq(answer_to(watch)->watch->event_count, 0);
}

static unsigned count_rows(struct slice rows) {
    struct decoder in = decoder_make(rows);
    struct range_export_row row;
    unsigned count = 0;
    while (range_export_row_decode(&in, &row))
        count++;
    return count;
}

static unsigned count_exported(void) {
    struct range_request request = solo_scan("p", "");
    request.kind = RANGE_EXPORT;
    request.export =
        &(struct range_export_question){.until = solo_replica(SOLO_RIGHT)->applied.last_commit_ts,
                                        .newest_only = true,
                                        .records = true};
    return count_rows(answer_to(request)->export->rows);
}

Test(range_reserved, backups_have_them) {
    struct range_watch_question question = {.position.after = fill(), .exports = true};
    struct range_request follow = solo_watch("p", "", 0);
    follow.watch = &question;
    cr_assert_eq(count_rows(answer_to(follow)->watch->rows), 4);
    cr_assert_eq(count_exported(), 4);
}

Test(range_reserved, deleted_ones_are_swept) {
    solo.config.retention_ms = 1000;
    fill();
    struct slice key = longest_key(&solo.arena);
    solo_write(write_of(TXN_OP_DELETE, key, true));
    solo_run_us(30 * SOLO_SECOND_US);
    struct mvcc_version version;
    struct buf value = {0};
    cr_assert_eq(
        mvcc_get(&(struct mvcc_reader){.engine = solo.engine}, key, MVCC_TS_MAX, &value, &version),
        STATUS_NOT_FOUND);
    buf_done(&value);
}

Test(range_reserved, a_count_goes_on_where_its_steps_ran_out) {
    solo.config.read_steps_max = 64;
    solo_start();
    solo_write(solo_put_many('a', 500, "v"));
    solo_write(solo_put_many('a', 100, NULL));
    struct range_request scan = solo_scan("a", "b");
    scan.count_only = true;
    scan.row_limit = 1;
    uint64_t count = 0, pages = 0;
    for (bool more = true; more; pages++) {
        const struct range_reply *reply = answer_to(scan);
        count += reply->count;
        scan.start = reply->resume;
        more = reply->more;
    }
    cr_assert_eq(count, 400);
    cr_assert_gt(pages, 1);
}

static bool is_replayed(const char *id, bool short_lived) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = S("q")};
    return answer_to(
               solo_command((struct txn_command){
                   .request_id = S(id), .short_lived = short_lived, .op_count = 1, .ops = &op}))
        ->outcome.replayed;
}

static unsigned count_dropped_records(void) {
    struct storage_forget_map map;
    struct storage_forget_judge judge;
    storage_forget_map_init(&map);
    storage_forget_map_set(&map, SLICE_EMPTY, SLICE_EMPTY,
                           txn_safe_point(0, solo_replica(SOLO_RIGHT)->range_state.expiry));
    storage_forget_judge_init(&judge, &map, STORAGE_META);
    struct storage_iterator *rows =
        storage_iterator_new(solo.engine, NULL, STORAGE_META, SLICE_EMPTY, SLICE_EMPTY);
    unsigned count = 0;
    for (storage_iterator_seek_first(rows); storage_iterator_valid(rows);
         storage_iterator_next(rows))
        count += storage_forget_judge_drops(&judge, storage_iterator_key(rows),
                                            storage_iterator_value(rows));
    storage_iterator_free(rows);
    storage_forget_judge_done(&judge);
    storage_forget_map_done(&map);
    return count;
}

static void leap(uint64_t seconds) {
    solo.next_ts += seconds * 1000 << MVCC_TS_COUNTER_BITS;
    solo_write(solo_put("r", "1"));
    solo_run_us(3 * SOLO_SECOND_US);
}

Test(range_reserved, a_short_lived_record_binds_for_ten_minutes) {
    solo.config.attempt_life_ms = 1000;
    solo.config.request_window_ms = TXN_REQUEST_WINDOW_MS;
    solo_start();
    cr_assert_not(is_replayed("short", true));
    cr_assert_not(is_replayed("long", false));
    cr_assert_eq(count_exported(), 2, "the key and the long record");
    leap(600);
    cr_assert_eq(count_dropped_records(), 0);
    cr_assert(is_replayed("short", true));
    leap(5);
    cr_assert_eq(count_dropped_records(), 1);
    cr_assert_not(is_replayed("short", true));
    cr_assert(is_replayed("long", false));
}

Test(router_reserved, a_count_sums_the_pieces_of_all_ranges_at_one_timestamp) {
    struct result *result = SUBMIT(.op = ROUTER_SCAN, .count_only = true, .row_limit = 1);
    for (unsigned i = 0; i < 4; i++) {
        const struct sent *sent = TAKE(1);
        cr_assert(sent->request.count_only);
        cr_assert_eq(sent->request.at, i == 0 ? RANGE_AT_NOW : wire.as_of);
        struct range_reply reply = wire_success(sent);
        reply.count_only = true;
        reply.count = 1U << i;
        reply.more = i == 0;
        reply.resume = S("c");
        wire_reply(sent, reply);
    }
    cr_assert(result->done && !result->reply.more);
    cr_assert_eq(result->reply.count, 15);
}

Test(router_reserved, only_a_narrowed_request_is_kept_from_them) {
    struct slice key = longest_key(&wire.arena);
    struct txn_op put = {.kind = TXN_OP_PUT, .key = key};
    const struct txn_command command = {.op_count = 1, .ops = &put};
    ENDED(SUBMIT(.op = ROUTER_GET, .keys = &key, .key_count = 1, .narrowed = true), INVALID,
          "the limit is 4096");
    ENDED(SUBMIT(.op = ROUTER_SCAN, .start = key, .narrowed = true), INVALID, "the limit is 4097");
    ENDED(SUBMIT(.op = ROUTER_WRITE, .command = &command, .narrowed = true), INVALID,
          "the limit is 4096");
    SUBMIT(.op = ROUTER_SCAN, .start = S("z"), .narrowed = true);
    cr_assert_not(TAKE(1)->request.reserved);

    SUBMIT(.op = ROUTER_GET, .keys = &key, .key_count = 1);
    cr_assert(TAKE(1)->request.reserved);
    SUBMIT(.op = ROUTER_SCAN, .start = S("z"));
    cr_assert(TAKE(1)->request.reserved);
    SUBMIT(.op = ROUTER_WRITE, .command = &command);
    struct txn_command sent;
    cr_assert_eq(txn_command_decode(TAKE(1)->request.command, &wire.arena, &sent), STATUS_OK);
    cr_assert(sent.reserved);
}

/* Nodes from before cluster version 5 would refuse it. */
Test(router_reserved, the_flag_is_left_out_where_it_changes_nothing) {
    struct slice key = S("z");
    SUBMIT(.op = ROUTER_GET, .keys = &key, .key_count = 1);
    cr_assert_not(TAKE(1)->request.reserved);
    SUBMIT(.op = ROUTER_SCAN, .start = key, .end = S("zz"));
    cr_assert_not(TAKE(1)->request.reserved);
}

Test(etcd_revision, maps_one_to_one_and_rounds_down_in_between) {
    struct prng prng;
    prng_init(&prng, 1);
    for (unsigned i = 0; i < 100000; i++) {
        int64_t revision = (int64_t)prng_between(&prng, 2, UINT64_C(1) << 53);
        uint64_t ts = etcd_revision_to_ts(revision);
        if (etcd_revision_from_ts(ts) != revision || etcd_revision_from_ts(ts - 1) != revision - 1)
            cr_assert_fail("revision %ld", revision);
    }
    cr_assert_eq(etcd_revision_to_ts(INT64_MIN), 0);
    cr_assert_eq(etcd_revision_to_ts(INT64_MAX), INT64_MAX);
    cr_assert_eq(etcd_revision_from_ts(0), 0);
    cr_assert_eq(etcd_revision_from_ts(70), 1);
}
