/* When pending transfers expire, and what that costs, in virtual time and in requests. */
#include <criterion/criterion.h>

#include "storage/mvcc.h"
#include "tests/layers/ledger/calls.h"
#include "tests/range/harness/solo.h"

#define TENANTS 10000U
#define SECOND_TS (UINT64_C(1000) << MVCC_TS_COUNTER_BITS)

#define MUST(...) cr_assert_eq(calls_make_one(calls_format(__VA_ARGS__))->result, LEDGER_DONE)

static void open_ledger(const char *ledger) {
    MUST("open bank EUR floor=none ledger=%s", ledger);
    MUST("open ada EUR ledger=%s", ledger);
}

static void authorize(const char *ledger, unsigned timeout_ms) {
    static unsigned count;
    MUST("authorize p%u bank:-1 ada:1 timeout=%u ledger=%s", ++count, timeout_ms, ledger);
}

static uint32_t pending(const char *ledger) {
    return rig_scan(slice_from_text(calls_format("@ledger:%s/e:", ledger))).count;
}

static uint64_t requests_during(uint64_t ms) {
    const uint64_t before = rig.expirer_requests;
    rig_wait_ms(ms, true);
    return rig.expirer_requests - before;
}

static void set_up(void) {
    rig_start(RIG_ONE_RANGE);
    open_ledger("shop");
}

TestSuite(ledger_expirer, .init = set_up, .fini = rig_stop);

/* As at an election of placement, a restore or a promotion. */
Test(ledger_expirer, a_leap_of_the_oracle_ends_nothing) {
    authorize("shop", 100);
    authorize("shop", 5000);
    solo.next_ts += 60 * SECOND_TS;
    rig_wait_ms(4990, true);
    cr_assert_eq(pending("shop"), 1);
    rig_wait_ms(1000, true);
    cr_assert_eq(pending("shop"), 0);
}

/* As after an outage, until placement believes its clock. */
Test(ledger_expirer, an_oracle_that_lags_shortens_no_timeout) {
    solo.oracle_ignores_time = true;
    rig_wait_ms(15000, true);
    authorize("shop", 5000);
    solo.oracle_ignores_time = false;
    rig_wait_ms(4990, true);
    cr_assert_eq(pending("shop"), 1);
    rig_wait_ms(1000, true);
    cr_assert_eq(pending("shop"), 0);
}

/* Money would otherwise stay held for years. */
Test(ledger_expirer, a_wall_clock_that_is_days_behind_does_not_count) {
    solo.next_ts += SECOND_TS * 86400 * 1000;
    MUST("balance ada");
    authorize("shop", 5000);
    rig_wait_ms(2000, true);
    cr_assert_eq(pending("shop"), 1);
    solo.next_ts += 6 * SECOND_TS;
    rig_wait_ms(2000, true);
    cr_assert_eq(pending("shop"), 0);
}

/* A new leader looks at each ledger once. After that, only deadlines make work. */
Test(ledger_expirer, other_ledgers_cost_nothing) {
    for (unsigned i = 0; i < TENANTS; i++) {
        rig_put(slice_from_text(calls_format("@ledger:%u/d:ada", i)), SLICE_EMPTY);
        if (i % 100 == 99) rig_await();
    }
    open_ledger("busy");
    authorize("busy", 3600000);
    authorize("shop", 1);
    cr_assert_lt(requests_during(2000), TENANTS + TENANTS / 10);
    cr_assert_eq(pending("shop"), 0);
    rig_wait_ms(3000, true);
    for (unsigned i = 0; i < 10; i++) {
        MUST("transfer t%u bank:-1 ada:1 ledger=busy", i);
        authorize("busy", 3600000);
        cr_assert_eq(requests_during(500), 0);
    }
    authorize("shop", 1);
    cr_assert_lt(requests_during(2000), 10);
    cr_assert_eq(pending("shop"), 0);
}

/* More than a page of one ledger, and more ledgers than are visited at once. */
Test(ledger_expirer, many_that_are_due_together_expire_in_time) {
    rig_wait_ms(100, true);
    for (unsigned i = 0; i < 300; i++) {
        open_ledger(calls_format("%u", i));
        authorize(calls_format("%u", i), 1000);
        authorize("shop", 1000);
    }
    rig_wait_ms(3000, true);
    cr_assert_eq(pending("shop"), 0);
    for (unsigned i = 0; i < 300; i++)
        cr_assert_eq(pending(calls_format("%u", i)), 0);
}

/* It costs two reads a second, however much is due. */
Test(ledger_expirer, a_paused_ledger_waits_until_it_is_resumed) {
    for (unsigned i = 0; i < 20; i++)
        authorize("shop", 1);
    rig_put(SLICE_LITERAL(RIG_PREFIX), SLICE_LITERAL("paused"));
    rig_wait_ms(2000, true);
    cr_assert_leq(requests_during(10000), 20);
    cr_assert_eq(pending("shop"), 20);
    rig_delete(SLICE_LITERAL(RIG_PREFIX));
    rig_wait_ms(2000, true);
    cr_assert_eq(pending("shop"), 0);
}

/* Their writes hang until the deadline, as if the range of their accounts were down. */
Test(ledger_expirer, ledgers_that_fail_delay_no_other) {
    rig.unwritable = SLICE_LITERAL("@ledger:down");
    for (unsigned i = 0; i < 100; i++) {
        open_ledger(calls_format("down%u", i));
        authorize(calls_format("down%u", i), 1);
    }
    for (unsigned i = 0; i < 5; i++) {
        authorize("shop", 100);
        cr_assert_lt(requests_during(2000), 600);
        cr_assert_eq(pending("shop"), 0);
    }
    cr_assert_eq(pending("down7"), 1);
    rig.unwritable = SLICE_EMPTY;
    rig_wait_ms(5000, true);
    for (unsigned i = 0; i < 100; i++)
        cr_assert_eq(pending(calls_format("down%u", i)), 0);
}

/* The repair changes no deadline, so nothing tells the expirer of it. */
Test(ledger_expirer, a_damaged_transfer_is_tried_now_and_then) {
    const struct slice held = SLICE_LITERAL(RIG_PREFIX "a:bank/held");
    authorize("shop", 1);
    rig_put(held, SLICE_LITERAL("nonsense"));
    cr_assert_lt(requests_during(15000), 20);
    cr_assert_eq(pending("shop"), 1);
    rig_put(held, SLICE_LITERAL("1"));
    rig_wait_ms(11000, true);
    cr_assert_eq(pending("shop"), 0);
}

/* ---- catalog entries ---- */

/* Deletes all its rows first. */
static bool is_remembered(const char *ledger) {
    const struct rig_rows all = rig_scan(slice_from_text(calls_format("@ledger:%s/", ledger)));
    for (uint32_t i = 0; i < all.count; i++)
        rig_delete(all.rows[i].key);
    rig_await();
    const enum ledger_result result =
        calls_make_one(calls_format("freeze ada id=f ledger=%s", ledger))->result;
    cr_assert(result == LEDGER_FAILED || result == LEDGER_NOT_FOUND);
    return result == LEDGER_FAILED;
}

/* The first is found by the survey, since it has lost its directory. */
Test(ledger_expirer, ledgers_of_older_servers_get_their_entries) {
    rig_put(SLICE_LITERAL("@ledger:before/"), SLICE_LITERAL("paused"));
    rig_put(SLICE_LITERAL("@ledger:before/t:rest"), SLICE_EMPTY);
    rig_put(SLICE_LITERAL("@ledger:mistyped/"), SLICE_LITERAL("paused"));
    rig_await();
    rig_wait_ms(3000, true);
    rig_put(SLICE_LITERAL("@ledger:after/d:ada"), SLICE_EMPTY);
    rig_await();
    rig_wait_ms(2000, true);
    rig_put(SLICE_LITERAL("@ledger:unseen/d:ada"), SLICE_EMPTY);
    rig_await();
    cr_expect(is_remembered("before"));
    cr_expect(is_remembered("after"));
    cr_expect_not(is_remembered("mistyped"));
    cr_expect_not(is_remembered("unseen"));
}
