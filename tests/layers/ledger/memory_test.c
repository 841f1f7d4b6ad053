/* What a thread's calls remember. A wrong guess is safe, but costs a write. */
#include "layers/ledger/calls/memory.h"

#include <criterion/criterion.h>

#include "storage/mvcc.h"

#define SHOP SLICE_LITERAL("shop")
#define WORLD 0U

static const struct ledger_terms usual = {"EUR", 2, LEDGER_OPEN, .floor.is_set = true};
static const struct ledger_terms unbounded = {"EUR", 2, LEDGER_OPEN};
static struct ledger_memory *memory;

static void set_up(void) {
    memory = ledger_memory_new(1);
}

static void tear_down(void) {
    ledger_memory_free(memory);
}

TestSuite(ledger_memory, .init = set_up, .fini = tear_down);

static void note(uint32_t account, const struct ledger_terms *terms) {
    ledger_memory_note_terms(memory, SHOP, slice_make(&account, sizeof(account)), terms);
}

static void note_customers(uint32_t first, uint32_t count) {
    for (uint32_t account = first; account < first + count; account++)
        note(account, &usual);
}

static bool guesses(uint32_t account, const struct ledger_terms *due) {
    struct ledger_terms terms;
    return ledger_memory_guess(memory, SHOP, slice_make(&account, sizeof(account)), &terms) &&
           ledger_terms_equal(&terms, due);
}

Test(ledger_memory, a_new_account_is_guessed_to_be_like_most_of_its_ledger) {
    struct ledger_terms terms;
    cr_expect_not(guesses(99, &usual));
    note(WORLD, &unbounded);
    note_customers(1, 20);
    cr_expect(guesses(99, &usual));
    cr_expect_not(ledger_memory_guess(memory, SLICE_LITERAL("bank"), SLICE_LITERAL("a"), &terms));
}

Test(ledger_memory, a_hot_exception_is_remembered_and_outvotes_nobody) {
    note_customers(1, 20);
    for (int i = 0; i < 100; i++)
        note(WORLD, &unbounded);
    cr_expect(guesses(WORLD, &unbounded));
    cr_expect(guesses(99, &usual));
    note(WORLD, &usual);
    cr_expect(guesses(WORLD, &usual));
}

Test(ledger_memory, guessing_pauses_while_every_account_has_its_own_terms) {
    struct ledger_terms terms = usual;
    note_customers(1, 100);
    for (uint32_t account = 200; account < 210; account++) {
        terms.floor.amount = account;
        note(account, &terms);
    }
    cr_expect_not(ledger_memory_guess(memory, SHOP, SLICE_LITERAL("a"), &terms));
    note_customers(300, 20);
    cr_expect(guesses(99, &usual));
}

/* A deadline that is reckoned from it must not come early. */
Test(ledger_memory, the_time_runs_on_from_the_newest_timestamp_for_a_while) {
    const uint64_t ts = UINT64_C(5000) << MVCC_TS_COUNTER_BITS | 9;
    cr_expect_eq(ledger_memory_now_ms(memory, 100), 0);
    ledger_memory_note_time(memory, ts, 1000);
    ledger_memory_note_time(memory, ts - 1, 900000); /* a late reply */
    cr_expect_eq(ledger_memory_issued_ts(memory), ts);
    cr_expect_eq(ledger_memory_now_ms(memory, 1000), 5001);
    cr_expect_eq(ledger_memory_now_ms(memory, 2001000), 7001);
    cr_expect_eq(ledger_memory_now_ms(memory, 60000000), 0);
}

Test(ledger_memory, request_ids_differ_between_calls_and_seeds) {
    struct arena arena = {0};
    struct ledger_memory *other = ledger_memory_new(2);
    const struct slice first = ledger_memory_draw_id(memory, &arena);
    cr_expect_eq(first.len, LEDGER_REQUEST_ID_BYTES);
    cr_expect_not(slice_equal(first, ledger_memory_draw_id(memory, &arena)));
    cr_expect_not(slice_equal(first, ledger_memory_draw_id(other, &arena)));
    ledger_memory_free(other);
    arena_done(&arena);
}
