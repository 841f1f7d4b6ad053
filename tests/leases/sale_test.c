/* Many holds of one counter: they share groups, and are given back in batches, each exactly once.
 */
#include <stdio.h>

#include "leases/give_backs.h"
#include "leases/rows.h"
#include "tests/leases/rig.h"

#define HOLDS_MAX 600
#define LONG_MS 3600000U /* the reapers leave these holds to the test */

static struct lease_give_backs *give_backs;
static uint64_t versions[HOLDS_MAX + 1];
static struct lease_give_back_report reports[HOLDS_MAX + 1];
static uint32_t fates[LEASE_GIVE_BACK_WITHDRAWN + 1];

static void on_report(void *ctx, const struct lease_give_back_report *report) {
    cr_assert_eq(reports[report->hold.id].hold.version, 0);
    reports[report->hold.id] = *report;
    fates[report->fate]++;
}

static void start(void) {
    rig_start(1);
    give_backs = lease_give_backs_new(&rig.reaping.env, on_report, NULL);
    cr_assert_eq(rig_put("free", "1000", 0), TXN_DONE);
}

static void finish(void) {
    lease_give_backs_free(give_backs);
    rig_done();
}

TestSuite(sale, .init = start, .fini = finish);

static struct txn_command *add(const char *key, int64_t delta, bool escrow) {
    struct txn_op *op = ARENA_NEW_ARRAY(&rig.arena, struct txn_op, 1);
    struct txn_command *command = ARENA_NEW_ARRAY(&rig.arena, struct txn_command, 1);
    *op = (struct txn_op){.kind = TXN_OP_ADD,
                          .escrow = escrow,
                          .key = arena_copy(&rig.arena, S(key)),
                          .delta = delta,
                          .maximum = 1000};
    *command = (struct txn_command){.op_count = 1, .ops = op};
    return command;
}

static void reserve(int64_t first, int64_t last, struct txn_command *command) {
    struct answer *answers[HOLDS_MAX + 1];
    for (int64_t id = first; id <= last; id++)
        answers[id] = SUBMIT(HOLD_RESERVE, .id = id, .ttl_ms = LONG_MS, .command = command);
    for (int64_t id = first; id <= last; id++) {
        cr_assert_eq(rig_result(answers[id]), LEASE_DONE);
        versions[id] = answers[id]->reply.ts;
    }
}

static void hand_in(int64_t first, int64_t last) {
    for (int64_t id = first; id <= last; id++)
        cr_assert(lease_give_backs_add(give_backs, (struct lease_lapsed_hold){id, versions[id]}));
}

static void run_ms(uint64_t ms) {
    for (uint64_t passed = 0; passed < ms; passed += 50) {
        lease_give_backs_turn(give_backs);
        rig_run_ms(50);
    }
}

static void on_end_read(void *ctx, const struct router_reply *reply) {
    cr_assert(reply->code == ROUTER_OK && lease_hold_end_decode(reply->rows[0].value, ctx));
}

static enum lease_hold_state recorded_end(int64_t id) {
    const struct lease_name name = {LEASE_KIND_HOLD, id};
    const struct slice key = lease_row_key(&rig.arena, LEASE_ROW_END, name, SLICE_EMPTY);
    const struct router_request get = {.op = ROUTER_GET, .key_count = 1, .keys = &key};
    struct lease_hold_end end = {0};
    router_submit(rig.client.env.router, &get, cluster_now_us(rig.cluster), on_end_read, &end);
    rig_run_ms(50);
    return end.state;
}

/* ---- groups ---- */

static void expect_groups(bool escrow) {
    struct answer *answers[101];
    rig.client.writes = 0;
    reserve(1, 100, add("free", -1, escrow));
    cr_assert_lt(rig.client.writes, 100);
    rig.client.writes = 0;
    for (int64_t id = 1; id <= 100; id++) /* one hold twice, and ten that never were */
        answers[id] = SUBMIT(HOLD_CONFIRM, .id = id == 51 ? 50 : id + (id % 10 == 5 ? 100 : 0),
                             .command = add("paid", 1, escrow));
    int64_t loser = rig_result(answers[50]) == LEASE_DONE ? 51 : 50;
    for (int64_t id = 1; id <= 100; id++)
        cr_assert_eq(rig_result(answers[id]),
                     id == loser || id % 10 == 5 ? LEASE_NOT_FOUND : LEASE_DONE, "%d", (int)id);
    cr_assert_lt(rig.client.writes, 100);
    cr_assert_str_eq(rig_get("free"), "900");
    cr_assert_str_eq(rig_get("paid"), "89");
}

Test(sale, reservations_and_confirmations_share_groups) {
    expect_groups(false);
}

Test(sale, escrows_share_groups_too) {
    expect_groups(true);
}

/* As the inserts among a hold's steps are sent. */
Test(sale, puts_of_absent_keys_share_groups) {
    struct answer *answers[61];
    reserve(1, 60, add("free", -1, true));
    cr_assert_eq(rig_put("ticket/40", "taken", 0), TXN_DONE);
    rig.client.writes = 0;
    for (int64_t id = 1; id <= 60; id++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "ticket/%d", (int)id); /* it fits */
        struct txn_guard guard = {.kind = TXN_GUARD_ABSENT, .key = S(key)};
        struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = S(key)}, *add("paid", 1, false)->ops};
        const struct txn_command command = {
            .guard_count = 1, .guards = &guard, .op_count = 2, .ops = ops};
        answers[id] = SUBMIT(HOLD_CONFIRM, .id = id, .command = &command);
    }
    for (int64_t id = 1; id <= 60; id++)
        cr_assert_eq(rig_result(answers[id]), id == 40 ? LEASE_REFUSED : LEASE_DONE);
    cr_assert_lt(rig.client.writes, 60);
    cr_assert_str_eq(rig_get("paid"), "59");
}

Test(sale, each_member_hears_its_own_refusal) {
    struct answer *answers[31];
    reserve(20, 20, add("free", -900, false));
    for (int64_t id = 1; id <= 30; id++)
        answers[id] =
            SUBMIT(HOLD_RESERVE, .id = id, .ttl_ms = LONG_MS, .command = add("free", -10, false));
    for (int64_t id = 1; id <= 30; id++)
        cr_assert_eq(rig_result(answers[id]), id == 20   ? LEASE_EXISTS
                                              : id <= 10 ? LEASE_DONE
                                                         : LEASE_REFUSED);
    cr_assert_str_eq(rig_get("free"), "0");
}

/* ---- give-backs ---- */

Test(sale, holds_of_one_counter_are_given_back_in_a_few_writes) {
    reserve(1, HOLDS_MAX, add("free", -1, false));
    EXPECT(DONE, HOLD_CONFIRM, .id = 5);
    versions[6]--;
    hand_in(1, HOLDS_MAX);
    cr_assert(!lease_give_backs_add(give_backs, (struct lease_lapsed_hold){7, versions[7]}));
    run_ms(500);
    cr_assert_eq(fates[LEASE_GIVE_BACK_DONE], HOLDS_MAX - 2);
    cr_assert(reports[5].fate == LEASE_GIVE_BACK_STALE && reports[6].fate == LEASE_GIVE_BACK_STALE);
    cr_assert_leq(rig.reaping.writes, 30);
    cr_assert_str_eq(rig_get("free"), "998");
    cr_assert_eq(recorded_end(7), LEASE_HOLD_LAPSED);
}

Test(sale, a_confirmation_that_overtakes_the_batch_takes_out_only_its_hold) {
    reserve(1, 20, add("free", -1, false));
    hand_in(1, 20);
    rig.reaping.delays_writes = true;
    run_ms(100);
    cr_assert_gt(rig.reaping.writes, 0);
    EXPECT(DONE, HOLD_CONFIRM, .id = 9);
    rig.reaping.delays_writes = false;
    run_ms(500);
    cr_assert(fates[LEASE_GIVE_BACK_DONE] == 19 && reports[9].fate == LEASE_GIVE_BACK_STALE);
    cr_assert_str_eq(rig_get("free"), "999");
}

static void expect_own_fates(void) {
    reserve(1, 40, add("free", -2, false));
    reserve(41, 50, add("gone", 1, false));
    cr_assert_eq(rig_put("free", "975", 0), TXN_DONE);
    cr_assert_eq(rig_write(&(struct txn_op){.kind = TXN_OP_DELETE, .key = S("gone")}, 1), TXN_DONE);
    hand_in(1, 50);
    run_ms(2000);
    cr_assert(fates[LEASE_GIVE_BACK_DONE] == 12 && fates[LEASE_GIVE_BACK_REFUSED] == 38);
    cr_assert_eq(reports[40].refusal, TXN_REFUSED_BOUND);
    cr_assert_eq(reports[41].refusal, TXN_REFUSED_MISSING);
    cr_assert_str_eq(rig_get("free"), "999");
    cr_assert_str_eq(rig_get("gone"), "");
    cr_assert_eq(ASK(HOLD_LIST)->reply.count, 38);
    EXPECT(NOT_FOUND, HOLD_CONFIRM, .id = 40);
}

Test(sale, only_the_holds_that_do_not_fit_are_refused) {
    expect_own_fates();
}

/* Their sum is 0, but neither keeps its bound. */
Test(sale, give_backs_in_opposite_directions_do_not_hide_each_others_refusal) {
    reserve(1, 1, add("free", -600, false));
    reserve(2, 2, add("free", 600, false));
    cr_assert_eq(rig_put("free", "500", 0), TXN_DONE);
    hand_in(1, 2);
    run_ms(500);
    cr_assert_eq(fates[LEASE_GIVE_BACK_REFUSED], 2);
    cr_assert_str_eq(rig_get("free"), "500");
}

Test(sale, a_sum_that_would_overflow_is_given_back_in_parts) {
    struct txn_command *command = add("huge", -INT64_MAX, false);
    command->ops->minimum = INT64_MIN;
    command->ops->maximum = INT64_MAX;
    cr_assert_eq(rig_put("huge", "9223372036854775807", 0), TXN_DONE);
    reserve(1, 2, command);
    hand_in(1, 2);
    run_ms(500);
    cr_assert_str_eq(rig_get("huge"), "9223372036854775807");
}

Test(sale, a_silent_range_delays_only_its_own_holds_and_gets_no_more_attempts) {
    char key[16];
    for (int64_t id = 1; id <= 400; id++) {
        (void)snprintf(key, sizeof(key), "r0002/%d", (int)id); /* it fits */
        reserve(id, id, add(key, 1, true));
    }
    reserve(401, 420, add("free", -1, false));
    rig_run_ms(200);
    rig.reaping.silent_range = 2;
    hand_in(1, 420);
    run_ms(5000);
    cr_assert_eq(fates[LEASE_GIVE_BACK_DONE], 20);
    cr_assert_eq(ASK(HOLD_LIST)->reply.count, 400); /* so no timer is locked */
    run_ms(10000);
    uint32_t locking = rig.reaping.prewrites;
    run_ms(5000);
    cr_assert_eq(rig.reaping.prewrites, locking);
    rig.reaping.silent_range = 0;
    run_ms(5000);
    cr_assert_eq(fates[LEASE_GIVE_BACK_DONE], 420);
    cr_assert_str_eq(rig_get("r0002/200"), "0");
}

/* The confirmation's anchor is silent, so nobody can free the timer. */
Test(sale, a_locked_timer_delays_only_its_own_hold) {
    reserve(1, 40, add("free", -1, false));
    rig_run_ms(200);
    rig.client.silent_range = rig.reaping.silent_range = 2;
    SUBMIT(HOLD_CONFIRM, .id = 17, .command = add("r0002/paid", 1, false));
    rig_run_ms(100);
    hand_in(1, 40);
    run_ms(3000);
    cr_assert(fates[LEASE_GIVE_BACK_DONE] == 39 && lease_give_backs_count(give_backs) == 1);
    cr_assert_str_eq(rig_get("free"), "999");
}

Test(sale, no_write_begins_for_a_hold_that_was_withdrawn) {
    reserve(1, 300, add("free", -1, false));
    hand_in(1, 300);
    lease_give_backs_turn(give_backs);
    while (rig.reaping.writes == 0)
        rig_run_ms(1);
    lease_give_backs_withdraw(give_backs);
    run_ms(500);
    cr_assert(fates[LEASE_GIVE_BACK_DONE] == 256 && fates[LEASE_GIVE_BACK_WITHDRAWN] == 44);
    cr_assert_str_eq(rig_get("free"), "956");
}

Test(sale, is_freed_with_requests_under_way) {
    reserve(1, 10, add("free", -1, false));
    hand_in(1, 10);
    lease_give_backs_turn(give_backs);
    lease_give_backs_free(give_backs);
    give_backs = NULL;
    rig_run_ms(200);
    cr_assert_eq(reports[1].hold.version, 0);
    cr_assert_str_eq(rig_get("free"), "990");
}
