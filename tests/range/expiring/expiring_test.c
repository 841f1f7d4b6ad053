/* Keys with a deadline go on time, by their range's log, whatever timestamps and clocks do. */
#include "range/expiring/internal.h"
#include "tests/range/harness/solo.h"

#define MS UINT64_C(1000)
#define TTL_MS 2000U
#define START_US (UINT64_C(1800000000000) * MS)

SOLO_SUITE(range_expiring);

static uint64_t now_ms(void) {
    return solo.now_us / MS;
}

static void hear_time(void) {
    range_store_hear_time(solo.store, now_ms(), 0);
}

static void start(void) {
    solo.now_us = START_US;
    solo_start();
    hear_time();
}

static struct range_request write_of(struct txn_op op) {
    struct txn_op *kept = ARENA_NEW_ARRAY(&solo.arena, struct txn_op, 1);
    *kept = op;
    return solo_command((struct txn_command){.op_count = 1, .ops = kept});
}

static struct txn_op put(const char *key, uint64_t ttl_ms) {
    return (struct txn_op){.kind = TXN_OP_PUT,
                           .key = slice_from_text(key),
                           .value = SLICE_LITERAL("5"),
                           .ttl_ms = ttl_ms};
}

static struct txn_op count(const char *key) {
    return (struct txn_op){.kind = TXN_OP_ADD,
                           .key = slice_from_text(key),
                           .delta = 1,
                           .maximum = 99,
                           .ttl_ms = TTL_MS,
                           .keeps_ttl = true};
}

static void put_many(char letter, uint32_t keys, uint64_t ttl_ms) {
    struct txn_op *ops = ARENA_NEW_ARRAY(&solo.arena, struct txn_op, keys);
    for (uint32_t i = 0; i < keys; i++)
        ops[i] = put(solo_key(letter, i), ttl_ms);
    (void)solo_write(solo_command((struct txn_command){.op_count = keys, .ops = ops}));
}

/* In the engine, so that no read hastens anything. */
static struct mvcc_version newest(const char *key) {
    struct mvcc_version version = {0};
    struct buf value = {0};
    cr_assert_eq(mvcc_get(&(struct mvcc_reader){.engine = solo.engine}, slice_from_text(key),
                          MVCC_TS_MAX, &value, &version),
                 STATUS_OK);
    buf_done(&value);
    version.value = SLICE_EMPTY;
    return version;
}

static bool is_there(const char *key) {
    return newest(key).kind == MVCC_PUT;
}

static uint64_t last_index(void) {
    return raft_last_id(solo_replica(SOLO_MIDDLE)->raft).index;
}

/* The new leader's search makes no progress, so it knows of the key only when a request meets it.
 */
static void let_it_be_overdue(const char *key) {
    (void)solo_write(write_of(put(key, TTL_MS)));
    solo_depose(SOLO_MIDDLE);
    solo.disk_held = true;
    solo_elect(SOLO_MIDDLE);
    solo_run_us((TTL_MS + 1000) * MS);
    cr_assert(is_there(key));
}

Test(range_expiring, a_key_goes_soon_after_its_deadline_and_a_watch_hears_why) {
    start();
    const uint64_t deadline_ms = now_ms() + TTL_MS;
    const uint64_t version = solo_write(write_of(put("h", TTL_MS)));
    cr_assert_eq(solo_ask(solo_get("h", RANGE_READ_LINEARIZABLE))->rows->meta.deadline_ms,
                 deadline_ms);
    solo_run_us(TTL_MS * MS);
    cr_assert(is_there("h"));
    solo_run_us(400 * MS);
    cr_assert_not(is_there("h"));
    const struct range_watch_answer *heard = solo_ask(solo_watch("h", "i", version))->watch;
    cr_assert(heard->event_count == 1 && heard->events->deleted);
    cr_assert_eq(heard->events->deadline_ms, deadline_ms);
    cr_assert_eq(solo_ask(solo_get_at("h", version))->rows->version, version);
}

Test(range_expiring, a_key_has_the_ttl_of_its_last_write) {
    start();
    put_many('h', 3, TTL_MS);
    solo_run_us(1000 * MS);
    (void)solo_write(write_of(put(solo_key('h', 0), TTL_MS)));
    (void)solo_write(write_of(put(solo_key('h', 1), 0)));
    solo_run_us(1500 * MS);
    cr_assert(is_there(solo_key('h', 0)) && !is_there(solo_key('h', 2)));
    solo_run_us(1000 * MS);
    cr_assert(!is_there(solo_key('h', 0)) && is_there(solo_key('h', 1)));
}

Test(range_expiring, a_refresh_that_passes_the_command_keeps_its_key) {
    start();
    (void)solo_write(write_of(put("h", TTL_MS)));
    solo_run_us((TTL_MS + TXN_DUE_MS - 20) * MS);
    solo.peers_held = true;
    const struct range_reply *refresh = solo_ask(write_of(put("h", TTL_MS)));
    solo_run_us(40 * MS);
    cr_assert_not_null(solo_replica(SOLO_MIDDLE)->expiring->command);
    solo_resume();
    SOLO_EXPECT(refresh, RANGE_REPLY_OK);
    cr_assert(is_there("h"));
    solo_run_us((TTL_MS + 400) * MS);
    cr_assert_not(is_there("h"));
}

Test(range_expiring, a_counter_keeps_its_first_deadline_and_a_permanent_key_stays_so) {
    start();
    const uint64_t deadline_ms = now_ms() + TTL_MS;
    (void)solo_write(solo_put("i", "7"));
    for (int i = 0; i < 3; i++) {
        (void)solo_write(write_of(count("h")));
        (void)solo_write(write_of(count("i")));
        solo_run_us(500 * MS);
    }
    cr_assert_str_eq(solo_value("h"), "3");
    cr_assert_eq(newest("h").meta.deadline_ms, deadline_ms);
    cr_assert_eq(newest("i").meta.deadline_ms, 0);
}

Test(range_expiring, keeping_the_ttl_of_a_leased_key_keeps_its_lease) {
    struct txn_op leased = put("h", 0);
    leased.tracked = true;
    leased.lease = 17;
    start();
    (void)solo_write(write_of(leased));
    (void)solo_write(write_of(count("h")));
    cr_assert_str_eq(solo_value("h"), "6");
    cr_assert(newest("h").meta.lease == 17 && newest("h").meta.deadline_ms == 0);
}

Test(range_expiring, timestamps_that_jump_ahead_and_stand_still_move_no_deadline) {
    start();
    (void)solo_write(write_of(put("h", TTL_MS)));
    solo.next_ts = (now_ms() + 60000) << MVCC_TS_COUNTER_BITS;
    (void)solo_write(write_of(put("i", TTL_MS)));
    cr_assert_eq(newest("i").meta.deadline_ms, now_ms() + TTL_MS);
    solo_run_us(TTL_MS * MS);
    cr_assert(is_there("h") && is_there("i"));
    solo_run_us(400 * MS);
    cr_assert(!is_there("h") && !is_there("i"));
}

Test(range_expiring, one_wrong_clock_moves_no_deadline) {
    static const int64_t errors_ms[] = {-60000, 60000};
    start();
    for (size_t i = 0; i < SOLO_COUNT(errors_ms); i++) {
        (void)solo_write(write_of(put("h", TTL_MS)));
        range_store_hear_time(solo.store, (uint64_t)((int64_t)now_ms() + errors_ms[i]), 0);
        (void)solo_write(write_of(put("i", TTL_MS)));
        solo_run_us(TTL_MS * MS);
        cr_assert(is_there("h") && is_there("i"));
        solo_run_us(500 * MS);
        cr_assert(!is_there("h") && !is_there("i"));
        hear_time();
    }
}

Test(range_expiring, a_node_that_never_saw_the_clocks_agree_errs_towards_late) {
    solo.now_us = START_US;
    solo_start();
    range_store_hear_time(solo.store, now_ms() - 5000, 0);
    (void)solo_write(write_of(put("h", TTL_MS)));
    solo_run_us((TTL_MS + 5000) * MS);
    cr_assert(is_there("h"));
    solo_run_us(400 * MS);
    cr_assert_not(is_there("h"));
}

Test(range_expiring, reads_of_the_present_wait_for_an_overdue_key_and_others_do_not) {
    struct range_request counting = solo_scan("h", "i");
    counting.count_only = true;
    const struct range_request present[] = {solo_get("h", RANGE_READ_LINEARIZABLE),
                                            solo_get_at("h", RANGE_AT_NOW), solo_scan("h", "i"),
                                            counting};
    start();
    for (size_t i = 0; i < SOLO_COUNT(present); i++) {
        let_it_be_overdue("h");
        const uint64_t version = newest("h").commit_ts;
        cr_assert_eq(solo_ask(solo_get("h", RANGE_READ_STALE))->rows->version, version);
        cr_assert_eq(solo_ask(solo_get_at("h", version))->rows->version, version);
        SOLO_EXPECT(solo_ask(present[i]), RANGE_REPLY_AGAIN);
        cr_assert_not(is_there("h"));
    }
}

Test(range_expiring, a_fresh_snapshot_minds_only_what_was_overdue_when_it_was_made) {
    start();
    let_it_be_overdue("h");
    struct range_request read = solo_get_at("h", newest("h").commit_ts);
    read.fresh_us = 1000 * MS;
    SOLO_EXPECT(solo_ask(read), RANGE_REPLY_OK);
    read.fresh_us = 1;
    SOLO_EXPECT(solo_ask(read), RANGE_REPLY_AGAIN);
    cr_assert_not(is_there("h"));
}

Test(range_expiring, writes_that_look_at_an_overdue_key_come_after_its_expiry) {
    struct txn_guard guards[] = {{.kind = TXN_GUARD_EXISTS, .key = SLICE_LITERAL("h")},
                                 {.kind = TXN_GUARD_VERSION, .key = SLICE_LITERAL("h")}};
    struct txn_op insert = put("h", 0);
    insert.kind = TXN_OP_INSERT;
    const struct range_request writes[] = {
        solo_command((struct txn_command){.guard_count = 1, .guards = &guards[0]}),
        solo_command((struct txn_command){.guard_count = 1, .guards = &guards[1]}),
        write_of(insert), write_of(count("h"))};
    start();
    for (size_t i = 0; i < SOLO_COUNT(writes); i++) {
        let_it_be_overdue("h");
        SOLO_EXPECT(solo_ask(writes[i]), RANGE_REPLY_AGAIN);
        cr_assert_not(is_there("h"));
    }
    (void)solo_write(write_of(count("h")));
    cr_assert_str_eq(solo_value("h"), "1");
}

Test(range_expiring, without_placement_a_read_shows_the_key) {
    start();
    (void)solo_write(write_of(put("h", TTL_MS)));
    solo.oracle_held = true;
    solo_run_us((TTL_MS + 1000) * MS);
    cr_assert_str_eq(solo_value("h"), "5");
    solo_resume();
    solo_run_us(300 * MS);
    cr_assert_not(is_there("h"));
}

Test(range_expiring, a_lock_delays_its_own_key_and_costs_no_entries) {
    start();
    (void)solo_write(write_of(put("h", TTL_MS)));
    (void)solo_write(write_of(put("i", TTL_MS)));
    (void)solo_write(solo_lock("h"));
    solo_run_us((TTL_MS + 400) * MS);
    cr_assert(is_there("h") && !is_there("i"));
    const uint64_t index = last_index();
    solo_run_us(2000 * MS);
    cr_assert_eq(last_index(), index);
    (void)solo_write(solo_release("h", 0));
    solo_run_us(300 * MS);
    cr_assert_not(is_there("h"));
}

Test(range_expiring, a_key_that_is_due_and_locked_bars_further_locks_for_a_moment) {
    start();
    (void)solo_write(write_of(put("h", TTL_MS)));
    (void)solo_write(solo_lock("h"));
    solo_run_us((TTL_MS + 300) * MS);
    SOLO_EXPECT(solo_ask(solo_lock("h")), RANGE_REPLY_LOCKED);
    (void)solo_write(solo_lock("i"));
    solo_run_us(300 * MS);
    (void)solo_write(solo_lock("h")); /* a copy of the prewrite that holds it */
}

Test(range_expiring, a_search_corrects_an_entry_that_is_too_late) {
    start();
    (void)solo_write(write_of(put("h", 100 * TTL_MS)));
    const struct range_deadline found = {SLICE_LITERAL("h"), now_ms() + TTL_MS};
    range_index_offer(solo_replica(SOLO_MIDDLE), &found);
    cr_assert(range_index_next(solo_replica(SOLO_MIDDLE), found.deadline_ms + TXN_DUE_MS));
}

Test(range_expiring, more_keys_than_the_index_holds_all_go) {
    solo.config.expiring_bytes = 4096;
    start();
    put_many('h', 2000, TTL_MS);
    put_many('i', 100, 60000);
    cr_assert_leq(solo.worker->expiring->bytes, 2 * solo.config.expiring_bytes);
    solo_run_us((TTL_MS + 1000) * MS);
    for (uint32_t i = 0; i < 2000; i++)
        cr_assert_not(is_there(solo_key('h', i)));
    cr_assert(is_there(solo_key('i', 99)));
    solo_run_us(58000 * MS);
    cr_assert_not(is_there(solo_key('i', 99)));
}

Test(range_expiring, a_restart_and_a_move_to_another_worker_lose_no_deadline) {
    solo.config.workers = 2;
    start();
    (void)solo_write(write_of(put("h", 10000)));
    (void)solo_write(write_of(put("i", 20000)));
    cr_assert_eq(solo_open(), STATUS_OK);
    hear_time();
    solo_depose(SOLO_MIDDLE);
    solo_elect(SOLO_MIDDLE);
    solo_run_us((newest("h").meta.deadline_ms + 400 - now_ms()) * MS);
    cr_assert(!is_there("h") && is_there("i"));
    solo_migrate(SOLO_MIDDLE);
    solo_run_us(10000 * MS);
    cr_assert_not(is_there("i"));
}

Test(range_expiring, a_range_rests_until_a_key_is_due_and_loses_its_mark_after_the_last) {
    start();
    (void)solo_write(write_of(put("h", 30000)));
    const uint64_t index = last_index();
    solo_run_us(30000 * MS);
    cr_assert_eq(last_index(), index);
    cr_assert(solo_replica(SOLO_MIDDLE)->range_state.has_deadlines);
    solo_run_us(31000 * MS);
    cr_assert_eq(last_index(), index + 2);
    cr_assert_not(solo_replica(SOLO_MIDDLE)->range_state.has_deadlines);
}

Test(range_expiring, a_standby_expires_nothing_until_it_is_promoted) {
    start();
    const uint64_t version = solo_write(write_of(put("h", TTL_MS)));
    range_store_set_phase(solo.store, (struct cluster_phase){2, CLUSTER_STANDBY, version});
    solo_run_us((TTL_MS + 5000) * MS);
    cr_assert(is_there("h"));
    range_store_set_phase(solo.store, (struct cluster_phase){4});
    solo_run_us(100 * MS);
    cr_assert_not(is_there("h"));
}

Test(range_expiring, nobody_else_sends_a_leaders_command) {
    start();
    SOLO_EXPECT(solo_ask(write_of((struct txn_op){
                    .kind = TXN_OP_DELETE, .if_due = true, .key = SLICE_LITERAL("h")})),
                RANGE_REPLY_INVALID);
}
