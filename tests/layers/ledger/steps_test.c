/* Calls that have read a pending transfer before another call changed it, and its limit of steps.
 */
#include <criterion/criterion.h>

#include "tests/layers/ledger/calls.h"
#include "tests/layers/ledger/snapshot.h"

#define MUST(...) cr_assert_eq(calls_make_one(calls_format(__VA_ARGS__))->result, LEDGER_DONE)
#define EXPECT(text, due) cr_expect_str_eq(calls_make_one(text)->outcome, due)
#define TIMEOUT_US 60000000U

/* The call whose first write is delayed. */
static struct delayed {
    struct ledger_memory *memory;
    struct router_request write;
    struct txn_command command;
    router_done_fn *done;
    void *ctx;
    enum ledger_result result;
} delayed;

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    if (request->op != ROUTER_WRITE || delayed.done) {
        rig_port().submit(ctx, request, done, done_ctx);
        return;
    }
    delayed = (struct delayed){delayed.memory, *request, *request->command, done, done_ctx};
    delayed.write.command = &delayed.command;
}

static void on_answer(void *ctx, const struct ledger_reply *reply) {
    delayed.result = reply->result;
}

static void delay(const char *slow) {
    struct ledger_request *request = &calls_parse(slow)->sent.request;
    const struct ledger_env env = {delayed.memory, {NULL, submit, rig_port().now_us}};
    delayed = (struct delayed){env.memory};
    request->deadline_us = env.port.now_us(NULL) + TIMEOUT_US;
    ledger_submit(&env, request, on_answer, NULL);
    rig_await();
    cr_assert(delayed.done != NULL);
}

static enum ledger_result deliver(void) {
    rig_port().submit(NULL, &delayed.write, delayed.done, delayed.ctx);
    rig_await();
    return delayed.result;
}

static enum ledger_result overtake(const char *slow, const char *fast) {
    delay(slow);
    MUST("%s", fast);
    return deliver();
}

static void set_up(void) {
    rig_start(RIG_MANY_RANGES);
    delayed.memory = ledger_memory_new(UINT64_MAX);
    MUST("open ada EUR floor=-100");
    MUST("open bob EUR");
    MUST("authorize p ada:-60 bob:60 timeout=100");
}

static void tear_down(void) {
    ledger_memory_free(delayed.memory);
    rig_stop();
}

static void expect_books(const char *accounts) {
    EXPECT("accounts", accounts);
    cr_expect_eq(rig_check(), 0);
}

TestSuite(ledger_steps, .init = set_up, .fini = tear_down);

Test(ledger_steps, a_void_returns_a_first_raise_that_has_overtaken_it) {
    cr_expect_eq(overtake("void p", "adjust a of=p ada:-5 bob:5"), LEDGER_DONE);
    expect_books("ada 0, bob 0");
}

Test(ledger_steps, a_void_spares_a_later_part_that_has_overtaken_it) {
    MUST("adjust a of=p ada:-5 bob:5");
    cr_expect_eq(overtake("void p", "post c of=p ada:-7 bob:7 keep-open"), LEDGER_DONE);
    expect_books("ada -7, bob 7");
}

Test(ledger_steps, an_overtaken_posting_takes_what_is_held_then) {
    cr_expect_eq(overtake("post c1 of=p ada:-7 bob:7 keep-open", "adjust a1 of=p ada:-5 bob:5"),
                 LEDGER_DONE);
    cr_expect_eq(
        overtake("post c2 of=p ada:-93 bob:93 may-exceed", "adjust a2 of=p ada:-35 bob:35"),
        LEDGER_DONE);
    expect_books("ada -100, bob 100");
}

Test(ledger_steps, an_extension_stops_an_expiry_under_way) {
    rig_wait_ms(200, false);
    cr_expect_eq(overtake("expire p", "adjust a of=p timeout=5000"), LEDGER_NOT_FOUND);
    expect_books("ada 0 held=60, bob 0");
}

/* The oracle may be ahead of the expirer's wall clock. */
Test(ledger_steps, an_expiry_goes_no_further_than_the_deadline_that_was_seen) {
    MUST("adjust a of=p timeout=500");
    rig_wait_ms(600, false);
    EXPECT("expire p until=p+100", "not_found");
    EXPECT("expire p until=now", "done");
}

Test(ledger_steps, only_one_forced_posting_follows_an_expiry) {
    rig_wait_ms(2100, true);
    cr_expect_eq(overtake("post c1 of=p forced", "post c2 of=p forced"), LEDGER_DECLINED);
    expect_books("ada -60, bob 60");
}

Test(ledger_steps, a_second_posting_stops_a_reversal_by_the_pending_id) {
    MUST("post c1 of=p ada:-7 bob:7 keep-open");
    cr_expect_eq(overtake("reverse r of=p", "post c2 of=p"), LEDGER_INVALID);
    expect_books("ada -60, bob 60");
}

Test(ledger_steps, a_void_outlasts_a_redaction) {
    MUST("authorize q ada:-5 bob:5 data=secret");
    cr_expect_eq(overtake("void q", "redact ada"), LEDGER_DONE);
    expect_books("ada 0 held=60, bob 0");
}

static void take_note(void *ctx, const char *sentence) {}

/* A whole repair, which leaves out the pending transfer q, overtakes the call. */
static void expect_decline_after_repair(const char *slow) {
    const struct slice id = SLICE_LITERAL("q");
    const struct rig_rows all = rig_scan(SLICE_LITERAL(RIG_PREFIX));
    struct ledger_snapshot past = {0};
    for (uint32_t i = 0; i < all.count; i++)
        ledger_snapshot_add(&past, &all.rows[i]);
    MUST("authorize q ada:-5 bob:5");
    delay(slow);
    const struct ledger_copier_config config = {LEDGER_TASK_GO_BACK,
                                                .port = rig_port(),
                                                .note = take_note,
                                                .entropy = {1},
                                                .source = ledger_snapshot_source(&past),
                                                .may_repair = true,
                                                .left_out_count = 1,
                                                .left_out = &id};
    struct ledger_copier *copier = ledger_copier_new(&config);
    ledger_copier_add(copier, SLICE_LITERAL(RIG_LEDGER), LEDGER_EARLIER_UNKNOWN);
    for (; !ledger_copier_poll(copier, LEDGER_STAGE_OPEN); rig_await())
        cr_assert_null(ledger_copier_report(copier)->error);
    ledger_copier_free(copier);
    ledger_snapshot_clear(&past);
    cr_expect_eq(deliver(), LEDGER_DECLINED);
    expect_books("ada 0 held=60, bob 0");
}

Test(ledger_steps, what_a_repair_has_left_out_is_not_voided) {
    expect_decline_after_repair("void q");
}

Test(ledger_steps, what_a_repair_has_left_out_is_not_extended) {
    expect_decline_after_repair("adjust a of=q timeout=5000");
}

Test(ledger_steps, what_a_repair_has_left_out_is_not_posted) {
    expect_decline_after_repair("post c of=q");
}

Test(ledger_steps, a_full_authorization_can_still_end) {
    for (unsigned i = 0; i < LEDGER_OPEN_STEPS_MAX; i++)
        MUST("adjust a%u of=p timeout=1000", i);
    EXPECT("adjust more of=p timeout=1000", "invalid");
    EXPECT("post more of=p keep-open", "invalid");
    MUST("post last of=p");
    expect_books("ada -60, bob 60");
}
