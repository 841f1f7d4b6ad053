/* Moves memory between the engine's block cache and the counter cache, as txn/cache_loan.h decides.
 * One shrinks before the other grows, so together they never exceed their shares. */
#include "range/caches/caches.h"

#include "base/containers/list.h"
#include "base/memory.h"
#include "range/inbox/inbox.h"
#include "range/metrics.h"

struct range_cache_loan {
    _Atomic uint64_t hits, misses, reader_misses; /* since the last look */
    uint64_t block_cache_bytes;                   /* before it has lent any */
    /* The first worker's, or the job's while that is busy: */
    struct txn_loan decided;
    uint32_t moved_steps;
    uint64_t next_look_us;
    struct range_job job;
};

struct range_cache_loan *range_cache_loan_new(struct storage_engine *engine) {
    struct range_cache_loan *loan = MEMORY_NEW(struct range_cache_loan);
    loan->block_cache_bytes = storage_cache_use(engine).capacity_bytes;
    return loan;
}

void range_cache_loan_free(struct range_cache_loan *loan) {
    range_background_forget(&loan->job);
    memory_free(loan);
}

void range_cache_loan_count(struct range_cache_loan *loan, struct txn_loan_use use) {
    if (use.hits > 0) atomic_fetch_add(&loan->hits, use.hits);
    if (use.misses > 0) atomic_fetch_add(&loan->misses, use.misses);
    if (use.reader_misses > 0) atomic_fetch_add(&loan->reader_misses, use.reader_misses);
}

static void move_memory(struct range_job *job) {
    const struct range_cache_loan *loan = CONTAINER_OF(job, struct range_cache_loan, job);
    const struct range_store *store = job->worker->store;
    const uint32_t steps = loan->decided.steps;
    const uint64_t bytes = steps * txn_cache_loan_step_bytes(store->counter_cache);
    if (steps < loan->moved_steps) txn_cache_set_loan(store->counter_cache, steps);
    if (loan->block_cache_bytes > 0) {
        ASSERT_CMP(bytes, <, loan->block_cache_bytes);
        storage_resize_cache(store->engine, loan->block_cache_bytes - bytes);
    }
    if (steps > loan->moved_steps) txn_cache_set_loan(store->counter_cache, steps);
}

static void note_moved(struct range_job *job) {
    struct range_cache_loan *loan = CONTAINER_OF(job, struct range_cache_loan, job);
    struct txn_cache *cache = job->worker->store->counter_cache;
    loan->moved_steps = loan->decided.steps;
    (void)txn_cache_take_evicted(cache); /* that was at its former size */
    metric_set(&metric_range_row_cache_bytes, (int64_t)txn_cache_bytes(cache));
    metric_set(&metric_range_row_cache_borrowed_bytes,
               (int64_t)(loan->moved_steps * txn_cache_loan_step_bytes(cache)));
}

void range_cache_loan_tick(struct range_worker *worker) {
    struct range_cache_loan *loan = worker->store->cache_loan;
    if (worker->index != 0 || loan->job.busy || worker->now_us < loan->next_look_us) return;
    loan->next_look_us = worker->now_us + TXN_LOAN_LOOK_US;
    const struct txn_loan_use use = {.hits = atomic_exchange(&loan->hits, 0),
                                     .misses = atomic_exchange(&loan->misses, 0),
                                     .reader_misses = atomic_exchange(&loan->reader_misses, 0)};
    txn_loan_look(&loan->decided, worker->store->counter_cache, use);
    if (loan->decided.steps != loan->moved_steps)
        range_background_submit(worker, &loan->job, move_memory, note_moved);
}
