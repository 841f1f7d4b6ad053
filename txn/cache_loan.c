#include "txn/cache_loan.h"

/* Fewer misses than one for so many bytes of a step, in one look, are not worth that step. */
#define STEP_BYTES_PER_MISS (1U << 20)
/* A trial lasts until the misses have replaced all that was borrowed about twice. */
#define STEP_BYTES_PER_TRIAL_MISS 32U
#define FUTILE_MISSES_PER_HIT 3U
#define UNUSED_PERCENT 3U

static bool is_missing(const struct txn_cache *cache, struct txn_loan_use use) {
    return use.misses > txn_cache_loan_step_bytes(cache) / STEP_BYTES_PER_MISS;
}

static bool is_futile(struct txn_loan *loan, const struct txn_cache *cache,
                      struct txn_loan_use use) {
    loan->trial_hits += use.hits;
    loan->trial_misses += use.misses;
    const uint64_t bytes = loan->steps * txn_cache_loan_step_bytes(cache);
    const bool is_largest = loan->steps == txn_cache_loan_steps_max(cache);
    if (is_largest && loan->trial_misses < bytes / STEP_BYTES_PER_TRIAL_MISS) return false;
    const bool has_failed =
        is_largest && loan->trial_misses > FUTILE_MISSES_PER_HIT * loan->trial_hits;
    loan->trial_hits = 0;
    loan->trial_misses = 0;
    return has_failed;
}

static bool is_unused(struct txn_loan *loan, struct txn_cache *cache, struct txn_loan_use use) {
    loan->calm_looks = is_missing(cache, use) ? 0 : loan->calm_looks + 1;
    if (loan->calm_looks < TXN_LOAN_CALM_LOOKS) return false;
    loan->calm_looks = 0;
    return txn_cache_take_read_percent(cache) < UNUSED_PERCENT;
}

static bool is_crowded(struct txn_loan *loan, struct txn_loan_use use) {
    loan->crowded_looks = use.reader_misses > use.hits + use.misses ? loan->crowded_looks + 1 : 0;
    if (loan->crowded_looks < TXN_LOAN_CROWDED_LOOKS) return false;
    loan->crowded_looks = 0;
    return true;
}

static void give_back(struct txn_loan *loan, struct txn_cache *cache, struct txn_loan_use use) {
    if (is_futile(loan, cache, use))
        *loan = (struct txn_loan){.barred_looks = TXN_LOAN_BARRED_LOOKS};
    else if (is_unused(loan, cache, use))
        *loan = (struct txn_loan){0};
    else if (is_crowded(loan, use))
        loan->steps--;
}

void txn_loan_look(struct txn_loan *loan, struct txn_cache *cache, struct txn_loan_use use) {
    const bool has_evicted = txn_cache_take_evicted(cache);
    if (loan->steps > 0) give_back(loan, cache, use);
    if (loan->barred_looks > 0)
        loan->barred_looks--;
    else if (has_evicted && is_missing(cache, use) && use.misses > use.reader_misses &&
             loan->steps < txn_cache_loan_steps_max(cache))
        loan->steps++;
}
