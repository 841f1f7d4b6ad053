/* The verification of payments must be able to fail: each kind of wrong data is shown to it. */
#include <criterion/criterion.h>

#include "bench/books.h"
#include "txn/journal/entry.h"

#define OPENED 1000

enum flaw {
    NONE,
    ABSENT,        /* nothing of the payment is there */
    NO_LAST_LEG,   /* nor in its counter */
    NO_ROW,        /* of an order */
    TWICE,         /* the last leg, with its counter */
    OTHER_AMOUNT,  /* likewise */
    COUNTER_LOW,   /* the entries are right */
    COUNTER_HIGH,  /* likewise */
    NO_OLD_ENTRY,  /* the opening balance has none */
    BELOW_ZERO,    /* the payer had nothing */
    STRANGERS_ROW, /* among the accounts */
};

static void feed_number(struct books *books, struct slice key, int64_t number) {
    uint8_t text[TXN_NUMBER_TEXT_BYTES_MAX];
    books_row(books, key, slice_make(text, txn_number_format(number, text)));
}

static void feed_entry(struct books *books, struct slice counter, struct txn_journal_entry entry) {
    struct arena arena = {0};
    struct buf value = {0};
    txn_journal_value_encode(&value, &entry);
    books_row(books, txn_journal_key(&arena, counter, (struct txn_journal_name){.version = 1}),
              slice_from_buf(&value));
    buf_done(&value);
    arena_done(&arena);
}

/* The counter of a leg, and the note of its entry. */
static void name_leg(enum payments_form form, struct payment_leg leg, struct slice id,
                     struct buf *key, struct buf *note) {
    if (payments_use_ledger(form)) {
        const char *of_pending = leg.delta < 0 ? "pending 1 " : "posting 0 post ";
        buf_printf(key, "@ledger:bench/a:user-%06u/available", leg.account);
        buf_printf(note, "%s", form == PAYMENTS_PENDING ? of_pending : "transfer 0 ");
    } else {
        payments_append_account(key, leg.account);
    }
    buf_append(note, id);
}

static void feed_account(struct books *books, struct payment_leg leg, struct slice id,
                         enum flaw flaw) {
    struct buf key = {0}, note = {0};
    name_leg(books->config->form, leg, id, &key, &note);
    int64_t opened = flaw == BELOW_ZERO ? 0 : OPENED, delta = leg.delta + (flaw == OTHER_AMOUNT);
    int64_t times = flaw == TWICE ? 2 : flaw != NO_LAST_LEG && flaw != ABSENT;
    int64_t sum = opened + times * delta;
    feed_number(books, slice_from_buf(&key), sum + (flaw == COUNTER_HIGH) - (flaw == COUNTER_LOW));
    for (; times > 0; times--, sum -= delta)
        feed_entry(
            books, slice_from_buf(&key),
            (struct txn_journal_entry){.delta = delta, .sum = sum, .note = slice_from_buf(&note)});
    if (flaw != NO_OLD_ENTRY)
        feed_entry(books, slice_from_buf(&key),
                   (struct txn_journal_entry){.delta = opened, .sum = opened});
    buf_done(&key);
    buf_done(&note);
}

static void feed_row(struct books *books, const char *prefix, struct slice id, int64_t amount) {
    struct buf key = buf_from_slice(slice_from_text(prefix));
    buf_append(&key, id);
    feed_number(books, slice_from_buf(&key), amount);
    buf_done(&key);
}

/* Of a run with one payment: "lost doubled overbooked malformed", a digit each. */
static void expect(enum payments_form form, uint8_t outcome, enum flaw flaw, const char *counts) {
    const struct payments_config config = {.form = form, .accounts = 100, .seed = 1, .run = 7};
    const struct payment payment = payments_draw(&config, 0);
    struct books books;
    struct buf id = {0}, found = {0};
    payments_append_id(&id, &config, 0);
    books_init(&books, &config, slice_make(&outcome, 1));
    for (uint32_t i = 0; i < payment.leg_count; i++) {
        bool flawed = flaw == ABSENT || i == (flaw == BELOW_ZERO ? 0 : payment.leg_count - 1);
        feed_account(&books, payment.legs[i], slice_from_buf(&id), flawed ? flaw : NONE);
    }
    if (payments_have_orders(form) && flaw != NO_ROW && flaw != ABSENT)
        feed_row(&books, PAYMENTS_ORDER_PREFIX, slice_from_buf(&id), payment.amount);
    if (form == PAYMENTS_RESERVATION && flaw != ABSENT) {
        int64_t amount = payment.amount + (flaw == OTHER_AMOUNT);
        feed_number(&books, SLICE_LITERAL(PAYMENTS_EXPOSURE_KEY),
                    amount + (flaw == COUNTER_HIGH) - (flaw == COUNTER_LOW));
        feed_row(&books, PAYMENTS_RESERVATION_PREFIX, slice_from_buf(&id), amount);
    }
    if (flaw == STRANGERS_ROW) feed_row(&books, PAYMENTS_ACCOUNT_PREFIX, SLICE_LITERAL("ada"), 1);
    books_close(&books);
    buf_printf(&found, "%u %u %u %u", (unsigned)books.verdict.lost, (unsigned)books.verdict.doubled,
               (unsigned)books.verdict.overbooked, (unsigned)books.verdict.malformed);
    cr_expect_str_eq(buf_text(&found), counts, "form %d, outcome %d, flaw %d: %s", form, outcome,
                     flaw, buf_text(&found));
    books_done(&books);
    buf_done(&id);
    buf_done(&found);
}

/* What the client was told decides whether a payment must be there, or must not. */
Test(bench_books, holds_each_form_against_its_outcome) {
    for (enum payments_form form = PAYMENTS_PAYMENT; form <= PAYMENTS_PENDING; form++) {
        expect(form, BENCH_DONE, NONE, "0 0 0 0");
        expect(form, BENCH_DONE, ABSENT, "1 0 0 0");
        expect(form, BENCH_UNKNOWN, NONE, "0 0 0 0");
        expect(form, BENCH_UNKNOWN, ABSENT, "0 0 0 0");
        expect(form, BENCH_NOT_DONE, NONE, "0 1 0 0");
        expect(form, BENCH_NOT_DONE, ABSENT, "0 0 0 0");
    }
}

/* Only a hold or a pending transfer may be left half done. */
Test(bench_books, finds_a_payment_that_is_not_booked_once_and_whole) {
    expect(PAYMENTS_PAYMENT, BENCH_UNKNOWN, NO_LAST_LEG, "1 0 0 0");
    expect(PAYMENTS_HOLD, BENCH_UNKNOWN, NO_LAST_LEG, "0 0 0 0");
    expect(PAYMENTS_HOLD, BENCH_DONE, NO_LAST_LEG, "1 0 0 0");
    expect(PAYMENTS_PURCHASE, BENCH_DONE, NO_ROW, "1 0 0 0");
    expect(PAYMENTS_LEDGER_PURCHASE, BENCH_DONE, NO_ROW, "1 0 0 0");
    expect(PAYMENTS_TRANSFER, BENCH_UNKNOWN, NO_LAST_LEG, "1 0 0 0");
    expect(PAYMENTS_PENDING, BENCH_UNKNOWN, NO_LAST_LEG, "0 0 0 0");
    expect(PAYMENTS_PENDING, BENCH_DONE, NO_LAST_LEG, "1 0 0 0");
    expect(PAYMENTS_TRANSFER, BENCH_DONE, TWICE, "0 1 0 0");
    expect(PAYMENTS_PAYMENT, BENCH_DONE, TWICE, "0 1 0 0");
    expect(PAYMENTS_PAYMENT, BENCH_DONE, OTHER_AMOUNT, "2 0 0 0");
    expect(PAYMENTS_RESERVATION, BENCH_DONE, OTHER_AMOUNT, "1 0 0 0");
}

/* A counter is the sum of its entries or reservations, and was never below zero. */
Test(bench_books, finds_a_counter_that_its_rows_do_not_explain) {
    expect(PAYMENTS_PAYMENT, BENCH_DONE, COUNTER_LOW, "1 0 0 0");
    expect(PAYMENTS_PAYMENT, BENCH_DONE, COUNTER_HIGH, "0 1 0 0");
    expect(PAYMENTS_TRANSFER, BENCH_DONE, COUNTER_HIGH, "0 1 0 0");
    expect(PAYMENTS_RESERVATION, BENCH_DONE, COUNTER_LOW, "1 0 0 0");
    expect(PAYMENTS_RESERVATION, BENCH_DONE, COUNTER_HIGH, "0 1 0 0");
    expect(PAYMENTS_PAYMENT, BENCH_DONE, NO_OLD_ENTRY, "0 1 0 0");
    expect(PAYMENTS_PAYMENT, BENCH_DONE, BELOW_ZERO, "0 0 1 0");
    expect(PAYMENTS_PAYMENT, BENCH_DONE, STRANGERS_ROW, "0 0 0 1");
}
