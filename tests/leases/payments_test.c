/* What a payment needs of holds: their states, parts, extensions and steps, and the sweeper. */
#include <stdio.h>

#include "leases/recent_holds.h"
#include "leases/rows.h"
#include "leases/sweeper.h"
#include "tests/leases/rig.h"
#include "txn/reserved.h"

#define LONG_MS 600000U
#define PAYEE "r0002/bob"

/* Copies of what the last call was told beyond its answer. */
static struct txn_outcome outcome;
static const char *refused_key;

static void start(void) {
    rig_start(1);
    cr_assert_eq(rig_put("ada", "100", 0), TXN_DONE);
}

TestSuite(payments, .init = start, .fini = rig_done);

static void answered(void *ctx, const struct lease_reply *reply) {
    struct answer *answer = ctx;
    answer->done = true;
    answer->reply = *reply;
    answer->value = arena_copy_text(&rig.arena, reply->text);
    outcome = reply->outcome ? *reply->outcome : (struct txn_outcome){0};
    refused_key = arena_copy_text(&rig.arena, reply->refused_key);
}

static struct answer *submit(struct rig_router *router, struct lease_request request) {
    struct answer *answer = ARENA_NEW_ARRAY(&rig.arena, struct answer, 1);
    *answer = (struct answer){.value = ""};
    lease_submit(&router->env, &request, answered, answer);
    return answer;
}

static int64_t expect(struct answer *answer, enum lease_result result, enum lease_hold_state state,
                      int line) {
    cr_assert_eq(rig_result(answer), result, "line %d: result %d", line, answer->reply.result);
    cr_assert_eq(answer->reply.state, state, "line %d: state %d", line, answer->reply.state);
    return answer->reply.lease.id;
}

#define SEND(router, ...) \
    submit(&rig.router, (struct lease_request){.op = LEASE_HOLD_##__VA_ARGS__})
#define TOLD_BY(router, result, state, ...) \
    expect(SEND(router, __VA_ARGS__), LEASE_##result, LEASE_HOLD_##state, __LINE__)
#define TOLD(...) TOLD_BY(client, __VA_ARGS__)
#define FAILS(why, ...) cr_assert_eq(rig_await(SEND(client, __VA_ARGS__))->reply.code, ROUTER_##why)
#define AMOUNT(key, delta)          \
    {                               \
        1, &(struct lease_amount) { \
            S(key), delta           \
        }                           \
    }

static struct txn_op add(const char *key, int64_t delta) {
    return (struct txn_op){.kind = TXN_OP_ADD, .key = S(key), .delta = delta, .maximum = 1000};
}

static struct txn_op insert(const char *key) {
    return (struct txn_op){.kind = TXN_OP_INSERT, .key = S(key), .value = S("paid")};
}

static struct txn_command *only(const char *request_id) {
    struct txn_command *command = ARENA_NEW_ARRAY(&rig.arena, struct txn_command, 1);
    *command = (struct txn_command){.request_id = S(request_id),
                                    .ops = ARENA_NEW_ARRAY(&rig.arena, struct txn_op, 2)};
    return command;
}

static struct txn_command *with(struct txn_op op, struct txn_command *command) {
    command->ops[command->op_count++] = op;
    return command;
}

static struct txn_command *debit(int64_t amount, const char *request_id) {
    return with(add("ada", -amount), only(request_id));
}

/* 30 from ada to the payee, with a receipt. */
static int64_t transfer(const char *request_id, uint64_t ttl_ms) {
    const struct txn_op steps[] = {add(PAYEE, 30), insert("receipt")};
    return TOLD(DONE, OPEN, RESERVE, .ttl_ms = ttl_ms, .command = debit(30, request_id),
                .step_count = 2, .steps = steps);
}

static void expect_balances(const char *payer, const char *payee) {
    cr_assert_str_eq(rig_get("ada"), payer);
    cr_assert_str_eq(rig_get(PAYEE), payee);
}

/* ---- states ---- */

Test(payments, every_call_tells_what_became_of_the_hold) {
    int64_t kept = TOLD(DONE, OPEN, RESERVE, .ttl_ms = LONG_MS, .command = debit(1, "kept"));
    int64_t back = TOLD(DONE, OPEN, RESERVE, .ttl_ms = LONG_MS, .command = debit(2, "back"));
    int64_t late = TOLD(DONE, OPEN, RESERVE, .ttl_ms = 1000, .command = debit(4, "late"));
    TOLD(DONE, OPEN, RESERVE, .ttl_ms = LONG_MS, .command = debit(1, "kept"));
    TOLD(DONE, OPEN, GET, .id = kept);
    TOLD(DONE, CONFIRMED, CONFIRM, .id = kept, .command = only("pay"));
    TOLD(DONE, RELEASED, RELEASE, .id = back);
    rig_run_ms(3000);
    TOLD(DONE, CONFIRMED, GET, .id = kept);
    TOLD(DONE, RELEASED, GET, .id = back);
    TOLD(DONE, LAPSED, GET, .id = late);
    TOLD(NOT_FOUND, UNKNOWN, GET, .id = 7);
    TOLD(DONE, RELEASED, RESERVE, .ttl_ms = LONG_MS, .command = debit(2, "back"));
    TOLD(DONE, CONFIRMED, CONFIRM, .id = kept, .command = only("pay"));
    TOLD(NOT_FOUND, CONFIRMED, CONFIRM, .id = kept, .command = only("pay again"));
    TOLD(NOT_FOUND, LAPSED, CONFIRM, .id = late);
    TOLD(NOT_FOUND, CONFIRMED, RELEASE, .id = kept);
    TOLD(NOT_FOUND, RELEASED, EXTEND, .id = back, .ttl_ms = 1000);
    cr_assert_str_eq(rig_get("ada"), "99");
}

Test(payments, a_refused_give_back_is_neither_open_nor_over) {
    int64_t hold = transfer("", LONG_MS);
    cr_assert_eq(rig_write(&(struct txn_op){.kind = TXN_OP_DELETE, .key = S("ada")}, 1), TXN_DONE);
    TOLD(REFUSED, GIVE_BACK_REFUSED, RELEASE, .id = hold);
    TOLD(DONE, GIVE_BACK_REFUSED, GET, .id = hold);
    TOLD(NOT_FOUND, GIVE_BACK_REFUSED, EXTEND, .id = hold, .ttl_ms = 1000);
    TOLD(NOT_FOUND, GIVE_BACK_REFUSED, CONFIRM, .id = hold);
    cr_assert_eq(rig_put("ada", "70", 0), TXN_DONE);
    TOLD(DONE, RELEASED, RELEASE, .id = hold);
    expect_balances("100", "");
    cr_assert_eq(rig_rows(), 2);
}

Test(payments, only_the_owner_learns_the_state) {
    TOLD(DONE, OPEN, RESERVE, .id = 7, .user = S("ann"), .ttl_ms = LONG_MS,
         .command = debit(1, ""));
    FAILS(DENIED, GET, .id = 7, .user = S("bob"));
    FAILS(DENIED, EXTEND, .id = 7, .user = S("bob"), .ttl_ms = 1000);
    TOLD(DONE, CONFIRMED, CONFIRM, .id = 7, .user = S("eve"), .admin = true);
    FAILS(DENIED, GET, .id = 7, .user = S("bob"));
    TOLD(NOT_FOUND, UNKNOWN, RELEASE, .id = 7, .user = S("bob"));
    TOLD(DONE, CONFIRMED, GET, .id = 7, .user = S("ann"));
}

/* A call looks at the clock before each request. Its first write is a guess. */
static uint64_t stop_oracle_after_a_write(void *ctx) {
    if (rig.client.writes > 1) cluster_stop_oracle(rig.cluster, true);
    return cluster_now_us(rig.cluster);
}

Test(payments, a_result_stands_if_the_state_cannot_be_read) {
    struct rig_router failing = {.env = rig.client.env};
    failing.env.now_us = stop_oracle_after_a_write;
    rig.client.writes = 0;
    expect(submit(&failing, (struct lease_request){.op = LEASE_HOLD_CONFIRM, .id = 7}),
           LEASE_NOT_FOUND, LEASE_HOLD_UNTOLD, __LINE__);
}

/* ---- extensions ---- */

Test(payments, an_extension_adds_time_and_takes_none_away) {
    int64_t hold = transfer("", 2000);
    rig_run_ms(1000);
    TOLD(DONE, OPEN, EXTEND, .id = hold, .ttl_ms = 6000);
    TOLD(DONE, OPEN, EXTEND, .id = hold, .ttl_ms = 1000);
    FAILS(INVALID, EXTEND, .id = hold, .ttl_ms = 999);
    rig_run_ms(5000);
    TOLD(DONE, OPEN, GET, .id = hold);
    rig_run_ms(3000);
    TOLD(DONE, LAPSED, GET, .id = hold);
    expect_balances("100", "");
}

/* The confirmation has read the hold, and its write waits while the other router acts. */
static struct answer *delay(struct answer *confirmation) {
    rig.client.delays_writes = true;
    rig_run_ms(50);
    cr_assert(!confirmation->done && !list_empty(&rig.client.delayed));
    return confirmation;
}

static void go_on(struct answer *confirmation, enum lease_result result,
                  enum lease_hold_state state) {
    rig.client.delays_writes = false;
    expect(confirmation, result, state, __LINE__);
}

Test(payments, an_extension_does_not_spoil_a_confirmation_under_way) {
    int64_t plain = TOLD(DONE, OPEN, RESERVE, .ttl_ms = 9000, .command = debit(10, ""));
    struct answer *part = delay(SEND(client, CONFIRM, .id = plain, .keep = AMOUNT("ada", -4)));
    TOLD_BY(reaping, DONE, OPEN, EXTEND, .id = plain, .ttl_ms = LONG_MS);
    go_on(part, LEASE_DONE, LEASE_HOLD_CONFIRMED);
    int64_t pending = transfer("", 9000);
    struct answer *whole = delay(SEND(client, CONFIRM, .id = pending));
    TOLD_BY(reaping, DONE, OPEN, EXTEND, .id = pending, .ttl_ms = LONG_MS);
    go_on(whole, LEASE_DONE, LEASE_HOLD_CONFIRMED);
    expect_balances("66", "30");
}

/* The bill's range refuses before that of the hold. */
Test(payments, the_loser_of_two_confirmations_hears_that_the_hold_was_confirmed) {
    const struct txn_op steps[] = {add(PAYEE, 600), insert("bill")};
    int64_t hold = TOLD(DONE, OPEN, RESERVE, .ttl_ms = LONG_MS, .command = debit(30, ""),
                        .step_count = 2, .steps = steps);
    const struct txn_command *second = with(add("fees", 1), only("second"));
    struct answer *loser = delay(SEND(client, CONFIRM, .id = hold, .command = second));
    TOLD_BY(reaping, DONE, CONFIRMED, CONFIRM, .id = hold);
    rig_run_ms(200);
    rig.client.prompt_range = 1;
    rig_run_ms(50);
    go_on(loser, LEASE_NOT_FOUND, LEASE_HOLD_CONFIRMED);
    cr_assert_str_empty(refused_key);
    TOLD(NOT_FOUND, CONFIRMED, CONFIRM, .id = hold, .command = second);
    expect_balances("70", "600");
}

/* ---- parts and steps ---- */

Test(payments, a_part_is_kept_once_and_the_rest_returns) {
    struct txn_command *twice = with(add("ada", -20), debit(10, ""));
    const struct lease_amount amounts[] = {{S("ada"), -10}, {S("ada"), -15}, {S("bob"), 0}};
    TOLD(DONE, OPEN, RESERVE, .id = 7, .ttl_ms = LONG_MS, .command = twice);
    FAILS(INVALID, CONFIRM, .id = 7, .keep = {1, amounts});
    FAILS(INVALID, CONFIRM, .id = 7, .keep = {3, amounts});
    FAILS(INVALID, CONFIRM, .id = 7, .step_amounts = {2, amounts});
    for (int i = 0; i < 2; i++)
        TOLD(DONE, CONFIRMED, CONFIRM, .id = 7, .command = only("pay"), .keep = {2, amounts});
    TOLD(REFUSED, CONFIRMED, CONFIRM, .id = 7, .command = only("pay"));
    cr_assert_eq(outcome.result, TXN_REFUSED_REQUEST_ID_REUSED);
    cr_assert_str_eq(rig_get("ada"), "75");
}

Test(payments, a_part_states_sound_amounts_for_the_steps_too) {
    int64_t hold = transfer("", LONG_MS);
    FAILS(INVALID, CONFIRM, .id = hold, .keep = AMOUNT("ada", -20));
    const int64_t unsound[][2] = {{-31, 20}, {1, 20}, {-20, 31}, {-20, -1}};
    for (size_t i = 0; i < sizeof(unsound) / sizeof(unsound[0]); i++)
        FAILS(INVALID, CONFIRM, .id = hold, .keep = AMOUNT("ada", unsound[i][0]),
              .step_amounts = AMOUNT(PAYEE, unsound[i][1]));
    TOLD(DONE, CONFIRMED, CONFIRM, .id = hold, .keep = AMOUNT("ada", -20),
         .step_amounts = AMOUNT(PAYEE, 20));
    expect_balances("80", "20");
}

/* The repetition finds no timer, so the insert must not have moved the record. */
Test(payments, steps_are_done_by_the_confirmation_alone_and_once) {
    int64_t hold = transfer("ask", LONG_MS);
    expect_balances("70", "");
    for (int i = 0; i < 2; i++) {
        TOLD(DONE, CONFIRMED, CONFIRM, .id = hold, .command = with(add("fees", 1), only("pay")));
        cr_assert(outcome.replayed == (i > 0) && outcome.number_count == 1);
    }
    expect_balances("70", "30");
    cr_assert_str_eq(rig_get("receipt"), "paid");
    cr_assert_eq(rig_rows(), 5);
}

Test(payments, a_plain_confirmation_is_one_request) {
    int64_t hold = TOLD(DONE, OPEN, RESERVE, .ttl_ms = LONG_MS, .command = debit(30, "ask"));
    rig_run_ms(500);
    uint32_t requests = rig.client.requests;
    TOLD(DONE, CONFIRMED, CONFIRM, .id = hold, .command = only("pay"));
    cr_assert_eq(rig.client.requests - requests, 1);
    cr_assert_eq(rig_rows(), 2);
}

Test(payments, a_wrong_guess_of_the_timer_leaves_the_request_unused) {
    const struct router_once key = {.key = S("order-7")};
    const struct txn_op steps[] = {add(PAYEE, 30)};
    int64_t by_id = transfer("ask", LONG_MS);
    int64_t by_key = TOLD(DONE, OPEN, RESERVE, .ttl_ms = LONG_MS, .command = debit(30, ""),
                          .step_count = 1, .steps = steps);
    for (int i = 0; i < 2; i++) {
        TOLD(DONE, CONFIRMED, CONFIRM, .id = by_id, .command = only("pay"));
        cr_assert_eq(outcome.replayed, i > 0);
        TOLD(DONE, CONFIRMED, CONFIRM, .id = by_key, .command = only(""), .once = &key);
        cr_assert_eq(outcome.replayed, i > 0);
    }
    expect_balances("40", "60");
}

Test(payments, a_refused_step_leaves_the_hold_open) {
    int64_t hold = transfer("", LONG_MS);
    cr_assert_eq(rig_put(PAYEE, "990", 0), TXN_DONE);
    TOLD(REFUSED, OPEN, CONFIRM, .id = hold, .command = with(add("fees", 1), only("")));
    cr_assert(outcome.result == TXN_REFUSED_BOUND && outcome.index == 1);
    cr_assert_str_eq(refused_key, PAYEE);
    cr_assert_eq(rig_put(PAYEE, "0", 0), TXN_DONE);
    cr_assert_eq(rig_put("receipt", "old", 0), TXN_DONE);
    TOLD(REFUSED, OPEN, CONFIRM, .id = hold, .command = only("pay"));
    cr_assert(outcome.result == TXN_REFUSED_EXISTS && outcome.index == 0);
    cr_assert_str_eq(refused_key, "receipt");
    FAILS(INVALID, CONFIRM, .id = hold, .command = with(insert("receipt"), only("")));
    TOLD(DONE, RELEASED, RELEASE, .id = hold);
    TOLD(REFUSED, RELEASED, CONFIRM, .id = hold, .command = only("pay"));
    expect_balances("100", "0");
    cr_assert_str_eq(rig_get("fees"), "");
}

Test(payments, bad_steps_change_nothing) {
    static uint8_t large[LEASE_HOLD_STEP_BYTES_MAX];
    struct txn_op bad[][2] = {
        {insert("k"), add("k", 1)}, {insert("k"), insert("l")}, {insert("k"), insert("l")}};
    bad[1][1].key = lease_key(&rig.arena, 7);
    bad[2][1].value = slice_make(large, sizeof(large));
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        FAILS(INVALID, RESERVE, .ttl_ms = 1000, .command = debit(1, ""), .step_count = 2,
              .steps = bad[i]);
    cr_assert_eq(rig.client.writes, 1);
}

Test(payments, a_confirmation_does_not_reach_a_later_hold_with_the_id) {
    const struct txn_op credit = add(PAYEE, 10);
    TOLD(DONE, OPEN, RESERVE, .id = 7, .ttl_ms = LONG_MS, .command = debit(10, ""));
    struct answer *part = delay(SEND(client, CONFIRM, .id = 7, .keep = AMOUNT("ada", -1)));
    TOLD_BY(reaping, DONE, RELEASED, RELEASE, .id = 7);
    TOLD_BY(reaping, DONE, OPEN, RESERVE, .id = 7, .ttl_ms = LONG_MS, .command = debit(2, ""));
    go_on(part, LEASE_NOT_FOUND, LEASE_HOLD_OPEN);
    struct answer *whole =
        delay(SEND(client, CONFIRM, .id = 7, .command = with(add("fees", 1), only(""))));
    TOLD_BY(reaping, DONE, RELEASED, RELEASE, .id = 7);
    TOLD_BY(reaping, DONE, OPEN, RESERVE, .id = 7, .ttl_ms = LONG_MS, .command = debit(10, ""),
            .step_count = 1, .steps = &credit);
    go_on(whole, LEASE_NOT_FOUND, LEASE_HOLD_OPEN);
    expect_balances("90", "");
}

/* ---- holds that the router remembers ---- */

static void start_remembering(void) {
    start();
    rig.client.env.recent_holds = lease_recent_holds_new();
}

static void stop_remembering(void) {
    rig_done();
    lease_recent_holds_free(rig.client.env.recent_holds);
}

TestSuite(recent_holds, .init = start_remembering, .fini = stop_remembering);

/* Hold `id` takes 1 from ada. With a `credit`, its confirmation adds that to the payee. */
static void reserve_at(struct rig_router *router, int64_t id, int64_t credit) {
    const struct txn_op step = add(PAYEE, credit);
    const struct lease_request request = {.op = LEASE_HOLD_RESERVE,
                                          .id = id,
                                          .ttl_ms = LONG_MS,
                                          .command = debit(1, ""),
                                          .step_count = credit != 0,
                                          .steps = &step};
    expect(submit(router, request), LEASE_DONE, LEASE_HOLD_OPEN, __LINE__);
    rig_run_ms(500);
}

struct cost {
    uint32_t reads, lone_writes; /* the latter within one range */
};

static struct cost confirm(int64_t id) {
    rig.client.requests = rig.client.writes = rig.client.prewrites = 0;
    TOLD(DONE, CONFIRMED, CONFIRM, .id = id);
    const struct cost cost = {rig.client.requests - rig.client.writes,
                              rig.client.writes - rig.client.prewrites};
    rig_run_ms(500);
    return cost;
}

Test(recent_holds, a_hold_with_steps_is_confirmed_without_a_read) {
    reserve_at(&rig.client, 7, 30);
    cr_assert_eq(confirm(7).reads, 0);
    expect_balances("99", "30");
}

Test(recent_holds, a_plain_timer_is_guessed_only_while_such_guesses_are_right) {
    for (int64_t id = 1; id <= 2; id++) {
        reserve_at(&rig.reaping, id, 30);
        const struct cost cost = confirm(id);
        cr_assert_eq(cost.reads, 1);
        cr_assert_eq(cost.lone_writes, id == 1);
    }
    for (uint32_t read = 0; read <= LEASE_RECENT_PLAIN_TIMERS_MIN; read++) {
        reserve_at(&rig.reaping, 7, 0);
        cr_assert_eq(confirm(7).reads, read < LEASE_RECENT_PLAIN_TIMERS_MIN);
    }
}

/* The remembered step would be refused, too. */
Test(recent_holds, a_hold_that_has_ended_elsewhere_is_not_found) {
    reserve_at(&rig.client, 7, 2000);
    TOLD_BY(reaping, DONE, RELEASED, RELEASE, .id = 7);
    for (int i = 0; i < 2; i++)
        TOLD(NOT_FOUND, RELEASED, CONFIRM, .id = 7, .command = only("pay"));
    expect_balances("100", "");
}

/* So many go in groups, but for the first few. Every other id has passed to another hold. */
Test(recent_holds, a_timer_that_is_out_of_date_leaves_the_request_unused) {
    enum { HOLDS = 32 };
    struct answer *answers[HOLDS];
    for (int64_t id = 1; id <= HOLDS; id++) {
        reserve_at(&rig.client, id, 1);
        if (id % 2) continue;
        TOLD_BY(reaping, DONE, RELEASED, RELEASE, .id = id);
        reserve_at(&rig.reaping, id, 10);
    }
    for (int64_t id = 1; id <= HOLDS; id++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "pay %d", (int)id); /* it fits */
        const struct router_once key = {.key = S(name)};
        bool has_key = id % 4 == 0;
        answers[id - 1] = SEND(client, CONFIRM, .id = id, .command = only(has_key ? "" : name),
                               .once = has_key ? &key : NULL);
    }
    for (int i = 0; i < HOLDS; i++)
        expect(answers[i], LEASE_DONE, LEASE_HOLD_CONFIRMED, __LINE__);
    expect_balances("68", "176");
}

Test(recent_holds, confirmations_that_guess_share_groups) {
    enum { HOLDS = 32 };
    struct answer *answers[HOLDS];
    for (int64_t id = 1; id <= HOLDS; id++)
        reserve_at(&rig.client, id, 1);
    rig.client.prewrites = 0;
    for (int64_t id = 1; id <= HOLDS; id++)
        answers[id - 1] = SEND(client, CONFIRM, .id = id);
    for (int i = 0; i < HOLDS; i++)
        expect(answers[i], LEASE_DONE, LEASE_HOLD_CONFIRMED, __LINE__);
    cr_assert_lt(rig.client.prewrites, HOLDS);
}

Test(recent_holds, another_user_is_denied) {
    TOLD(DONE, OPEN, RESERVE, .id = 7, .user = S("ann"), .ttl_ms = LONG_MS,
         .command = debit(1, ""));
    FAILS(DENIED, CONFIRM, .id = 7, .user = S("bob"));
}

Test(recent_holds, old_and_lapsed_ones_are_forgotten) {
    static const uint8_t timer[LEASE_RECENT_TIMER_BYTES_MAX];
    const int64_t count = LEASE_RECENT_HOLDS_BYTES_MAX / sizeof(timer);
    struct lease_recent_holds *recent = rig.client.env.recent_holds;
    struct buf taken = {0};
    for (int64_t id = 1; id <= count; id++)
        lease_recent_holds_put(recent, id, slice_make(timer, sizeof(timer)), 10);
    cr_assert_not(lease_recent_holds_take(recent, 1, 9, &taken));
    cr_assert_not(lease_recent_holds_take(recent, count, 10, &taken));
    cr_assert(lease_recent_holds_take(recent, count / 2, 9, &taken));
    cr_assert_not(lease_recent_holds_take(recent, count / 2, 9, &taken));
    buf_done(&taken);
}

/* ---- the sweeper ---- */

#define WINDOW_MS 8000U

static uint64_t window_ms = WINDOW_MS;

static void sweep_ms(struct lease_sweeper *sweeper, uint64_t ms) {
    struct range_store *store =
        cluster_store(rig.cluster, cluster_leader(rig.cluster, RIG_LAST_RANGE));
    for (uint64_t spent_ms = 0; spent_ms < ms; spent_ms += 10) {
        (void)lease_sweeper_turn(sweeper, store, window_ms); /* often enough */
        rig_run_ms(10);
    }
}

static void put_row(uint8_t letter, uint16_t number) {
    const uint8_t name[] = {letter, (uint8_t)(number >> 8), (uint8_t)number};
    struct txn_op op = {.kind = TXN_OP_PUT,
                        .key = txn_reserved_key(&rig.arena, slice_make(name, sizeof(name)))};
    cr_assert_eq(rig_write(&op, 1), TXN_DONE);
}

Test(payments, old_ends_and_keys_are_swept_and_nothing_else) {
    struct lease_sweeper *sweeper = lease_sweeper_new(&rig.client.env);
    for (uint16_t i = 0; i < 300; i++)
        put_row('k', i);
    put_row('f', 0);
    put_row('l', 0);
    int64_t open = transfer("", LONG_MS), ended = transfer("", LONG_MS);
    TOLD(DONE, RELEASED, RELEASE, .id = ended);
    sweep_ms(sweeper, WINDOW_MS - 200);
    TOLD(DONE, RELEASED, GET, .id = ended);
    sweep_ms(sweeper, WINDOW_MS / 2);
    TOLD(NOT_FOUND, UNKNOWN, GET, .id = ended);
    TOLD(DONE, OPEN, GET, .id = open);
    cr_assert_eq(rig_rows(), 5);
    rig.client.requests = rig.client.writes = 0;
    sweep_ms(sweeper, WINDOW_MS);
    cr_assert(rig.client.requests <= 15 && rig.client.writes == 0); /* 5 for each kind of row */
    lease_sweeper_free(sweeper);
}

Test(payments, the_sweeper_follows_a_change_of_the_window) {
    struct lease_sweeper *sweeper = lease_sweeper_new(&rig.client.env);
    int64_t ended = transfer("", LONG_MS);
    TOLD(DONE, RELEASED, RELEASE, .id = ended);
    sweep_ms(sweeper, WINDOW_MS - 500);
    window_ms = TXN_REQUEST_WINDOW_MS;
    sweep_ms(sweeper, WINDOW_MS);
    TOLD(DONE, RELEASED, GET, .id = ended);
    window_ms = WINDOW_MS;
    sweep_ms(sweeper, WINDOW_MS / 2);
    TOLD(NOT_FOUND, UNKNOWN, GET, .id = ended);
    lease_sweeper_free(sweeper);
}

Test(payments, the_sweeper_spares_an_end_that_was_written_again) {
    struct lease_sweeper *sweeper = lease_sweeper_new(&rig.client.env);
    TOLD(DONE, OPEN, RESERVE, .id = 7, .ttl_ms = LONG_MS, .command = debit(1, ""));
    TOLD(DONE, RELEASED, RELEASE, .id = 7);
    sweep_ms(sweeper, 10);
    rig_run_ms(WINDOW_MS + 500);
    rig.client.delays_writes = true;
    sweep_ms(sweeper, 100);
    cr_assert(!list_empty(&rig.client.delayed));
    TOLD_BY(reaping, DONE, OPEN, RESERVE, .id = 7, .ttl_ms = LONG_MS, .command = debit(1, ""));
    TOLD_BY(reaping, DONE, CONFIRMED, CONFIRM, .id = 7);
    lease_sweeper_free(sweeper); /* while it waits */
    rig.client.delays_writes = false;
    rig_run_ms(500);
    TOLD(DONE, CONFIRMED, GET, .id = 7);
}

Test(payments, max_is_no_step) {
    const struct txn_op step = {.kind = TXN_OP_MAX, .key = S(PAYEE), .number = 30};
    FAILS(INVALID, RESERVE, .ttl_ms = LONG_MS, .command = debit(1, ""), .step_count = 1,
          .steps = &step);
}

/* ---- rows ---- */

Test(payments, steps_and_ends_survive_encoding_and_no_prefix_decodes) {
    struct prng *prng = cluster_prng(rig.cluster);
    for (int i = 0; i < 200; i++) {
        struct txn_op steps[4];
        struct lease_timer timer = {.step_count = 1 + i % 4, .steps = steps}, back;
        for (uint32_t j = 0; j < timer.step_count; j++) {
            steps[j] = add("key", (int64_t)prng_next(prng));
            do
                steps[j].kind = (enum txn_op_kind)prng_below(prng, TXN_OP_KINDS_END);
            while (!txn_op_traits(steps[j].kind)->name);
            steps[j].value = slice_make("value", prng_below(prng, 6));
        }
        struct slice bytes = lease_timer_encode(&rig.arena, &timer);
        cr_assert(bytes.data[0] == 2 && lease_timer_decode(bytes, &rig.arena, &back));
        cr_assert(slice_equal(lease_timer_encode(&rig.arena, &back), bytes));
        bytes.len = prng_below(prng, bytes.len);
        cr_assert(!lease_timer_decode(bytes, &rig.arena, &back));
        struct lease_hold_end end = {(enum lease_hold_state)(1 + i % 3), slice_make("ann", i % 4)};
        bytes = lease_hold_end_encode(&rig.arena, &end);
        cr_assert(lease_hold_end_decode(bytes, &end));
        cr_assert(slice_equal(lease_hold_end_encode(&rig.arena, &end), bytes));
        bytes.len = prng_below(prng, bytes.len);
        cr_assert(!lease_hold_end_decode(bytes, &end));
    }
}

Test(payments, a_timer_of_a_ledger_keeps_its_options_and_has_its_own_marker) {
    struct txn_op wide = add("ada", 1), row = insert("order");
    wide.wide = wide.journal = true;
    wide.delta = TXN_AMOUNT_MAX;
    wide.value = S("note");
    struct lease_timer timer = {.add_count = 1, .adds = &wide, .on_lapse = {1, &row}}, back;
    struct slice bytes = lease_timer_encode(&rig.arena, &timer);
    cr_assert(bytes.data[0] == 3 && lease_timer_decode(bytes, &rig.arena, &back));
    cr_assert(back.adds->delta == TXN_AMOUNT_MAX && slice_equal(back.adds->value, S("note")));
    cr_assert(back.on_release.count == 0 && back.on_lapse.count == 1);
    cr_assert_not(slice_equal(lease_hold_marker_key(&rig.arena, 1, &timer),
                              lease_hold_marker_key(&rig.arena, 1, &(struct lease_timer){0})));
    while (bytes.len-- > 0)
        cr_assert_not(lease_timer_decode(bytes, &rig.arena, &back));
}
