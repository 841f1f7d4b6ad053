/* How much memory the cache of newest versions borrows from the engine's block cache.
 *
 * The loan grows by a step with each look at a cache that misses and evicts, unless readers miss
 * the block cache more often. It shrinks:
 * - by a step, when readers have missed more often than the counters were used, for a while;
 * - to nothing, when the counters have not missed for long, and few of them were read;
 * - to nothing, and for long, when the largest loan leaves three of four lookups a miss.
 * Threads: one at a time. */
#ifndef FLOTILLA_TXN_CACHE_LOAN_H
#define FLOTILLA_TXN_CACHE_LOAN_H

#include "txn/newest_cache.h"

#define TXN_LOAN_LOOK_US 1000000U
#define TXN_LOAN_CROWDED_LOOKS 10U
#define TXN_LOAN_CALM_LOOKS 300U
#define TXN_LOAN_BARRED_LOOKS 3600U

/* Since the last look. */
struct txn_loan_use {
    uint64_t hits, misses;  /* of the cache; only keys that exist count as misses */
    uint64_t reader_misses; /* clients' reads that the block cache could not answer */
};

/* Zeroed: nothing is borrowed. */
struct txn_loan {
    uint32_t steps;
    uint32_t crowded_looks, calm_looks; /* in a row */
    uint32_t barred_looks;              /* left until it may grow again */
    uint64_t trial_hits, trial_misses;  /* with the largest loan */
};

/* Decides `loan->steps`. The caller moves the memory (txn_cache_set_loan). */
void txn_loan_look(struct txn_loan *loan, struct txn_cache *cache, struct txn_loan_use use);

#endif
