/* A read that its leader's table knows is answered before any worker has had a turn, and only while
 * that is safe. */
#include <stdio.h>

#include "range/caches/caches.h"
#include "range/gc/internal.h"
#include "range/read/permit.h"
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_permit);

#define ROOM_BYTES (64U << 10)

static struct range_request get_of(const char *key) {
    return solo_get(key, RANGE_READ_LINEARIZABLE);
}

static bool is_answered_at_once(struct range_request request) {
    return (int)solo_send(request)->code != SOLO_WAITS;
}

static void expect_at_once(const char *key, const char *value) {
    const struct range_reply *reply = solo_send(get_of(key));
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert(slice_equal(reply->rows[0].value, slice_from_text(value)));
}

/* A key enters at its second miss. */
static void learn(struct range_request request) {
    SOLO_EXPECT(solo_ask(request), RANGE_REPLY_OK);
    SOLO_EXPECT(solo_ask(request), RANGE_REPLY_OK);
}

/* Returns the version of "a". */
static uint64_t start_with_table(void) {
    solo.config.newest_rows_bytes = ROOM_BYTES;
    solo_start();
    solo_write(solo_put("b", "old"));
    const uint64_t version = solo_write(solo_put("a", "old"));
    learn(get_of("a"));
    learn(get_of("b"));
    expect_at_once("a", "old");
    return version;
}

Test(range_permit, the_table_follows_writes) {
    start_with_table();
    solo_write(solo_put("a", "longer"));
    expect_at_once("a", "longer");
    solo_write(solo_put("a", NULL));
    expect_at_once("a", "");
    solo_write(solo_put("a", "back"));
    expect_at_once("a", "back");
}

Test(range_permit, a_frame_is_divided_between_the_table_and_the_worker) {
    start_with_table();
    struct buf frame = {0};
    const struct range_reply *put = solo_encode(&frame, solo_put("c", "new"));
    const struct range_reply *hit = solo_encode(&frame, get_of("a"));
    const struct range_reply *miss = solo_encode(&frame, get_of("d"));
    cr_assert_eq(range_store_requests(solo.store, &solo.session, solo_keep(&frame)), STATUS_OK);
    SOLO_EXPECT(hit, RANGE_REPLY_OK);
    SOLO_EXPECT(miss, SOLO_WAITS);
    solo_settle();
    SOLO_EXPECT(put, RANGE_REPLY_OK);
    SOLO_EXPECT(miss, RANGE_REPLY_OK);
}

/* A frame past the transport's limit would end the router's session. */
Test(range_permit, it_answers_no_more_of_a_frame_than_fills_one) {
    solo.config.newest_rows_bytes = 4U << 20;
    solo_start();
    for (unsigned i = 0; i < 40; i++) {
        char *key = arena_alloc(&solo.arena, 4000);
        (void)snprintf(key, 4000, "a%02u%s", i, solo_text('k', 3900));
        solo_write(solo_put(key, "1"));
    }
    learn(solo_scan("a", "b"));
    struct buf frame = {0};
    const struct range_reply *replies[20];
    for (unsigned i = 0; i < 20; i++)
        replies[i] = solo_encode(&frame, solo_scan("a", "b"));
    cr_assert_eq(range_store_requests(solo.store, &solo.session, solo_keep(&frame)), STATUS_OK);
    SOLO_EXPECT(replies[5], RANGE_REPLY_OK);
    SOLO_EXPECT(replies[8], SOLO_WAITS);
    solo_settle();
    SOLO_EXPECT(replies[19], RANGE_REPLY_OK);
}

Test(range_permit, a_write_bars_its_key_from_the_request_for_its_timestamp_on) {
    start_with_table();
    learn(solo_scan("a", "c"));
    solo.oracle_held = true;
    solo_ask(solo_put("a", "new"));
    cr_assert(!is_answered_at_once(get_of("a")));
    cr_assert(!is_answered_at_once(solo_scan("a", "c")));
    expect_at_once("b", "old");
    solo.oracle_held = false;
    solo_ignore(RAFT_MSG_APPEND);
    solo_settle();
    cr_assert(!is_answered_at_once(get_of("a")));
    expect_at_once("b", "old");
}

Test(range_permit, a_lock_bars_its_key) {
    start_with_table();
    learn(solo_scan("a", "c"));
    solo_write(solo_lock("a"));
    cr_assert(!is_answered_at_once(get_of("a")));
    cr_assert(!is_answered_at_once(solo_scan("a", "c")));
    expect_at_once("b", "old");
}

Test(range_permit, it_ends_with_the_lease_although_the_worker_stands_still) {
    start_with_table();
    solo.now_us += range_store_election_us(solo.store);
    cr_assert(!is_answered_at_once(get_of("a")));
}

Test(range_permit, reads_under_it_keep_it_valid_and_count_as_load) {
    start_with_table();
    const uint64_t before = solo_replica(SOLO_LEFT)->figures.reads_total;
    for (unsigned i = 0; i < 100; i++) {
        expect_at_once("a", "old");
        solo_run_us(2 * SOLO_TICK_US);
    }
    cr_assert_eq(solo_replica(SOLO_LEFT)->figures.reads_total, before + 101);
}

Test(range_permit, it_is_withdrawn_before_a_transfer) {
    start_with_table();
    solo_ask((struct range_request){.kind = RANGE_TRANSFER, .range_id = SOLO_LEFT, .to_node = 2});
    cr_assert_eq(solo.peers[2].got[RAFT_MSG_TIMEOUT_NOW], 1);
    cr_assert(!is_answered_at_once(get_of("a")));
}

Test(range_permit, it_is_withdrawn_before_a_split_is_committed) {
    start_with_table();
    solo_ignore(RAFT_MSG_APPEND);
    solo_ask((struct range_request){
        .kind = RANGE_SPLIT, .range_id = SOLO_LEFT, .split_key = SLICE_LITERAL("b")});
    cr_assert(!is_answered_at_once(get_of("b")));
}

Test(range_permit, it_is_withdrawn_while_the_log_has_an_entry_that_lists_no_keys) {
    const struct range_safe_point change = {.safe_point = start_with_table()};
    solo_ignore(RAFT_MSG_APPEND);
    struct raft_log_id id;
    cr_assert_eq(range_safe_point_propose(solo_replica(SOLO_LEFT), &change, &id), STATUS_OK);
    solo_settle();
    cr_assert(!is_answered_at_once(get_of("b")));
}

Test(range_permit, it_ends_with_the_leadership) {
    start_with_table();
    solo_depose(SOLO_LEFT);
    SOLO_EXPECT(solo_ask(get_of("a")), RANGE_REPLY_NOT_LEADER);
}

Test(range_permit, a_demoted_primary_gives_none) {
    start_with_table();
    range_store_set_phase(solo.store, (struct cluster_phase){.number = 2, .role = CLUSTER_DEMOTED});
    SOLO_EXPECT(solo_ask(get_of("a")), RANGE_REPLY_UNAVAILABLE);
}

Test(range_permit, a_user_without_the_permission_is_refused_by_the_worker) {
    start_with_table();
    struct range_request request = get_of("a");
    request.user = SLICE_LITERAL("eve");
    cr_assert_neq(solo_ask(request)->code, RANGE_REPLY_OK);
    solo.session.user = request.user;
    cr_assert_neq(solo_ask(get_of("a"))->code, RANGE_REPLY_OK);
}

Test(range_permit, it_serves_only_issued_timestamps_from_the_rows_version_on) {
    const uint64_t version = start_with_table();
    cr_assert(is_answered_at_once(solo_get_at("a", version)));
    cr_assert_eq(solo_ask(solo_get_at("a", version - 1))->rows[0].version, 0);
    cr_assert_eq(solo_ask(solo_get_at("a", version + (1ULL << 40)))->reason, REASON_FUTURE);
    solo_safe_point(SOLO_LEFT, solo_write(solo_put("c", "new")));
    cr_assert_eq(solo_ask(solo_get_at("a", version))->reason, REASON_COMPACTED);
}

Test(range_permit, a_part_of_a_batch_tells_since_when_a_key_is_absent) {
    start_with_table();
    const uint64_t deleted_ts = solo_write(solo_put("a", NULL));
    const uint64_t other_ts = solo_write(solo_put("h", "elsewhere"));
    struct range_request request = get_of("a");
    request.is_part = true;
    const struct range_reply *from_table = solo_send(request);
    range_permit_end(solo_replica(SOLO_LEFT));
    const struct range_reply *from_engine = solo_ask(request);
    cr_assert(from_table->since_ts == deleted_ts && from_table->as_of == other_ts);
    cr_assert(from_engine->since_ts == deleted_ts && from_engine->as_of == other_ts);
}

Test(range_permit, a_read_from_the_disk_fills_nothing_that_was_written_meanwhile) {
    start_with_table();
    solo_write(solo_put("c", "old"));
    solo_ask(get_of("c"));
    memory_engine_set_cache(solo.engine, 1000, 0);
    solo.disk_held = true;
    const struct range_reply *slow = solo_ask(get_of("c"));
    SOLO_EXPECT(slow, SOLO_WAITS);
    memory_engine_set_cache(solo.engine, 0, 0);
    solo_write(solo_put("c", "new"));
    solo.disk_held = false;
    solo_settle();
    SOLO_EXPECT(slow, RANGE_REPLY_OK);
    cr_assert(slice_equal(slow->rows[0].value, SLICE_LITERAL("old")));
    cr_assert_str_eq(solo_value("c"), "new");
}

/* The first key that is asked for makes the room look for plenty. */
static void start_with_plenty(void) {
    solo.config.newest_rows_bytes = 16U << 20;
    solo_start();
    memory_engine_make_cache_roomy(solo.engine);
    solo_write(solo_put_many('c', 200, "old"));
    learn(get_of("a"));
    solo_run_us(2 * SOLO_TICK_US);
}

Test(range_permit, while_memory_is_plentiful_a_miss_brings_in_its_neighbours) {
    start_with_plenty();
    solo_ask(get_of(solo_key('c', 100)));
    expect_at_once(solo_key('c', 150), "old");
    cr_assert(!is_answered_at_once(get_of(solo_key('c', 190))));
}

Test(range_permit, neighbours_end_before_a_lock) {
    start_with_plenty();
    solo_write(solo_lock(solo_key('c', 110)));
    solo_ask(get_of(solo_key('c', 100)));
    expect_at_once(solo_key('c', 109), "old");
    cr_assert(!is_answered_at_once(get_of(solo_key('c', 111))));
}

Test(range_permit, one_pass_over_all_data_evicts_no_row_in_use) {
    start_with_table();
    solo_write(solo_put_many('c', 2000, solo_text('v', 200)));
    for (unsigned i = 0; i < 2000; i += 20) {
        solo_ask(solo_scan(solo_key('c', i), solo_key('c', i + 20)));
        solo_run_us(SOLO_TICK_US);
    }
    solo_ask(get_of("d")); /* which renews the lease */
    expect_at_once("a", "old");
    cr_assert_lt(solo_replica(SOLO_LEFT)->reads->permit->table.bytes, ROOM_BYTES / 8);
}

Test(range_permit, a_full_table_makes_room_for_other_rows_and_keeps_those_in_use) {
    start_with_table();
    solo_write(solo_put_many('c', 2000, solo_text('v', 200)));
    unsigned kept = 0; /* of rows that came to a full table; room comes in waves */
    for (unsigned i = 0; i < 2000; i++) {
        learn(get_of(solo_key('c', i)));
        kept += i >= 1000 && is_answered_at_once(get_of(solo_key('c', i)));
        solo_run_us(SOLO_TICK_US);
        expect_at_once("a", "old");
        cr_assert_leq(solo_replica(SOLO_LEFT)->reads->permit->table.bytes, ROOM_BYTES);
    }
    cr_assert_geq(kept, 500, "%u", kept);
}

Test(range_permit, a_table_that_nobody_reads_gives_its_memory_back) {
    start_with_table();
    solo_run_us(900 * SOLO_SECOND_US);
    cr_assert(!solo_replica(SOLO_LEFT)->reads->permit && list_empty(&solo.worker->reads->ended));
}

Test(range_permit, writes_that_nobody_reads_do_not_grow_the_table) {
    start_with_table();
    learn(solo_scan("c", "d"));
    solo_write(solo_put_many('c', 300, "unread"));
    cr_assert_lt(solo_replica(SOLO_LEFT)->reads->permit->table.count, 100);
    cr_assert_eq(solo_ask(solo_scan("c", "d"))->row_count, 300);
}
