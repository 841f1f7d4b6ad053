/* A first attempt's snapshot, over a scripted history of the keys "a" and "b". */
#include "tests/router/interactive/scripted_port.h"

#define NOW_TS 1000000U

/* The version of each key at a timestamp: "a" has 3 until `a_changed_ts`, and "b" has `b_ts`. */
static uint64_t a_changed_ts, b_ts;
static bool a_is_deleted;

static uint64_t version_at(struct slice key, uint64_t at) {
    if (key.data[0] == 'b') return at >= b_ts ? b_ts : 0;
    if (at < a_changed_ts) return 3;
    return a_is_deleted ? 0 : at - (at - a_changed_ts) % 100; /* it is written again and again */
}

/* Answers the call that is under way. A dated one holds until `until_ts`. */
static void answer(uint64_t until_ts) {
    struct range_row rows[KEYS_MAX];
    const struct router_request *get = &call.request;
    const uint64_t at = get->is_dated || get->at == RANGE_AT_NOW ? NOW_TS : get->at;
    struct router_reply reply = {.rows = rows, .row_count = get->key_count};
    for (uint32_t i = 0; i < get->key_count; i++) {
        rows[i] = (struct range_row){.key = get->keys[i], .version = version_at(get->keys[i], at)};
        if (rows[i].version > reply.since_ts) reply.since_ts = rows[i].version;
    }
    if (get->is_dated)
        reply.until_ts = until_ts > reply.since_ts ? until_ts : reply.since_ts;
    else
        reply.as_of = at;
    reply_with(reply);
}

/* Returns how many calls that took. */
static uint32_t answer_all(void) {
    uint32_t calls = 0;
    for (; call.done && call.request.op == ROUTER_GET; calls++)
        answer(NOW_TS);
    return calls;
}

static void read_a(void) {
    a_changed_ts = UINT64_MAX;
    a_is_deleted = false;
    b_ts = 5;
    BEGIN(.fresh_id = true, .is_first_attempt = true);
    router_txn_read(txn, get_of("a"), false, on_read, NULL);
    cr_assert(call.request.is_dated);
    answer(10);
    cr_assert(shown.code == ROUTER_OK && router_txn_view(txn).start_ts == 0);
}

static uint32_t read_b(void) {
    router_txn_read(txn, get_of("b"), false, on_read, NULL);
    return answer_all();
}

TestSuite(floating, .init = read_a, .fini = tear_down);

Test(floating, gets_of_older_rows_take_no_timestamp) {
    cr_assert_eq(read_b(), 1);
    put("a", "1");
    commit();
    TRACED("commit ?a10 ?b10 =a;");
}

Test(floating, a_newer_row_moves_the_snapshot_to_now) {
    b_ts = 11;
    cr_assert_eq(read_b(), 3);
    cr_assert_eq(router_txn_view(txn).start_ts, NOW_TS);
    put("a", "1");
    commit();
    TRACED("commit ?a10 ?b1000000 =a;");
}

Test(floating, the_snapshot_is_fixed_just_before_a_change) {
    for (uint32_t deleted = 0; deleted < 2; deleted++) {
        for (uint64_t changed_ts = 11; changed_ts <= NOW_TS; changed_ts = changed_ts * 3 + 1) {
            read_a();
            a_changed_ts = changed_ts;
            a_is_deleted = deleted;
            b_ts = NOW_TS - 1;
            cr_assert_leq(read_b(), 3 + 2 * 20);
            cr_assert_eq(router_txn_view(txn).start_ts, changed_ts - 1);
        }
    }
}

Test(floating, a_scan_and_a_snapshot_read_fix_it_first) {
    router_txn_read(txn, &(struct router_request){.op = ROUTER_SCAN}, false, on_read, NULL);
    cr_assert_eq(answer_all(), 1);
    cr_assert(call.request.op == ROUTER_SCAN && call.request.at == NOW_TS);
    read_a();
    router_txn_read_snapshot(txn, get_of("b"), on_read, NULL);
    cr_assert(answer_all() == 2 && shown.as_of == NOW_TS);
}

Test(floating, one_without_writes_is_told_a_version_of_its_own_time) {
    commit();
    cr_assert_eq(answer_all(), 1);
    cr_assert(told.state == ROUTER_TXN_COMMITTED && told.commit_ts == NOW_TS);
    read_a();
    commit();
    fail(ROUTER_UNAVAILABLE);
    cr_assert_eq(told.state, ROUTER_TXN_UNAVAILABLE);
}

Test(floating, a_read_whose_snapshot_could_not_be_fixed_may_be_repeated) {
    b_ts = 11;
    router_txn_read(txn, get_of("b"), false, on_read, NULL);
    answer(NOW_TS);
    fail(ROUTER_TIMEOUT);
    cr_assert(shown.code == ROUTER_TIMEOUT && state() == ROUTER_TXN_OPEN);
    cr_assert(read_b() == 2 && shown.as_of == NOW_TS);
}

Test(floating, a_router_that_cannot_date_gives_a_snapshot) {
    BEGIN(.fresh_id = true, .is_first_attempt = true);
    router_txn_read(txn, get_of("a"), false, on_read, NULL);
    fail(ROUTER_INVALID);
    serve("a", "", 7);
    cr_assert_eq(router_txn_view(txn).start_ts, 7);
}

Test(floating, other_kinds_of_transactions_take_a_timestamp) {
    const struct router_txn_options kinds[] = {
        {.fresh_id = true},
        {.is_first_attempt = true, .read_only = true},
        {.is_first_attempt = true, .snapshot_isolation = true},
        {.is_first_attempt = true,
         .fresh_id = true,
         .idempotency_key = SLICE_LITERAL("key"),
         .scope = SLICE_LITERAL("a")}};
    for (size_t i = 0; i < COUNT(kinds); i++) {
        begin_with(kinds[i]);
        get("a", false, 7);
        cr_assert_eq(router_txn_view(txn).start_ts, 7);
    }
}
