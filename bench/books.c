#include "bench/books.h"

#include "base/memory.h"
#include "bench/digits.h"
#include "bench/transfers.h"
#include "txn/journal/entry.h"

#define ROW_BIT (1U << PAYMENTS_LEGS_MAX)
#define AVAILABLE_SUFFIX "/available"

void books_init(struct books *books, const struct payments_config *config, struct slice outcomes) {
    *books = (struct books){
        .config = config, .outcomes = outcomes, .seen = memory_zalloc(outcomes.len + 1)};
}

void books_done(struct books *books) {
    memory_free(books->seen);
    buf_done(&books->counter);
    buf_done(&books->scratch);
    buf_done(&books->verdict.details);
}

static struct slice accounts_of(enum payments_form form) {
    return slice_from_text(payments_use_ledger(form) ? PAYMENTS_LEDGER_ACCOUNT_PREFIX
                                                     : PAYMENTS_ACCOUNT_PREFIX);
}

uint32_t books_prefixes(enum payments_form form, struct slice ret_prefixes[BOOKS_PREFIXES_MAX]) {
    ret_prefixes[0] =
        form == PAYMENTS_RESERVATION ? SLICE_LITERAL(PAYMENTS_ISSUER_PREFIX) : accounts_of(form);
    ret_prefixes[1] = SLICE_LITERAL(PAYMENTS_ORDER_PREFIX);
    return payments_have_orders(form) ? 2 : 1;
}

static void find(struct books *books, uint64_t *count, struct slice subject, const char *what) {
    verdict_note(&books->verdict, count, subject, what);
}

static struct slice behind(struct slice text, size_t bytes) {
    return slice_make(text.data + bytes, text.len - bytes);
}

/* False: the ID is of no payment that this run has issued. */
static bool number_of(struct books *books, struct slice id, uint64_t *ret_number) {
    int64_t number = 0;
    if (id.len <= BENCH_RUN_DIGITS || !txn_number_parse(behind(id, BENCH_RUN_DIGITS + 1), &number))
        return false;
    if ((uint64_t)number >= books->outcomes.len) return false;
    buf_clear(&books->scratch);
    payments_append_id(&books->scratch, books->config, (uint64_t)number);
    *ret_number = (uint64_t)number;
    return slice_equal(slice_from_buf(&books->scratch), id);
}

static void mark_seen(struct books *books, uint64_t number, struct slice id, unsigned bit) {
    if (books->seen[number] & bit) find(books, &books->verdict.doubled, id, "it was booked twice");
    books->seen[number] |= (uint8_t)bit;
}

/* ---- counters ---- */

static void expect_rest(struct books *books, txn_amount sum) {
    struct slice counter = slice_from_buf(&books->counter);
    if (books->rest < sum)
        find(books, &books->verdict.lost, counter, "it has less than its rows add up to");
    if (books->rest > sum)
        find(books, &books->verdict.doubled, counter, "it has more than its rows add up to");
    books->rest = sum;
}

/* An absent counter has 0. */
static void turn_to(struct books *books, struct slice counter) {
    if (slice_equal(slice_from_buf(&books->counter), counter)) return;
    expect_rest(books, 0);
    buf_assign(&books->counter, counter);
}

static void take_counter(struct books *books, struct slice key, struct slice value) {
    turn_to(books, key);
    if (!txn_amount_parse(value, &books->rest))
        find(books, &books->verdict.malformed, key, "it is no number");
}

/* ---- entries and rows ---- */

/* The bit of the leg that the entry stands for; 0: there is none. */
static unsigned leg_of(struct books *books, uint64_t number, txn_amount delta) {
    const struct payment payment = payments_draw(books->config, number);
    for (uint32_t i = 0; i < payment.leg_count; i++) {
        if (payment.legs[i].delta != delta) continue;
        buf_assign(&books->scratch, accounts_of(books->config->form));
        bench_append_decimal(&books->scratch, payment.legs[i].account,
                             payments_digits(books->config->accounts));
        if (payments_use_ledger(books->config->form))
            buf_append(&books->scratch, SLICE_LITERAL(AVAILABLE_SUFFIX));
        if (slice_equal(slice_from_buf(&books->scratch), slice_from_buf(&books->counter)))
            return 1U << i;
    }
    return 0;
}

static bool is_unsettled_hold(const struct books *books, uint64_t number) {
    const enum payments_form form = books->config->form;
    return (form == PAYMENTS_HOLD || form == PAYMENTS_PENDING) &&
           books->outcomes.data[number] == BENCH_UNKNOWN;
}

/* Empty: the entry stands for no leg. A pending transfer's entry stands for the payer's, so that of
 * its posting, which leaves the available amount as it is, does not. */
static struct slice id_of(const struct books *books, const struct txn_journal_entry *entry) {
    if (!payments_use_ledger(books->config->form)) return entry->note;
    return entry->delta != 0 ? transfers_id_of_note(entry->note) : SLICE_EMPTY;
}

static void take_entry(struct books *books, struct slice counter, struct slice value) {
    struct txn_journal_entry entry = {0};
    uint64_t number = 0;
    turn_to(books, counter);
    if (!txn_journal_value_decode(value, &entry)) {
        find(books, &books->verdict.malformed, counter, "an entry is unreadable");
        return;
    }
    expect_rest(books, entry.sum);
    books->rest -= entry.delta;
    if (entry.sum < 0) find(books, &books->verdict.overbooked, counter, "it was below zero");
    const struct slice id = id_of(books, &entry);
    if (!number_of(books, id, &number) || is_unsettled_hold(books, number)) return;
    unsigned leg = leg_of(books, number, entry.delta);
    if (leg == 0)
        find(books, &books->verdict.lost, id, "an entry has another account or amount");
    else
        mark_seen(books, number, id, leg);
}

/* Of an order or a reservation. Returns its amount. */
static int64_t take_row(struct books *books, struct slice id, struct slice value) {
    int64_t amount = 0;
    uint64_t number = 0;
    while (value.len > 0 && value.data[value.len - 1] == ' ')
        value.len--;
    if (!txn_number_parse(value, &amount)) {
        find(books, &books->verdict.malformed, id, "its row has no amount");
        return 0;
    }
    if (!number_of(books, id, &number)) return amount;
    if (amount != payments_draw(books->config, number).amount)
        find(books, &books->verdict.lost, id, "its row has another amount");
    mark_seen(books, number, id, ROW_BIT);
    return amount;
}

static bool is_counter(struct slice key) {
    const struct slice accounts = SLICE_LITERAL(PAYMENTS_ACCOUNT_PREFIX);
    return slice_equal(key, SLICE_LITERAL(PAYMENTS_EXPOSURE_KEY)) ||
           (slice_has_prefix(key, accounts) && key.len == accounts.len + PAYMENTS_ACCOUNT_DIGITS);
}

static void take_ledger_row(struct books *books, struct slice key, struct slice value) {
    const size_t account_bytes =
        strlen(PAYMENTS_LEDGER_ACCOUNT_PREFIX) + payments_digits(books->config->accounts);
    struct slice counter;
    struct txn_journal_name name;
    const bool is_entry = txn_journal_key_parse(key, &counter, &name);
    if (!is_entry) counter = key;
    if (counter.len < account_bytes ||
        !slice_equal(behind(counter, account_bytes), SLICE_LITERAL(AVAILABLE_SUFFIX)))
        return;
    if (is_entry)
        take_entry(books, counter, value);
    else
        take_counter(books, key, value);
}

void books_row(void *ctx, struct slice key, struct slice value) {
    const struct slice orders = SLICE_LITERAL(PAYMENTS_ORDER_PREFIX);
    const struct slice reservations = SLICE_LITERAL(PAYMENTS_RESERVATION_PREFIX);
    struct books *books = ctx;
    struct slice counter;
    struct txn_journal_name name;
    if (slice_has_prefix(key, SLICE_LITERAL(PAYMENTS_LEDGER_ACCOUNT_PREFIX))) {
        take_ledger_row(books, key, value);
    } else if (txn_journal_key_parse(key, &counter, &name)) {
        take_entry(books, counter, value);
    } else if (is_counter(key)) {
        take_counter(books, key, value);
    } else if (slice_has_prefix(key, reservations)) {
        turn_to(books, SLICE_LITERAL(PAYMENTS_EXPOSURE_KEY));
        books->rest -= take_row(books, behind(key, reservations.len), value);
    } else if (slice_has_prefix(key, orders)) {
        (void)take_row(books, behind(key, orders.len), value); /* no counter sums the orders */
    } else {
        find(books, &books->verdict.malformed, key, "no run writes such a row");
    }
}

/* ---- payments ---- */

static void find_payment(struct books *books, uint64_t *count, uint64_t number, const char *what) {
    buf_clear(&books->scratch);
    payments_append_id(&books->scratch, books->config, number);
    find(books, count, slice_from_buf(&books->scratch), what);
}

void books_close(struct books *books) {
    enum payments_form form = books->config->form;
    bool has_row = payments_have_orders(form) || form == PAYMENTS_RESERVATION;
    unsigned legs = (1U << payments_draw(books->config, 0).leg_count) - 1;
    unsigned whole = legs | (has_row ? ROW_BIT : 0);
    struct verdict *verdict = &books->verdict;
    turn_to(books, SLICE_EMPTY);
    for (uint64_t number = 0; number < books->outcomes.len; number++) {
        enum bench_outcome outcome = books->outcomes.data[number];
        unsigned seen = books->seen[number];
        verdict->reservations += seen == whole;
        if (seen != 0 && outcome != BENCH_DONE && outcome != BENCH_UNKNOWN)
            find_payment(books, &verdict->doubled, number, "it was not done, but is booked");
        else if (seen != whole && seen != 0)
            find_payment(books, &verdict->lost, number, "it is booked in part");
        else if (seen == 0 && outcome == BENCH_DONE)
            find_payment(books, &verdict->lost, number, "it was acknowledged, but is not booked");
    }
}
