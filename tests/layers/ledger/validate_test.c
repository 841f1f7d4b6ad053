/* What is refused without a read. Each test begins with a valid request, and changes one thing. */
#include "layers/ledger/calls/validate.h"

#include <criterion/criterion.h>

#define TEXT(text) SLICE_LITERAL(text)

static struct ledger_leg legs[LEDGER_LEGS_MAX + 1];
static struct ledger_transfer transfer;
static struct ledger_request request;
static uint8_t filler[LEDGER_DATA_BYTES_MAX + 1];

static void set_up(void) {
    memset(filler, 'x', sizeof(filler));
    for (size_t i = 0; i <= LEDGER_LEGS_MAX; i++)
        legs[i] = (struct ledger_leg){slice_make(filler, i + 1)};
    legs[0].amount = -5;
    legs[1].amount = 5;
    transfer = (struct ledger_transfer){TEXT("t"), .leg_count = 2, .legs = legs};
    request = (struct ledger_request){LEDGER_MAKE_TRANSFER, TEXT("shop"),
                                      TEXT("ada"),          .change.terms.currency = "EUR",
                                      .transfer_count = 1,  .transfers = &transfer};
}

TestSuite(ledger_validate, .init = set_up);

/* A refusal, and nothing else, comes with a sentence. */
static bool verdict_take(bool is_valid, struct buf *error) {
    cr_assert_eq(is_valid, error->len == 0);
    buf_done(error);
    return is_valid;
}

static bool is_valid(void) {
    struct buf error = {0};
    return verdict_take(ledger_validate_request(&request, &error), &error);
}

static bool is_valid_import(void) {
    struct buf error = {0};
    return verdict_take(ledger_validate_transfer(&transfer, true, &error), &error);
}

/* The request is valid with the first value, and not with the second. It keeps the first. */
#define EXPECT_LIMIT(field, good, bad) \
    do {                               \
        (field) = (bad);               \
        cr_expect_not(is_valid());     \
        (field) = (good);              \
        cr_expect(is_valid());         \
    } while (0)

Test(ledger_validate, ids_are_short_text_without_control_characters) {
    EXPECT_LIMIT(transfer.id, slice_make(filler, LEDGER_ID_BYTES_MAX),
                 slice_make(filler, LEDGER_ID_BYTES_MAX + 1));
    EXPECT_LIMIT(transfer.id, TEXT(" "), SLICE_EMPTY);
    EXPECT_LIMIT(transfer.id, TEXT("\xc2\xa0"), TEXT("\xc2\x9b"));
    EXPECT_LIMIT(transfer.id, TEXT("\xc3\xa4"), TEXT("\xe4"));
    EXPECT_LIMIT(legs[0].account, TEXT("a/b"), TEXT("a\0j"));
    EXPECT_LIMIT(request.ledger, TEXT("a.b"), TEXT("a/b"));
}

Test(ledger_validate, legs_are_of_different_accounts_and_sum_to_zero) {
    EXPECT_LIMIT(legs[1].amount, 5, 4);
    EXPECT_LIMIT(legs[1].account, TEXT("y"), legs[0].account);
    EXPECT_LIMIT(transfer.leg_count, LEDGER_LEGS_MAX, LEDGER_LEGS_MAX + 1);
    EXPECT_LIMIT(transfer.leg_count, 2, 0);
    legs[0].amount = legs[1].amount = 0;
    cr_expect_not(is_valid());
}

Test(ledger_validate, amounts_and_their_sum_do_not_overflow) {
    legs[0].amount = -LEDGER_AMOUNT_MAX;
    legs[1].amount = LEDGER_AMOUNT_MAX;
    cr_expect(is_valid());
    legs[0].amount--;
    legs[1].amount++;
    cr_expect_not(is_valid());
    transfer.leg_count = 5; /* their sum is 2^128 */
    legs[0].amount = legs[1].amount = legs[2].amount = legs[3].amount = LEDGER_AMOUNT_MAX;
    legs[4].amount = 4;
    cr_expect_not(is_valid());
}

Test(ledger_validate, each_kind_has_its_own_fields) {
    EXPECT_LIMIT(transfer.of, SLICE_EMPTY, TEXT("o"));
    EXPECT_LIMIT(transfer.timeout_ms, 0, 1);
    EXPECT_LIMIT(transfer.time_ms, 0, LEDGER_IMPORT_TIME_MS_MIN);
    EXPECT_LIMIT(transfer.data, slice_make(filler, LEDGER_DATA_BYTES_MAX),
                 slice_make(filler, sizeof(filler)));
    EXPECT_LIMIT(transfer.kind, LEDGER_PENDING, LEDGER_VOID);
    EXPECT_LIMIT(transfer.timeout_ms, LEDGER_TIMEOUT_MS_MAX, LEDGER_TIMEOUT_MS_MAX + 1);
    transfer = (struct ledger_transfer){TEXT("t"), LEDGER_REVERSAL};
    EXPECT_LIMIT(transfer.of, TEXT("o"), SLICE_EMPTY);
    EXPECT_LIMIT(transfer.of, TEXT("o"), transfer.id);
}

/* They are not the ledger's bookkeeping, so they could make money. */
Test(ledger_validate, a_transfers_own_steps_lie_outside_all_ledgers) {
    struct txn_guard guard = {.kind = TXN_GUARD_ABSENT, .key = TEXT("k")};
    struct txn_op op = {.kind = TXN_OP_PUT};
    transfer.guard_count = transfer.op_count = 1;
    transfer.guards = &guard;
    transfer.ops = &op;
    EXPECT_LIMIT(op.key, TEXT("@ledger"), TEXT("@ledger:other/a:x/available"));
    EXPECT_LIMIT(op.key, TEXT("k"), SLICE_EMPTY);
    EXPECT_LIMIT(guard.key, TEXT("k"), TEXT("@ledger:shop/a:x/"));
    EXPECT_LIMIT(guard.kind, TXN_GUARD_EXISTS, TXN_GUARD_ANCHOR);
}

Test(ledger_validate, an_import_is_plain_and_dated) {
    transfer.time_ms = LEDGER_IMPORT_TIME_MS_MIN - 1;
    cr_expect_not(is_valid_import());
    transfer.time_ms++;
    cr_expect(is_valid_import());
    transfer.kind = LEDGER_PENDING;
    cr_expect_not(is_valid_import());
    request.op = LEDGER_IMPORT;
    EXPECT_LIMIT(transfer.leg_count, LEDGER_IMPORT_LEGS_MAX, LEDGER_IMPORT_LEGS_MAX + 1);
}

static bool balances(const struct ledger_terms *terms) {
    struct buf error = {0};
    return verdict_take(ledger_validate_balance(legs, terms, 4, &error), &error);
}

Test(ledger_validate, a_currency_is_its_code_and_its_decimals) {
    const struct ledger_terms euro = {"EUR", 2};
    const struct ledger_terms dollar = {"USD", 2};
    const struct ledger_terms fine_euro = {"EUR", 3};
    legs[2].amount = -7;
    legs[3].amount = 7;
    cr_expect(balances((struct ledger_terms[]){euro, euro, dollar, dollar}));
    cr_expect_not(balances((struct ledger_terms[]){euro, dollar, euro, dollar}));
    cr_expect_not(balances((struct ledger_terms[]){euro, euro, euro, fine_euro}));
}

Test(ledger_validate, terms_are_checked) {
    struct ledger_terms *terms = &request.change.terms;
    request.op = LEDGER_OPEN_ACCOUNT;
    EXPECT_LIMIT(terms->currency[0], 'E', 'e');
    EXPECT_LIMIT(terms->decimals, LEDGER_DECIMALS_MAX, LEDGER_DECIMALS_MAX + 1);
    EXPECT_LIMIT(terms->state, LEDGER_IMPORTING, LEDGER_CLOSED);
    request.op = LEDGER_UPDATE_ACCOUNT;
    EXPECT_LIMIT(terms->state, LEDGER_CLOSED, LEDGER_IMPORTING);
    terms->floor.is_set = terms->ceiling.is_set = true;
    EXPECT_LIMIT(terms->floor.amount, 0, 1);
    EXPECT_LIMIT(terms->ceiling.amount, LEDGER_AMOUNT_MAX, LEDGER_AMOUNT_MAX + 1);
}

Test(ledger_validate, pages_are_bounded) {
    request.op = LEDGER_STATEMENT;
    EXPECT_LIMIT(request.limit, LEDGER_PAGE_MAX, LEDGER_PAGE_MAX + 1);
    request.op = LEDGER_LIST_PENDING;
    EXPECT_LIMIT(request.limit, LEDGER_PENDING_PAGE_MAX, LEDGER_PENDING_PAGE_MAX + 1);
}
