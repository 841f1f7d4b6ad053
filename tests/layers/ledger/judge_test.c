/* The declines that need no balance. */
#include "layers/ledger/calls/judge.h"

#include <criterion/criterion.h>

#define ADA SLICE_LITERAL("ada")
#define SELLER SLICE_LITERAL("seller")
#define FEES SLICE_LITERAL("fees")
#define EVE SLICE_LITERAL("eve")

static struct arena arena;
static struct ledger_leg sale_legs[3];
static struct ledger_record sale, made;

static void set_up(void) {
    sale_legs[0] = (struct ledger_leg){ADA, -100};
    sale_legs[1] = (struct ledger_leg){SELLER, 100};
    sale_legs[2] = (struct ledger_leg){FEES, 0};
    sale = (struct ledger_record){.kind = LEDGER_PENDING, .leg_count = 3, .legs = sale_legs};
}

static void tear_down(void) {
    arena_done(&arena);
}

TestSuite(ledger_judge, .init = set_up, .fini = tear_down);

static bool says(struct ledger_decline decline, enum ledger_cause cause, struct slice account) {
    return decline.cause == cause && slice_equal(decline.account, account);
}

static bool passes(struct ledger_decline decline) {
    return says(decline, LEDGER_CAUSE_NONE, SLICE_EMPTY);
}

static bool exceeds(struct ledger_decline decline, struct slice account) {
    return says(decline, LEDGER_CAUSE_EXCEEDS_ORIGINAL, account);
}

/* Ada gets `amount`, and the other account the opposite. 0: no legs are named. */
static struct ledger_transfer between(struct slice other, txn_amount amount) {
    struct ledger_leg *legs = ARENA_NEW_ARRAY(&arena, struct ledger_leg, 2);
    legs[0] = (struct ledger_leg){other, -amount};
    legs[1] = (struct ledger_leg){ADA, amount};
    return (struct ledger_transfer){.leg_count = amount != 0 ? 2 : 0, .legs = legs};
}

static struct ledger_decline post(struct slice other, txn_amount amount) {
    const struct ledger_transfer asked = between(other, amount);
    struct ledger_authorization pending;
    cr_assert(ledger_authorization_of(&arena, &sale, NULL, &pending));
    made.kind = LEDGER_POSTING;
    return ledger_judge_posting(&arena, &asked, &pending, &made);
}

static struct ledger_decline reverse(struct slice other, txn_amount amount, txn_amount so_far) {
    const struct ledger_transfer asked = between(other, amount);
    const txn_amount reversed[] = {so_far, so_far, 0};
    return ledger_judge_reversal(&arena, &asked, &sale, reversed, &made);
}

static enum ledger_cause after_end(enum ledger_kind kind) {
    return ledger_judge_pending(&sale, &(struct ledger_end){kind}).cause;
}

Test(ledger_judge, only_an_open_pending_transfer_can_end) {
    cr_expect(passes(ledger_judge_pending(&sale, NULL)));
    cr_expect_eq(after_end(LEDGER_POSTING), LEDGER_CAUSE_ALREADY_POSTED);
    cr_expect_eq(after_end(LEDGER_VOID), LEDGER_CAUSE_ALREADY_VOIDED);
    cr_expect_eq(after_end(LEDGER_EXPIRY), LEDGER_CAUSE_EXPIRED);
    sale.kind = LEDGER_TRANSFER;
    cr_expect_eq(ledger_judge_pending(&sale, NULL).cause, LEDGER_CAUSE_NOT_PENDING);
    sale.kind = LEDGER_PENDING;
    sale.decline.cause = LEDGER_CAUSE_FROZEN;
    cr_expect_eq(ledger_judge_pending(&sale, NULL).cause, LEDGER_CAUSE_NO_TRANSFER);
}

Test(ledger_judge, a_posting_releases_all_and_may_move_less_to_others) {
    cr_assert(passes(post(SELLER, 0)));
    cr_expect(made.legs[0].amount == -100 && made.legs[1].amount == 100);
    cr_assert(passes(post(FEES, -30)));
    cr_assert_eq(made.leg_count, 3);
    cr_expect(made.legs[0].amount == -30 && made.legs[0].released == 100);
    cr_expect(made.legs[1].amount == 0 && made.legs[1].released == 0);
    cr_expect(made.legs[2].amount == 30 && made.legs[2].released == 0);
}

Test(ledger_judge, a_posting_debits_only_what_is_set_aside) {
    cr_expect(passes(post(SELLER, -100)));
    cr_expect(exceeds(post(SELLER, -101), ADA));
    cr_expect(exceeds(post(SELLER, 1), SELLER));
    cr_expect(exceeds(post(EVE, -1), EVE));
}

Test(ledger_judge, a_reversal_without_legs_takes_what_is_left) {
    cr_assert(passes(reverse(SELLER, 0, 40)));
    cr_assert_eq(made.leg_count, 2);
    cr_expect(made.legs[0].amount == 60 && made.legs[1].amount == -60);
    cr_expect(exceeds(reverse(SELLER, 0, 100), SLICE_EMPTY));
}

Test(ledger_judge, a_reversal_stays_within_each_leg) {
    cr_expect(passes(reverse(SELLER, 60, 40)));
    cr_expect(exceeds(reverse(SELLER, 61, 40), SELLER));
    cr_expect(exceeds(reverse(SELLER, -1, 40), SELLER));
    cr_expect(exceeds(reverse(FEES, 1, 0), FEES));
    cr_expect(exceeds(reverse(EVE, 1, 0), EVE));
    cr_expect(exceeds(reverse(SELLER, 1, -5), SELLER), "a damaged counter gives no room");
}

static struct ledger_decline with_state(uint32_t leg, enum ledger_state state) {
    struct ledger_terms terms[] = {
        {.state = LEDGER_OPEN}, {.state = LEDGER_OPEN}, {.state = LEDGER_OPEN}};
    terms[leg].state = state;
    return ledger_judge_states(&sale, terms);
}

Test(ledger_judge, a_frozen_account_receives_and_a_closed_one_does_not) {
    cr_expect(says(with_state(0, LEDGER_FROZEN), LEDGER_CAUSE_FROZEN, ADA));
    cr_expect(passes(with_state(1, LEDGER_FROZEN)));
    cr_expect(says(with_state(1, LEDGER_CLOSED), LEDGER_CAUSE_CLOSED, SELLER));
    cr_expect(says(with_state(1, LEDGER_IMPORTING), LEDGER_CAUSE_IMPORTING, SELLER));
}

Test(ledger_judge, only_a_posting_may_name_a_closed_account_without_an_amount) {
    cr_expect(says(with_state(2, LEDGER_CLOSED), LEDGER_CAUSE_CLOSED, FEES));
    sale.kind = LEDGER_POSTING;
    cr_expect(passes(with_state(2, LEDGER_CLOSED)));
}
