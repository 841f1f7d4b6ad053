/* The check on rows that are made here: its memory, its limits, and damage that no single raw write
 * can do. tests/cluster/ledger/ledger_check_test.py damages each kind of row of a real ledger. */
#include "layers/ledger/check/check.h"

#include <criterion/criterion.h>
#include <malloc.h>
#include <stdlib.h>

#include "base/prng.h"
#include "txn/journal/entry.h"

#define FIRST_VERSION 1000U
#define LATER 1000000U

/* Transfer i moves 1 from "payer" to "seller", at FIRST_VERSION + i. */
static struct {
    struct arena arena;
    struct range_row *rows;
    size_t count;
} books;

static struct {
    uint64_t by_damage[LEDGER_DAMAGE_BROKEN_TERMS + 1];
    struct ledger_check_summary summary;
    unsigned passes;
    size_t grown_bytes; /* of the heap, until the end of the first pass */
} told;

static void free_books(void) {
    arena_done(&books.arena);
}

TestSuite(ledger_check, .fini = free_books);

static struct slice keep_take(struct buf *bytes) {
    const struct slice kept = arena_copy(&books.arena, slice_from_buf(bytes));
    buf_done(bytes);
    return kept;
}

static struct slice digits_of(txn_amount amount) {
    struct buf text = {0};
    txn_amount_append(&text, amount);
    return keep_take(&text);
}

static struct slice key_of(enum ledger_row row, const char *account, struct slice hash) {
    const struct ledger_key key = {row, SLICE_LITERAL("shop"), slice_from_text(account), hash};
    return ledger_key_encode(&books.arena, &key);
}

static void add_row(struct slice key, struct slice value, uint64_t version) {
    books.rows[books.count++] = (struct range_row){key, value, version};
}

static void add_account(const char *id, const char *terms, txn_amount delta, uint32_t transfers) {
    const struct slice counter = key_of(LEDGER_ROW_AVAILABLE, id, SLICE_EMPTY);
    add_row(key_of(LEDGER_ROW_TERMS, id, SLICE_EMPTY), slice_from_text(terms), 1);
    add_row(key_of(LEDGER_ROW_DIRECTORY, id, SLICE_EMPTY), SLICE_EMPTY, 1);
    add_row(counter, digits_of(delta * transfers), FIRST_VERSION + transfers - 1);
    for (uint32_t i = 0; i < transfers; i++) {
        struct buf value = {0};
        const struct txn_journal_entry entry = {
            .name.version = FIRST_VERSION + i,
            .delta = delta,
            .sum = delta * (i + 1),
            .previous = i > 0 ? FIRST_VERSION + i - 1 : 0,
            .note =
                ledger_note_encode(&books.arena, &(struct ledger_note){.transfer = digits_of(i)})};
        txn_journal_value_encode(&value, &entry);
        add_row(txn_journal_key(&books.arena, counter, entry.name), keep_take(&value),
                entry.name.version);
    }
}

static int compare_rows(const void *a, const void *b) {
    return slice_compare(((const struct range_row *)a)->key, ((const struct range_row *)b)->key);
}

/* The records come last. */
static void make_books(uint32_t transfers, const char *payer_terms) {
    struct ledger_leg legs[] = {{SLICE_LITERAL("payer"), -1, SLICE_LITERAL("EUR")},
                                {SLICE_LITERAL("seller"), 1, SLICE_LITERAL("EUR")}};
    books.rows = ARENA_NEW_ARRAY(&books.arena, struct range_row, 6 + 3 * (size_t)transfers);
    books.count = 0;
    add_account("payer", payer_terms, -1, transfers);
    add_account("seller", "EUR 2 open 0 none", 1, transfers);
    for (uint32_t i = 0; i < transfers; i++) {
        const struct ledger_record record = {.id = digits_of(i), .leg_count = 2, .legs = legs};
        add_row(key_of(LEDGER_ROW_RECORD, "", ledger_hash(&books.arena, record.id)),
                ledger_record_encode(&books.arena, &record), FIRST_VERSION + i);
    }
    qsort(books.rows, books.count, sizeof(*books.rows), compare_rows);
}

static void count_finding(void *ctx, const struct ledger_finding *finding) {
    told.by_damage[finding->damage]++;
}

static size_t heap_bytes(void) {
    const struct mallinfo2 heap = mallinfo2();
    return heap.uordblks + heap.hblkhd;
}

/* Returns the number of findings. */
static uint64_t run_check(uint64_t facts_max) {
    const size_t before = heap_bytes();
    const struct ledger_check_config config = {SLICE_LITERAL("shop"), 7, facts_max, count_finding};
    struct ledger_check *check = ledger_check_new(&config);
    memset(&told, 0, sizeof(told));
    do {
        for (size_t i = 0; i < books.count; i++)
            ledger_check_row(check, &books.rows[i]);
        if (told.passes++ == 0) told.grown_bytes = heap_bytes() - before;
    } while (!ledger_check_end_pass(check));
    told.summary = *ledger_check_summary(check);
    ledger_check_free(check);
    return told.summary.findings;
}

/* Years of history must not need a larger machine. */
Test(ledger_check, a_sound_ledger_takes_one_pass_in_the_same_memory) {
    make_books(10, "EUR 2 open none none");
    cr_assert_eq(run_check(0), 0);
    const size_t for_few = told.grown_bytes;
    make_books(20000, "EUR 2 open none none");
    cr_assert_eq(run_check(0), 0);
    cr_assert_eq(told.passes, 1);
    cr_assert_eq(told.summary.entries, 40000);
    cr_assert_leq(told.grown_bytes, for_few + 20000);
}

/* The second pass keeps only the facts near the damage, so a small bound is enough for it. */
Test(ledger_check, one_lost_record_among_many_is_named) {
    make_books(20000, "EUR 2 open none none");
    books.count--;
    cr_assert_eq(run_check(50), 2);
    cr_assert_eq(told.by_damage[LEDGER_DAMAGE_UNEXPECTED], 2);
    cr_assert_not(told.summary.has_more);
}

/* Wide damage must neither exhaust the memory nor pass for little. */
Test(ledger_check, says_when_it_cannot_name_all_damage) {
    make_books(1000, "EUR 2 open none none");
    books.count -= 1000;
    cr_assert_eq(run_check(0), 2000);
    cr_assert_not(told.summary.has_more);
    for (uint64_t facts_max = 1; facts_max <= 100; facts_max *= 10) {
        cr_assert_gt(run_check(facts_max), 0);
        cr_assert_leq(told.summary.findings, facts_max + 1);
        cr_assert(told.summary.has_more);
    }
}

/* All rows agree, as after a forged transfer, but the terms were in force and rule it out. */
Test(ledger_check, finds_payments_that_the_terms_rule_out) {
    static const struct {
        const char *terms;
        uint64_t findings;
    } cases[] = {{"EUR 2 open -5 none", 0},
                 {"EUR 2 open -3 none", 2},
                 {"EUR 2 frozen none none", 5},
                 {"EUR 2 closed none none", 6}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        make_books(5, cases[i].terms);
        cr_assert_eq(run_check(0), cases[i].findings, "%s", cases[i].terms);
        cr_assert_eq(told.by_damage[LEDGER_DAMAGE_BROKEN_TERMS], cases[i].findings);
    }
    make_books(5, "EUR 2 frozen 0 none");
    books.rows[0].version = LATER; /* the terms are newer than the payments */
    cr_assert_eq(run_check(0), 0);
}

/* Even if its version stays, as after a fault of the software. */
Test(ledger_check, finds_any_changed_byte_of_a_counter_or_an_entry) {
    struct prng prng;
    prng_init(&prng, 1);
    make_books(12, "EUR 2 open none none");
    for (int round = 0; round < 400; round++) {
        struct range_row *row = &books.rows[1 + prng_below(&prng, 13)];
        uint8_t *byte = (uint8_t *)row->value.data + prng_below(&prng, row->value.len);
        const uint8_t flipped = (uint8_t)(1U << prng_below(&prng, 8));
        *byte ^= flipped;
        cr_assert_gt(run_check(0), 0, "%.*s", (int)row->value.len, (const char *)row->value.data);
        *byte ^= flipped;
    }
}

/* Whatever a record then decodes to, the check neither stops nor takes it for sound. */
Test(ledger_check, finds_any_record_that_a_raw_write_has_changed) {
    make_books(3, "EUR 2 open none none");
    struct range_row *row = &books.rows[books.count - 1];
    row->version = LATER;
    for (size_t bit = 0; bit < 8 * row->value.len; bit++) {
        uint8_t *byte = (uint8_t *)row->value.data + bit / 8;
        *byte ^= (uint8_t)(1U << bit % 8);
        cr_assert_gt(run_check(0), 0, "bit %zu", bit);
        *byte ^= (uint8_t)(1U << bit % 8);
    }
}
