/* Chosen amounts, with rivals that come between a call's read and its write. */
#include <criterion/criterion.h>

#include "tests/layers/ledger/calls.h"

#define EVERY_WRITE UINT32_MAX
#define SWEEPERS 12U

static struct race {
    const char *rival; /* its legs */
    uint32_t rivals_max, rivals;
    uint32_t writes, acquisitions; /* of all but the rivals */
} race;

static void on_rival(void *ctx, const struct ledger_reply *reply) {
    cr_assert_eq(reply->result, LEDGER_DONE);
}

static bool is_of_rival(const struct txn_command *write) {
    struct ledger_record record;
    cr_assert(ledger_record_decode(&rig.arena, write->ops->value, 1, &record));
    return record.id.data[0] == 'r';
}

/* A rival guesses its terms, so its write reaches the router first. */
static void overtake(const struct router_request *request) {
    race.acquisitions += request->claim && request->claim->action == RANGE_CLAIM_ACQUIRE;
    if (request->op != ROUTER_WRITE || is_of_rival(request->command)) return;
    race.writes++;
    if (race.rivals == race.rivals_max) return;
    struct call *rival = calls_parse(calls_format("transfer r%u %s", race.rivals++, race.rival));
    rival->sent.done = on_rival;
    rig_submit(&rival->sent);
}

static void expect(const char *text, const char *outcome) {
    const char *seen = calls_make_one(text)->outcome;
    cr_assert_str_eq(seen, outcome, "%s: %s", text, seen);
}

static void race_with(const char *rival, uint32_t times) {
    race = (struct race){rival, times};
    rig.before_request = overtake;
}

static void start(enum rig_layout layout) {
    rig_start(layout);
    expect("open bank EUR floor=none", "done");
    expect("open ada EUR", "done");
    expect("open bob EUR", "done");
    expect("open eve EUR", "done");
    expect("open shop EUR", "done");
    expect("transfer fund bank:-1005 ada:5 eve:1000", "done");
    for (unsigned i = 0; i < 8; i++) /* until terms are guessed */
        expect(calls_format("transfer warm%u eve:-1 shop:1", i), "done");
}

TestSuite(ledger_chooser, .fini = rig_stop, .timeout = 120);

Test(ledger_chooser, takes_credit_that_arrives_after_its_read) {
    start(RIG_MANY_RANGES);
    race_with("eve:-2 ada:2", 1);
    expect("transfer t1 ada:up-to:-8 bank:rest shop:8", "done ada:-7 bank:-1 shop:8");
    race.rivals_max++;
    expect("transfer t2 ada:up-to:-8 bank:rest shop:8", "done ada:-2 bank:-6 shop:8");
    cr_assert_eq(race.acquisitions, 0);
}

Test(ledger_chooser, is_not_declined_for_a_rest_that_is_out_of_date) {
    start(RIG_ONE_RANGE);
    race_with("eve:-3 ada:3", 1);
    expect("transfer t1 bob:rest ada:up-to:-8 shop:8", "done bob:0 ada:-8 shop:8");
}

Test(ledger_chooser, keeps_the_floor_of_a_forced_source) {
    start(RIG_MANY_RANGES);
    race_with("ada:-3 eve:3", 1);
    expect("transfer t1 ada:up-to:-4 bob:rest shop:4 forced", "done ada:-2 bob:-2 shop:4");
}

Test(ledger_chooser, shares_a_source_that_has_enough) {
    start(RIG_MANY_RANGES);
    race_with("eve:-1 shop:1", EVERY_WRITE);
    expect("transfer t1 eve:up-to:-8 shop:rest", "done eve:-8 shop:8");
    cr_assert_eq(race.writes, 1);
}

static void sweep_a_hot_account(enum rig_layout layout) {
    start(layout);
    race_with("eve:-1 ada:1", EVERY_WRITE);
    expect("transfer t1 ada:all bob:rest as=clerk", "done ada:-7 bob:7");
    cr_assert_eq(race.writes, 3);
    expect("balance ada", "1");
    cr_assert_eq(rig_check(), 0);
}

Test(ledger_chooser, sweeps_a_hot_account_in_one_range) {
    sweep_a_hot_account(RIG_ONE_RANGE);
}

Test(ledger_chooser, sweeps_a_hot_account_across_ranges) {
    sweep_a_hot_account(RIG_MANY_RANGES);
}

Test(ledger_chooser, declines_in_the_end_although_its_source_keeps_changing) {
    start(RIG_MANY_RANGES);
    race_with("eve:-1 ada:1", EVERY_WRITE);
    expect("transfer t1 ada:up-to:-100 bob:rest shop:100", "declined insufficient_funds bob");
    cr_assert_eq(race.writes, 4);
}

static void break_guard_under_locks(const struct router_request *request) {
    if (request->claim && race.acquisitions == 0) rig_put(SLICE_LITERAL("b"), SLICE_LITERAL("2"));
    overtake(request);
}

Test(ledger_chooser, names_the_callers_guard_under_locks) {
    start(RIG_MANY_RANGES);
    rig_put(SLICE_LITERAL("a"), SLICE_LITERAL("1"));
    rig_put(SLICE_LITERAL("b"), SLICE_LITERAL("1"));
    rig_await();
    race_with("eve:-1 ada:1", EVERY_WRITE);
    rig.before_request = break_guard_under_locks;
    expect("transfer t1 ada:all bob:rest if=a,1 if=b,1", "declined guard 1");
}

/* Locks that were left to expire, or a deadlock, would take their time to live. */
Test(ledger_chooser, sweeps_in_both_directions_take_turns) {
    struct call *sweeps[SWEEPERS];
    start(RIG_MANY_RANGES);
    expect("transfer more eve:-5 bob:5", "done");
    const struct router_port port = rig_port();
    const uint64_t began_us = port.now_us(port.ctx);
    race_with("eve:-2 ada:1 bob:1", EVERY_WRITE);
    for (uint32_t i = 0; i < SWEEPERS; i++)
        sweeps[i] = calls_parse(
            calls_format("transfer t%u %s", i, i % 2 ? "ada:all bob:rest" : "bob:all ada:rest"));
    calls_make(sweeps, SWEEPERS);
    for (uint32_t i = 0; i < SWEEPERS; i++)
        cr_assert_leq(sweeps[i]->result, LEDGER_DECLINED, "%s", sweeps[i]->outcome);
    cr_assert_gt(race.acquisitions, 0);
    cr_assert_leq(race.writes, 3 * SWEEPERS);
    cr_assert_lt(port.now_us(port.ctx) - began_us, RANGE_CLAIM_TTL_US);
    cr_assert_eq(rig_check(), 0);
}
