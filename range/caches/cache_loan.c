/* Lends the memory of the engine's block cache: to the counter cache, as txn/cache_loan.h decides,
 * and what that leaves to the leaders' tables, as row_room.c asks. One shrinks before another
 * grows, so together they never exceed their shares. */
#include "range/caches/caches.h"

#include "base/containers/list.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "range/inbox/inbox.h"
#include "range/metrics.h"

#define BLOCKS_KEPT_SHARE 4U /* for indexes, filters and the blocks in use */

struct range_cache_loan {
    _Atomic uint64_t hits, misses, reader_misses; /* since the last look */
    uint64_t block_cache_bytes;                   /* before it has lent any */
    /* The first worker's, or the job's while that is busy: */
    struct txn_loan decided;
    uint32_t moved_steps;
    uint64_t rows_bytes, moved_rows_bytes;
    uint64_t next_look_us;
    struct range_job job;
};

struct range_cache_loan *range_cache_loan_new(struct storage_engine *engine) {
    struct range_cache_loan *loan = MEMORY_NEW(struct range_cache_loan);
    loan->block_cache_bytes = storage_cache_use(engine).capacity_bytes;
    return loan;
}

uint64_t range_cache_loan_rows_max(const struct range_cache_loan *loan) {
    return loan->block_cache_bytes - loan->block_cache_bytes / BLOCKS_KEPT_SHARE;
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
    const uint64_t bytes =
        steps * txn_cache_loan_step_bytes(store->counter_cache) + loan->rows_bytes;
    if (steps < loan->moved_steps) txn_cache_set_loan(store->counter_cache, steps);
    if (loan->block_cache_bytes > 0) {
        ASSERT_CMP(bytes, <, loan->block_cache_bytes);
        storage_resize_cache(store->engine, loan->block_cache_bytes - bytes);
    }
    if (steps > loan->moved_steps) txn_cache_set_loan(store->counter_cache, steps);
    if (loan->rows_bytes > loan->moved_rows_bytes)
        range_row_room_set_lent(store->row_room, loan->rows_bytes);
}

static void note_moved(struct range_job *job) {
    struct range_cache_loan *loan = CONTAINER_OF(job, struct range_cache_loan, job);
    struct txn_cache *cache = job->worker->store->counter_cache;
    loan->moved_rows_bytes = loan->rows_bytes;
    if (loan->moved_steps == loan->decided.steps) return;
    loan->moved_steps = loan->decided.steps;
    (void)txn_cache_take_evicted(cache); /* that was at its former size */
    metric_set(&metric_range_row_cache_bytes, (int64_t)txn_cache_bytes(cache));
    metric_set(&metric_range_row_cache_borrowed_bytes,
               (int64_t)(loan->moved_steps * txn_cache_loan_step_bytes(cache)));
}

static void look_at_counters(struct range_cache_loan *loan, const struct range_worker *worker) {
    if (worker->now_us < loan->next_look_us) return;
    loan->next_look_us = worker->now_us + TXN_LOAN_LOOK_US;
    const struct txn_loan_use use = {.hits = atomic_exchange(&loan->hits, 0),
                                     .misses = atomic_exchange(&loan->misses, 0),
                                     .reader_misses = atomic_exchange(&loan->reader_misses, 0)};
    txn_loan_look(&loan->decided, worker->store->counter_cache, use);
}

/* False: the tables have yet to give up what the counters are to get. */
static bool look_at_rows(struct range_cache_loan *loan, const struct range_store *store) {
    const uint64_t own_bytes = store->config.newest_rows_bytes;
    if (own_bytes > 0) {
        (void)range_row_room_plan(store->row_room, own_bytes, store->engine); /* none is lent */
        return true;
    }
    const uint64_t lendable = range_cache_loan_rows_max(loan);
    const uint64_t counters = loan->decided.steps * txn_cache_loan_step_bytes(store->counter_cache);
    const uint64_t most = lendable - min_u64(counters, lendable);
    const uint64_t bytes = range_row_room_plan(store->row_room, most, store->engine);
    if (bytes > most) return false;
    loan->rows_bytes = bytes;
    if (bytes < loan->moved_rows_bytes) range_row_room_set_lent(store->row_room, bytes);
    return true;
}

void range_cache_loan_tick(struct range_worker *worker) {
    struct range_cache_loan *loan = worker->store->cache_loan;
    if (worker->index != 0 || loan->job.busy) return;
    look_at_counters(loan, worker);
    if (look_at_rows(loan, worker->store) &&
        (loan->decided.steps != loan->moved_steps || loan->rows_bytes != loan->moved_rows_bytes))
        range_background_submit(worker, &loan->job, move_memory, note_moved);
}
