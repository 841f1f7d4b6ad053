/* The counter cache borrows memory while that helps it, and gives it back otherwise. */
#include "txn/cache_loan.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "base/containers/hashmap.h"
#include "base/prng.h"

/* A node of 2 GiB, and 3 million accounts, divided by 256. */
#define OWN_BYTES (1U << 20)
#define LOAN_BYTES (2064U << 10)
#define ACCOUNTS 11700U
#define ACCOUNTS_PER_LOOK 200U

static struct txn_cache *cache;
static struct txn_loan loan;
static struct txn_loan_use use;
static struct prng prng;

static void set_up(void) {
    cache = txn_cache_new_borrowing(OWN_BYTES, LOAN_BYTES);
    prng_init(&prng, 1);
}

static void tear_down(void) {
    txn_cache_free(cache);
}

TestSuite(cache_loan, .init = set_up, .fini = tear_down);

static void use_row(uint64_t account, const char *row, uint8_t value_len) {
    char text[64];
    (void)snprintf(text, sizeof(text), "@ledger:books/a:user-%07u/%s", (unsigned)account, row);
    const struct txn_cache_key key = {slice_from_text(text), bytesmap_hash(slice_from_text(text))};
    struct txn_cached cached = {.commit_ts = account + 1, .value_len = value_len};
    const bool is_hit = txn_cache_get(cache, key, &cached);
    if (cached.commit_ts != account + 1) cr_assert_fail("%s has another key's version", text);
    if (!is_hit) txn_cache_put(cache, key, &cached);
    use.hits += is_hit;
    use.misses += !is_hit;
}

static void use_account(uint64_t account) {
    use_row(account, "", 17);
    use_row(account, "available", 8);
}

/* Returns the misses since the last look. */
static uint64_t look(uint64_t reader_misses) {
    const uint64_t misses = use.misses;
    use.reader_misses = reader_misses;
    txn_loan_look(&loan, cache, use);
    txn_cache_set_loan(cache, loan.steps);
    use = (struct txn_loan_use){0};
    const size_t borrowed_bytes = loan.steps * txn_cache_loan_step_bytes(cache);
    cr_assert_leq(borrowed_bytes, LOAN_BYTES);
    cr_assert_leq(txn_cache_bytes(cache), OWN_BYTES + borrowed_bytes);
    return misses;
}

static void touch_each_account(uint64_t reader_misses) {
    for (unsigned i = 1; i <= ACCOUNTS; i++) {
        use_account(i - 1);
        if (i % ACCOUNTS_PER_LOOK == 0) look(reader_misses);
    }
    look(reader_misses);
}

static uint64_t use_at_random(uint64_t accounts, uint64_t reader_misses) {
    for (unsigned i = 0; i < ACCOUNTS_PER_LOOK; i++)
        use_account(prng_below(&prng, accounts));
    return look(reader_misses);
}

Test(cache_loan, accounts_stay_once_each_was_touched) {
    touch_each_account(0);
    uint64_t misses = 0;
    for (unsigned i = 0; i < 10; i++)
        misses += use_at_random(ACCOUNTS, 0);
    const uint64_t transfers = 10 * ACCOUNTS_PER_LOOK / 2;
    cr_assert_lt(misses, transfers / 2);
    for (unsigned i = 0; i < 2 * TXN_LOAN_CALM_LOOKS; i++)
        misses = use_at_random(ACCOUNTS, 0);
    cr_assert_leq(misses, 2);
}

Test(cache_loan, borrows_nothing_for_what_fits_or_for_new_keys) {
    for (unsigned i = 0; i < 50; i++)
        use_at_random(ACCOUNTS / 4, 0);
    cr_assert_eq(loan.steps, 0);
    for (unsigned i = 0; i < 2 * ACCOUNTS; i++)
        use_account(ACCOUNTS + i);
    use.misses = 0; /* a key that does not exist is no miss */
    look(0);
    cr_assert_eq(loan.steps, 0);
}

Test(cache_loan, goes_back_when_only_a_hot_counter_is_still_used) {
    touch_each_account(0);
    cr_assert_gt(txn_cache_bytes(cache), OWN_BYTES);
    for (unsigned i = 0; i <= 2 * TXN_LOAN_CALM_LOOKS; i++)
        use_at_random(1, 0);
    cr_assert_eq(loan.steps, 0);
    cr_assert_eq(use_at_random(1, 0), 0);
}

Test(cache_loan, goes_back_for_long_when_the_accounts_can_never_fit) {
    unsigned looks_in_debt = 0;
    for (unsigned i = 0; i < 600; i++) {
        use_at_random(UINT64_C(50) * ACCOUNTS, 0);
        looks_in_debt += loan.steps > 0;
    }
    cr_assert(looks_in_debt > 0 && looks_in_debt < 300, "%u", looks_in_debt);
    for (unsigned i = 0; i < TXN_LOAN_BARRED_LOOKS; i++)
        look(0);
    touch_each_account(0);
    cr_assert_gt(loan.steps, 0);
}

Test(cache_loan, readers_that_miss_more_often_keep_and_regain_their_memory) {
    const uint64_t many = UINT64_C(3) * ACCOUNTS_PER_LOOK;
    touch_each_account(many);
    cr_assert_eq(loan.steps, 0);
    touch_each_account(ACCOUNTS_PER_LOOK / 2);
    const uint32_t steps = loan.steps;
    cr_assert_gt(steps, 0);
    for (unsigned i = 1; i < TXN_LOAN_CROWDED_LOOKS; i++)
        use_at_random(ACCOUNTS, many);
    cr_assert_eq(loan.steps, steps, "a short burst of reads takes nothing");
    for (unsigned i = 0; i < steps * TXN_LOAN_CROWDED_LOOKS; i++)
        use_at_random(ACCOUNTS, many);
    cr_assert_eq(loan.steps, 0);
}
