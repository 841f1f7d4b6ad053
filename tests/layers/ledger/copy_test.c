/* The values that a copy gives to rows. */
#include "layers/ledger/rows/copy.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "txn/journal/entry.h"

#define LEDGER SLICE_LITERAL("shop")

static struct arena arena;

static void tear_down(void) {
    arena_done(&arena);
}

TestSuite(ledger_copy, .fini = tear_down);

Test(ledger_copy, copied_terms_differ_only_in_their_copy) {
    const struct ledger_key key = {LEDGER_ROW_TERMS, LEDGER, SLICE_LITERAL("ada")};
    struct prng prng;
    prng_init(&prng, 85);
    for (unsigned round = 0; round < 1000; round++) {
        struct ledger_terms terms = {"EUR", 2, LEDGER_OPEN + prng_next(&prng) % 4,
                                     .counts_posted = prng_next(&prng) % 2,
                                     .copy = prng_next(&prng) % 2};
        if (terms.state == LEDGER_IMPORTING) terms.imported_version = prng_next(&prng) >> 1;
        const uint64_t copy = 2 + (prng_next(&prng) >> 2);
        const struct ledger_copy_row row = {ledger_key_encode(&arena, &key),
                                            ledger_terms_encode(&arena, &terms), 5};
        struct ledger_terms copied;
        cr_assert(ledger_terms_decode(ledger_copy_value(&arena, &row, copy), &copied));
        cr_assert_not(ledger_terms_equal(&copied, &terms));
        terms.copy = copy;
        cr_assert(ledger_terms_equal(&copied, &terms));
    }
}

Test(ledger_copy, terms_name_a_copy_in_one_way) {
    const char *const texts[] = {"EUR 2 open 0 none copy", "EUR 2 open 0 none copy 0",
                                 "EUR 2 open 0 none copy 07", "EUR 2 open 0 none copy 7 7",
                                 "EUR 2 open 0 none 7"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++)
        cr_assert_not(ledger_terms_decode(slice_from_text(texts[i]), &(struct ledger_terms){0}),
                      "%s", texts[i]);
}

Test(ledger_copy, a_second_copy_keeps_the_first_version_of_an_end) {
    const struct ledger_key key = {LEDGER_ROW_END, LEDGER, .hash = ledger_hash(&arena, LEDGER)};
    struct ledger_end end = {LEDGER_VOID};
    struct ledger_copy_row row = {ledger_key_encode(&arena, &key), ledger_end_encode(&arena, &end)};
    for (row.version = 5; row.version < 7; row.version++)
        row.value = ledger_copy_value(&arena, &row, 1);
    cr_assert(ledger_end_decode(row.value, 7, &end));
    cr_assert_eq(end.version, 5);
}

Test(ledger_copy, only_an_entry_with_its_own_version_becomes_imported) {
    struct ledger_copy_row row = {txn_journal_key(&arena, LEDGER, (struct txn_journal_name){5}),
                                  SLICE_LITERAL("1 1 0 rent")};
    for (row.version = 0; row.version < 8; row.version++) {
        const struct slice expected =
            row.version == 5 ? SLICE_LITERAL("imported 1 1 0 rent") : row.value;
        cr_assert(slice_equal(ledger_copy_value(&arena, &row, 0), expected));
        cr_assert_leq(ledger_copy_moment(&row), 5);
    }
}
