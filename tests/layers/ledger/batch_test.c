/* Batches that fail halfway and are repeated, under the router's real limits on a user. */
#include <criterion/criterion.h>

#include "base/access/access_change.h"
#include "base/access/access_limits.h"
#include "base/prng.h"
#include "base/resources/tenants.h"
#include "router/metrics.h"
#include "storage/mvcc.h"
#include "tests/layers/ledger/calls.h"

#define COUNT_MAX 300U
#define USER SLICE_LITERAL("payroll")

static struct ledger_transfer transfers[COUNT_MAX];
static struct rig_call batch;

/* Of the last attempt. */
static struct attempt {
    enum ledger_result result, results[COUNT_MAX];
    const char *text;
    uint32_t made, requests, retry_after_us;
} last;

static bool on_outcome(void *ctx, uint32_t index, const struct ledger_reply *reply) {
    cr_assert_eq(last.results[index], 0);
    last.results[index] = reply->result;
    last.made += reply->result <= LEDGER_DECLINED && !reply->replayed;
    return true;
}

static void on_done(void *ctx, const struct ledger_reply *reply) {
    last.result = reply->result;
    last.text = arena_copy_text(&rig.arena, reply->text);
    last.retry_after_us = reply->failure.retry_after_us;
}

static void count_request(const struct router_request *request) {
    last.requests++;
}

static void make(const char *text) {
    cr_assert_eq(calls_make_one(text)->result, LEDGER_DONE, "%s", text);
}

static void set_up(void) {
    rig_start(RIG_MANY_RANGES);
    rig.before_request = count_request;
    make("open bank EUR floor=none");
    make("open ada EUR");
    batch =
        (struct rig_call){{LEDGER_MAKE_TRANSFER, SLICE_LITERAL(RIG_LEDGER), .transfers = transfers},
                          .done = on_done,
                          .outcome = on_outcome};
}

static void tear_down(void) {
    rig_stop();
    account_unref(batch.account);
}

TestSuite(ledger_batch, .init = set_up, .fini = tear_down, .timeout = 120);

static void add(uint32_t count, const char *words) {
    for (; count > 0; count--) {
        const uint32_t index = batch.request.transfer_count++;
        transfers[index] = calls_parse(calls_format("transfer t%u %s", index, words))->transfer;
    }
}

static void limit(struct access_limits limits) {
    struct client_share *share =
        client_share_new(&(struct client_share_config){.bytes = 1U << 30, .user_percent = 100});
    struct access_policy *policy = access_policy_new();
    struct buf encoded = {0};
    struct buf error = {0};
    access_limits_encode(&encoded, limits);
    const struct access_change changes[] = {
        {.kind = ACCESS_USER_ADD, .user = USER},
        {.kind = ACCESS_USER_LIMIT, .user = USER, .limits = slice_from_buf(&encoded)}};
    for (size_t i = 0; i < COUNT_OF(changes); i++)
        cr_assert_eq(access_policy_change(&policy, &changes[i], &error), STATUS_OK);
    tenants_set_policy(client_share_tenants(share), policy);
    batch.account = account_open(share, USER);
    account_identify(batch.account, USER, (struct account_party){1});
    access_policy_unref(policy);
    client_share_unref(share);
    buf_done(&encoded);
}

static enum ledger_result send_batch(void) {
    last = (struct attempt){0};
    rig_submit(&batch);
    rig_await();
    return last.result;
}

/* As a client does. Returns how long that took. */
static uint64_t repeat_until_done_ms(void) {
    const uint64_t began_ts = rig_now_ts();
    uint32_t made = 0;
    while (send_batch() != LEDGER_DONE) {
        cr_assert_gt(last.made, 0, "it stays at %u: %s", made, last.text);
        cr_assert(!strstr(last.text, "nothing"), "%s", last.text);
        made += last.made;
        rig_wait_ms(last.retry_after_us / 1000, false);
    }
    cr_expect_gt(made, 0, "it was never repeated");
    cr_expect_eq(made + last.made, batch.request.transfer_count);
    cr_expect_eq(rig_check(), 0);
    return (rig_now_ts() - began_ts) >> MVCC_TS_COUNTER_BITS;
}

/* It takes about the time that the limit asks for, less the second that a user may save up. */
Test(ledger_batch, each_repeat_gets_further_under_a_limit_on_requests) {
    limit((struct access_limits){.requests_per_s = 30});
    add(300, "bank:-1 ada:1");
    const uint64_t took_ms = repeat_until_done_ms();
    cr_expect(took_ms >= 9000 && took_ms < 15000, "%lu", took_ms);
}

/* A decline takes three requests, which is more than this user can save up. */
Test(ledger_batch, each_repeat_gets_further_at_one_request_a_second) {
    limit((struct access_limits){.requests_per_s = 1});
    add(10, "ada:-1 bank:1");
    cr_expect_geq(repeat_until_done_ms(), 10000);
}

/* In the end, the look-up alone takes more than this user can save up. */
Test(ledger_batch, each_repeat_gets_further_under_a_limit_on_bytes) {
    limit((struct access_limits){.bytes_per_s = 10000});
    add(40, "bank:-1 ada:1 data=x*1000");
    cr_expect_geq(repeat_until_done_ms(), 3000);
}

/* The look-up judges as a transfer does. */
Test(ledger_batch, a_repeat_takes_two_reads) {
    add(1, "ada:-999 bank:999");
    add(99, "bank:-1 ada:1");
    cr_assert_eq(send_batch(), LEDGER_DONE);
    transfers[1].data = SLICE_LITERAL("other");
    transfers[2].leg_count = 1;
    cr_assert_eq(send_batch(), LEDGER_DONE);
    const enum ledger_result results[] = {LEDGER_DECLINED, LEDGER_MISMATCH, LEDGER_INVALID,
                                          LEDGER_DONE};
    cr_expect_arr_eq(last.results, results, sizeof(results));
    cr_expect(last.made == 0 && last.requests == 2);
}

/* More than a window of them come first. */
Test(ledger_batch, transfers_that_await_a_seal_hold_up_no_others) {
    make("open old EUR state=importing");
    add(290, "bank:-1 old:1");
    add(10, "bank:-1 ada:1");
    cr_expect(send_batch() == LEDGER_DONE && last.made == 10);
    cr_expect(last.results[289] == LEDGER_FAILED && last.results[290] == LEDGER_DONE);
    make("seal old");
    cr_expect(send_batch() == LEDGER_DONE && last.made == 290);
}

/* The copy may still be given up. */
Test(ledger_batch, no_record_of_a_half_copied_ledger_is_an_answer) {
    add(2, "bank:-1 ada:1");
    cr_assert_eq(send_batch(), LEDGER_DONE);
    rig_put(SLICE_LITERAL(RIG_PREFIX), SLICE_LITERAL("copying"));
    rig_await();
    cr_expect(send_batch() == LEDGER_FAILED && last.results[0] == 0 && last.results[1] == 0);
}

/* ---- near the floors ---- */

/* Ada, Bob and Abe have 100 each, and pay each other up to that. So does the stranger, if any. */
static void add_circle(const char *stranger) {
    const char *const names[] = {"ada", "bob", "abe"};
    struct prng prng;
    prng_init(&prng, 1);
    make("open bob EUR");
    make("open abe EUR");
    make("transfer funds bank:-300 ada:100 bob:100 abe:100");
    for (uint32_t i = 0; i < COUNT_MAX; i++) {
        const uint64_t from = prng_below(&prng, 3);
        const uint64_t to = (from + 1 + prng_below(&prng, 2)) % 3;
        const unsigned amount = 1 + (unsigned)prng_below(&prng, 100);
        add(1, calls_format("%s:-%u %s:%u", stranger && i % 20 == 0 ? stranger : names[from],
                            amount, names[to], amount));
    }
}

static int64_t count_attempts(void) {
    const int64_t before = atomic_load(&metric_router_transactions_total.value);
    cr_assert_eq(send_batch(), LEDGER_DONE, "%s", last.text);
    cr_expect(last.made == COUNT_MAX && rig_check() == 0);
    return atomic_load(&metric_router_transactions_total.value) - before;
}

Test(ledger_batch, debits_follow_the_credits_that_cover_them) {
    add_circle(NULL);
    cr_expect_leq(count_attempts(), COUNT_MAX + COUNT_MAX / 4);
}

/* The batch counts on credits from an account that turns out to be empty. */
Test(ledger_batch, a_wrong_order_costs_attempts_and_changes_no_rule) {
    make("open eve EUR");
    add_circle("eve");
    cr_expect_leq(count_attempts(), 4 * COUNT_MAX);
    for (uint32_t i = 0; i < COUNT_MAX; i += 20)
        cr_expect_eq(last.results[i], LEDGER_DECLINED);
}

Test(ledger_batch, reading_the_funds_gets_no_transfer_past_a_pause) {
    const struct slice stamped = SLICE_LITERAL("EUR 2 open 0 none copy 7");
    add_circle(NULL);
    rig_put(SLICE_LITERAL(RIG_PREFIX), SLICE_LITERAL("paused"));
    rig_put(SLICE_LITERAL(RIG_PREFIX "a:ada/"), stamped);
    rig_put(SLICE_LITERAL(RIG_PREFIX "a:bob/"), stamped);
    rig_put(SLICE_LITERAL(RIG_PREFIX "a:abe/"), stamped);
    rig_await();
    cr_expect_eq(send_batch(), LEDGER_FAILED);
    cr_expect_eq(last.made, 0);
}

static void on_single(void *ctx, const struct ledger_reply *reply) {
    cr_assert(reply->result == LEDGER_DONE || reply->result == LEDGER_DECLINED);
}

Test(ledger_batch, the_same_transfers_as_single_calls_take_three_attempts_on_average) {
    static struct rig_call singles[COUNT_MAX];
    add_circle(NULL);
    const int64_t before = atomic_load(&metric_router_transactions_total.value);
    for (uint32_t i = 0; i < COUNT_MAX; i++) {
        singles[i] = (struct rig_call){batch.request, .done = on_single};
        singles[i].request.transfer_count = 1;
        singles[i].request.transfers = &transfers[i];
        rig_submit(&singles[i]);
    }
    rig_await();
    cr_expect_leq(atomic_load(&metric_router_transactions_total.value) - before, 3 * COUNT_MAX);
}
