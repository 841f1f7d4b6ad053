/* Who gets the memory of a node's caches. */
#ifndef FLOTILLA_RANGE_CACHES_H
#define FLOTILLA_RANGE_CACHES_H

#include "range/core/core.h"
#include "txn/cache_loan.h"

/* ---- cache_loan.c ---- */

struct range_cache_loan *range_cache_loan_new(struct storage_engine *engine);
void range_cache_loan_free(struct range_cache_loan *loan);
/* Any thread. */
void range_cache_loan_count(struct range_cache_loan *loan, struct txn_loan_use use);
void range_cache_loan_tick(struct range_worker *worker);

/* ---- passes.c: any thread ---- */

/* One page of a scan. */
struct range_pass_page {
    struct slice from; /* the bound at which it begins, in its direction */
    uint64_t at;       /* of all pages of its scan; 0: each has its own */
};

struct range_passes *range_passes_new(struct storage_engine *engine);
void range_passes_free(struct range_passes *passes);
/* Whether the page should leave no block in the engine's cache. */
bool range_passes_bypass_cache(const struct range_passes *passes, struct range_pass_page page);
/* The scan would go on from `next`. `disk_steps` is 0 for a page that the cache has answered. */
void range_passes_note(struct range_passes *passes, struct range_pass_page page, struct slice next,
                       uint64_t disk_steps);

#endif
