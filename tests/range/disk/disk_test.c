/* Every row is on disk alone, and the cache keeps nothing. Workers go on, the pool reads, and the
 * results are those that a worker would have had at once. */
#include "range/gc/internal.h"
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_disk);

static uint64_t disk_reads(void) {
    uint64_t reads = 0;
    for (unsigned family = 0; family < STORAGE_FAMILY_COUNT; family++)
        reads += memory_engine_disk_reads(solo.engine, (enum storage_family)family);
    return reads;
}

static void stall_disk(void) {
    memory_engine_set_cache(solo.engine, 1000, 0);
    solo.disk_held = true;
}

/* Lets the pool work until all rests. No turn in between reads the disk. */
static void run_disk(void) {
    struct range_disk_part part;
    for (bool more = true; more;) {
        uint64_t before = disk_reads();
        solo_settle();
        cr_assert_eq(disk_reads(), before, "a worker has read the disk");
        more = range_disk_take_part(solo.store->disk, &part);
        if (more) range_disk_run_part(solo.store->disk, part);
    }
}

static const char *stored_value(const char *key) {
    solo.disk_held = false;
    return solo_value(key);
}

static struct range_request add_to(const char *key, const char *request_id) {
    struct txn_op *op = ARENA_NEW_ARRAY(&solo.arena, struct txn_op, 1);
    *op = (struct txn_op){
        .kind = TXN_OP_ADD, .key = slice_from_text(key), .delta = 1, .maximum = INT64_MAX};
    return solo_command(
        (struct txn_command){.request_id = slice_from_text(request_id), .op_count = 1, .ops = op});
}

static struct range_request get_many(char letter, uint32_t count) {
    struct range_request request = solo_get(solo_key(letter, 0), RANGE_READ_LINEARIZABLE);
    request.key_count = count;
    request.keys = ARENA_NEW_ARRAY(&solo.arena, struct slice, count);
    for (uint32_t i = 0; i < count; i++)
        request.keys[i] = slice_from_text(solo_key(letter, i));
    return request;
}

static void expect_value(const struct range_reply *reply, uint32_t row, const char *value) {
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert_gt(reply->row_count, row);
    cr_assert(slice_equal(reply->rows[row].value, slice_from_text(value)));
}

/* What is written later, by this leader or another one, is not in them. */
Test(range_disk, reads_show_the_turn_that_admitted_them) {
    solo_start();
    uint64_t first_ts = solo_write(solo_put_many('a', 10, "old"));
    stall_disk();
    const struct range_reply *get = solo_ask(get_many('a', 11));
    const struct range_reply *scan = solo_ask(solo_scan("a", "b"));
    const struct range_reply *watch = solo_ask(solo_watch("a", "b", first_ts - 1));
    solo_write(solo_put_many('a', 11, "new"));
    solo_depose(SOLO_LEFT);
    cr_assert_eq(solo_unanswered(), 3);
    run_disk();
    expect_value(get, 9, "old");
    cr_assert(get->row_count == 11 && get->rows[10].version == 0);
    expect_value(scan, 9, "old");
    cr_assert(scan->row_count == 10 && !scan->more);
    SOLO_EXPECT(watch, RANGE_REPLY_OK);
    cr_assert(watch->watch->event_count == 10 && watch->watch->position.after == first_ts);
}

Test(range_disk, a_read_holds_the_safe_point_back) {
    solo_start();
    solo_write(solo_put("a", "old"));
    stall_disk();
    const struct range_reply *get = solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    uint64_t safe_point = solo_write(solo_put("a", "new"));
    solo_safe_point(SOLO_LEFT, safe_point);
    const struct range_reply *later = solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    solo_run_us(2 * SOLO_SECOND_US);
    cr_assert_eq(solo_replica(SOLO_LEFT)->forgetting->engine_safe_point, 0);

    struct range_disk_part part;
    cr_assert(range_disk_take_part(solo.store->disk, &part));
    range_disk_run_part(solo.store->disk, part);
    solo_run_us(2 * SOLO_TICK_US);
    expect_value(get, 0, "old");
    SOLO_EXPECT(later, SOLO_WAITS);
    cr_assert_eq(solo_replica(SOLO_LEFT)->forgetting->engine_safe_point, safe_point,
                 "a read that began after it holds nothing back");
    run_disk();
}

Test(range_disk, a_full_or_slow_queue_says_busy) {
    solo.config.pending_max = 3;
    solo_start();
    stall_disk();
    for (uint32_t i = 0; i < 3; i++)
        SOLO_EXPECT(solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE)), SOLO_WAITS);
    SOLO_EXPECT(solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE)), RANGE_REPLY_BUSY);
    run_disk();
    SOLO_EXPECT(solo_ask(solo_scan("a", "b")), SOLO_WAITS);
    solo_run_us(RANGE_DISK_QUEUE_US_MAX);
    SOLO_EXPECT(solo_ask(solo_scan("a", "b")), RANGE_REPLY_BUSY);
    run_disk();
    cr_assert_eq(solo_unanswered(), 0);
}

/* Makes the recent gets of the worker miss, and leaves one of them in the pool. */
static void miss_often(struct range_crowd_time pool_time) {
    stall_disk();
    for (uint32_t i = 0; i < 64; i++) {
        run_disk();
        solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    }
    range_disk_report(solo.store->disk, pool_time);
    memory_engine_set_cache(solo.engine, 0, 0);
}

/* Of so many gets that the cache could answer. None may fail. */
static uint32_t gets_in_pool(uint32_t count) {
    const struct range_reply **replies =
        ARENA_NEW_ARRAY(&solo.arena, const struct range_reply *, count);
    size_t before = solo_unanswered();
    for (uint32_t i = 0; i < count; i++)
        replies[i] = solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    uint32_t waiting = (uint32_t)(solo_unanswered() - before);
    run_disk();
    for (uint32_t i = 0; i < count; i++)
        expect_value(replies[i], 0, "one");
    return waiting;
}

Test(range_disk, gets_skip_the_cache_while_many_miss_it_and_the_pool_is_quick) {
    solo.config.newest_rows_bytes = 1; /* no row fits */
    solo_start();
    solo_write(solo_put("a", "one"));
    miss_often((struct range_crowd_time){.reading_us = 100, .runnable_us = 50});
    cr_assert_eq(gets_in_pool(16), 0, "the pool waits for the disk");
    miss_often((struct range_crowd_time){.reading_us = 1000, .runnable_us = 1000});
    cr_assert_eq(gets_in_pool(32), 30, "two look at the cache");
    cr_assert_eq(gets_in_pool(16), 0, "the pool rests");
}

Test(range_disk, gets_that_skip_the_cache_do_not_fill_the_queue) {
    solo.config.newest_rows_bytes = 1;
    solo.config.pending_max = 8;
    solo_start();
    solo_write(solo_put("a", "one"));
    miss_often((struct range_crowd_time){.reading_us = 1000, .runnable_us = 1000});
    cr_assert_eq(gets_in_pool(16), 3);
}

Test(range_disk, clients_leave_a_thread_for_applying) {
    struct range_disk_part parts[2];
    solo_start();
    stall_disk();
    solo_ask(get_many('a', 100));
    cr_assert(range_disk_take_part(solo.store->disk, &parts[0]));
    cr_assert_not(range_disk_has_part(solo.store->disk), "the second thread is not for clients");
    const struct range_reply *add = solo_ask(add_to("b", ""));
    cr_assert(range_disk_take_part(solo.store->disk, &parts[1]));
    range_disk_run_part(solo.store->disk, parts[1]);
    solo_settle();
    SOLO_EXPECT(add, RANGE_REPLY_OK);
    range_disk_run_part(solo.store->disk, parts[0]);
    run_disk();
}

Test(range_disk, results_that_nobody_takes_stop_the_pool) {
    const uint32_t fitting = RANGE_DISK_FINISHED_BYTES_MAX / TXN_VALUE_BYTES_MAX;
    struct range_disk_part part;
    uint32_t parts = 0;
    solo_start();
    solo_write(solo_put("a", solo_text('v', TXN_VALUE_BYTES_MAX)));
    stall_disk();
    for (uint32_t i = 0; i < fitting + 2; i++)
        solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    for (; range_disk_take_part(solo.store->disk, &part); parts++)
        range_disk_run_part(solo.store->disk, part);
    cr_assert_eq(parts, fitting);
    run_disk();
    cr_assert_eq(solo_unanswered(), 0);
}

Test(range_disk, a_range_waits_for_its_rows_while_others_apply) {
    const struct range_reply *adds[20];
    solo_start();
    solo_write(solo_put("a", "100"));
    stall_disk();
    for (uint32_t i = 0; i < 20; i++) /* the last ten are retries */
        adds[i] = solo_send(add_to("a", solo_key('r', i % 10)));
    uint64_t term = solo_status(SOLO_LEFT).term;
    solo_run_us(SOLO_SECOND_US);
    solo_write(solo_put("h", "1"));
    cr_assert(solo_unanswered() == 20 && disk_reads() == 0);
    cr_assert(solo_status(SOLO_LEFT).leads && solo_status(SOLO_LEFT).term == term);
    run_disk();
    for (uint32_t i = 0; i < 20; i++) {
        SOLO_EXPECT(adds[i], RANGE_REPLY_OK);
        cr_assert_eq(adds[i]->outcome.numbers[0], 101 + i % 10);
        cr_assert_eq(adds[i]->outcome.replayed, i >= 10);
    }
}

/* Release 747247ff would not recover from the two states that it leaves. */
/* Returns how many rows the pool reads for adds that all miss the cache, up to its first pause. */
static uint64_t rows_fetched_at_once(char letter) {
    struct range_disk_part part;
    stall_disk();
    for (uint32_t i = 0; i < 100; i++)
        (void)solo_send(add_to(solo_key(letter, i), "")); /* run_disk has them answered */
    solo_settle();
    uint64_t before = disk_reads();
    while (range_disk_take_part(solo.store->disk, &part))
        range_disk_run_part(solo.store->disk, part);
    uint64_t rows = disk_reads() - before;
    run_disk();
    cr_assert_eq(solo_unanswered(), 0);
    return rows;
}

Test(range_disk, a_range_looks_less_far_ahead_while_misses_are_rare) {
    solo_start();
    cr_assert_eq(rows_fetched_at_once('a'), 100);
    for (uint32_t miss = 0; miss < 8; miss++) {
        for (uint32_t i = 0; i < (miss == 0 ? 300 : 10); i++)
            solo_write(solo_put("a", "1"));
        (void)solo_send(add_to(solo_key('b', miss), ""));
        run_disk();
    }
    for (uint32_t i = 0; i < 10; i++)
        solo_write(solo_put("a", "1"));
    cr_assert_leq(rows_fetched_at_once('c'), 16);
    cr_assert_eq(rows_fetched_at_once('d'), 100);
}

Test(range_disk, a_round_that_only_waits_leaves_the_log_uncut) {
    solo_start();
    for (uint32_t i = 0; i < 5; i++)
        solo_write(solo_put("a", "100"));
    const struct raft_log_id *truncated = &solo_replica(SOLO_LEFT)->applied.truncated;
    uint64_t before = truncated->index;
    solo.store->config.log_entries_kept = solo.store->config.log_compact_step = 1;
    stall_disk();
    solo_send(add_to("a", "r"));
    solo_run_us(SOLO_SECOND_US);
    cr_assert_eq(solo_unanswered(), 1);
    cr_assert_eq(truncated->index, before);
    run_disk();
    cr_assert_gt(truncated->index, before);
}

/* The rows were fetched before the first round wrote the key, and must not answer the second. */
Test(range_disk, fetched_rows_serve_one_round) {
    solo.config.apply_round_commands = 1;
    solo_start();
    stall_disk();
    for (uint32_t i = 0; i < 3; i++)
        solo_send(add_to("a", ""));
    run_disk();
    cr_assert_str_eq(stored_value("a"), "3");
}

Test(range_disk, a_large_command_is_read_by_the_pool_though_it_is_cached) {
    solo_start();
    solo_write(solo_put_many('a', 2 * RANGE_APPLY_ROUND_SEEKS, "1"));
    solo.disk_held = true;
    const struct range_reply *reply =
        solo_ask(solo_put_many('a', 2 * RANGE_APPLY_ROUND_SEEKS, NULL));
    SOLO_EXPECT(reply, SOLO_WAITS);
    stall_disk();
    run_disk();
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert_str_eq(stored_value(solo_key('a', 2 * RANGE_APPLY_ROUND_SEEKS - 1)), "");
}

/* The value of a small part is in memory, and that of a large one in a row of its own. */
Test(range_disk, a_release_finds_its_lock_on_disk_after_a_restart) {
    const char *value = solo_text('v', 4000);
    solo_start();
    struct txn_command large;
    struct arena arena = {0};
    cr_assert_eq(txn_command_decode(solo_lock("a").command, &arena, &large), STATUS_OK);
    large.ops[0].value = slice_from_text(value);
    uint64_t commit_ts = solo_write(solo_command(large));
    arena_done(&arena);
    cr_assert_eq(solo_open(), STATUS_OK);
    solo_run_us(SOLO_SECOND_US);
    cr_assert(solo_status(SOLO_LEFT).leads);
    stall_disk();
    const struct range_reply *reply = solo_ask(solo_release("a", commit_ts));
    SOLO_EXPECT(reply, SOLO_WAITS);
    run_disk();
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert_str_eq(stored_value("a"), value);
}

/* A miss is dear, and a turn that took them all would hold up its heartbeats. */
Test(range_disk, a_flood_of_misses_takes_several_turns) {
    const uint32_t gets = 400;
    solo_start();
    solo_write(solo_put_many('a', 1, "1"));
    stall_disk();
    const struct range_reply *last = NULL;
    for (uint32_t i = 0; i < gets; i++)
        last = solo_send(get_many('a', 1));
    uint64_t ticket = range_disk_ticket(solo.store->disk);
    solo_turn();
    uint64_t submitted = range_disk_ticket(solo.store->disk) - ticket;
    cr_assert(submitted > 0 && submitted < gets / 2);
    run_disk();
    cr_assert_eq(solo_unanswered(), 0);
    expect_value(last, 0, "1");
}

Test(range_disk, a_follower_that_is_behind_is_fed_from_the_pool) {
    solo_start();
    solo.silent[3] = true;
    for (uint32_t i = 0; i < 5; i++)
        solo_write(solo_put("a", solo_text('v', RANGE_CACHE_APPLIED_BYTES_MAX)));
    stall_disk();
    const struct raft *raft = solo_replica(SOLO_LEFT)->raft;
    solo.silent[3] = false;
    solo_message(SOLO_LEFT,
                 (struct raft_message){.kind = RAFT_MSG_APPEND_RESPONSE,
                                       .from = 3,
                                       .term = raft_term(raft),
                                       .log = {RANGE_INITIAL_TERM, raft_last_id(raft).index},
                                       .reject = true,
                                       .reject_hint = RANGE_INITIAL_INDEX});
    solo_run_us(SOLO_SECOND_US);
    cr_assert_lt(raft_min_match(raft), raft_last_id(raft).index);
    cr_assert_eq(disk_reads(), 0);
    run_disk();
    cr_assert_eq(raft_min_match(raft), raft_last_id(raft).index);
}

Test(range_disk, deleted_keys_are_found_and_swept_by_the_pool) {
    solo.config.retention_ms = 100;
    solo_start();
    solo_write(solo_put_many('a', 10, "1"));
    uint64_t deleted_ts = solo_write(solo_put_many('a', 10, NULL));
    stall_disk();
    for (uint32_t i = 0; i < 100; i++) {
        uint64_t before = disk_reads();
        solo_run_us(SOLO_TICK_US);
        cr_assert_eq(disk_reads(), before);
        run_disk();
    }
    cr_assert_geq(solo_replica(SOLO_LEFT)->range_state.swept, deleted_ts);
    struct mvcc_reader reader = {.engine = solo.engine};
    struct mvcc_version version;
    struct buf value = {0};
    cr_assert_eq(
        mvcc_get(&reader, slice_from_text(solo_key('a', 9)), MVCC_TS_MAX, &value, &version),
        STATUS_NOT_FOUND);
}

static void run_disk_unchecked(void) {
    solo.disk_held = false;
    solo_settle();
}

Test(range_disk, a_read_that_fails_in_the_pool_stops_the_process) {
    solo_start();
    stall_disk();
    solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, STATUS_IO);
    solo_expect_fatal_in(run_disk_unchecked, "read failed");
    memory_engine_fail(solo.engine, 0, 0, STATUS_OK);
    run_disk();
}

/* A key with a zero byte may lie in the head of a journal, which only the rows can tell. */
Test(range_disk, a_split_needs_no_rows_to_stay_in_the_cache) {
    solo_start();
    solo_write(solo_put_many('b', 10, "value"));
    stall_disk();
    const struct range_request split = {
        .kind = RANGE_SPLIT, .range_id = SOLO_LEFT, .split_key = SLICE_LITERAL("b\0")};
    SOLO_EXPECT(solo_ask(split), RANGE_REPLY_BUSY);
    run_disk();
    solo.disk_held = false;
    SOLO_EXPECT(solo_ask(split), RANGE_REPLY_OK);
}
