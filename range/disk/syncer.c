#include "range/disk/syncer.h"

#include <errno.h>
#include <time.h>

#include "base/memory.h"
#include "base/mutex.h"

_Static_assert(RANGE_WORKERS_MAX <= 64, "a set of workers is one word");

struct range_syncer {
    pthread_mutex_t lock;
    pthread_cond_t asked;
    pthread_cond_t done[RANGE_WORKERS_MAX]; /* so that a sync wakes only those that it was for */
    uint64_t waiting; /* a bit for each worker that waits for the next sync to begin */
    bool runs, stopped;
    _Atomic uint64_t done_us[RANGE_WORKERS_MAX];
};

struct range_syncer *range_syncer_new(void) {
    struct range_syncer *syncer = MEMORY_NEW(struct range_syncer);
    ASSERT(pthread_mutex_init(&syncer->lock, NULL) == 0);
    ASSERT(pthread_cond_init(&syncer->asked, NULL) == 0);
    pthread_condattr_t monotonic;
    ASSERT(pthread_condattr_init(&monotonic) == 0);
    ASSERT(pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC) == 0);
    for (uint32_t i = 0; i < RANGE_WORKERS_MAX; i++)
        ASSERT(pthread_cond_init(&syncer->done[i], &monotonic) == 0);
    ASSERT(pthread_condattr_destroy(&monotonic) == 0);
    return syncer;
}

void range_syncer_free(struct range_syncer *syncer) {
    for (uint32_t i = 0; i < RANGE_WORKERS_MAX; i++)
        ASSERT(pthread_cond_destroy(&syncer->done[i]) == 0);
    ASSERT(pthread_cond_destroy(&syncer->asked) == 0);
    ASSERT(pthread_mutex_destroy(&syncer->lock) == 0);
    memory_free(syncer);
}

void range_syncer_stop(struct range_syncer *syncer) {
    mutex_lock(&syncer->lock);
    syncer->stopped = true;
    mutex_unlock(&syncer->lock);
    ASSERT(pthread_cond_signal(&syncer->asked) == 0);
}

bool range_syncer_ask(const struct range_worker *worker) {
    struct range_syncer *syncer = worker->store->syncer;
    mutex_lock(&syncer->lock);
    bool runs = syncer->runs;
    if (runs) {
        syncer->waiting |= UINT64_C(1) << worker->index;
        atomic_store(&syncer->done_us[worker->index], 0);
    }
    mutex_unlock(&syncer->lock);
    ASSERT(pthread_cond_signal(&syncer->asked) == 0);
    return runs;
}

uint64_t range_syncer_done_us(const struct range_worker *worker) {
    return atomic_load(&worker->store->syncer->done_us[worker->index]);
}

uint64_t range_syncer_wait(const struct range_worker *worker) {
    struct range_syncer *syncer = worker->store->syncer;
    mutex_lock(&syncer->lock);
    while (range_syncer_done_us(worker) == 0)
        ASSERT(pthread_cond_wait(&syncer->done[worker->index], &syncer->lock) == 0);
    mutex_unlock(&syncer->lock);
    return range_syncer_done_us(worker);
}

void range_syncer_wait_for(const struct range_worker *worker, uint64_t timeout_us) {
    struct range_syncer *syncer = worker->store->syncer;
    struct timespec until;
    ASSERT(clock_gettime(CLOCK_MONOTONIC, &until) == 0);
    uint64_t ns = (uint64_t)until.tv_nsec + timeout_us * 1000;
    until.tv_sec += (time_t)(ns / 1000000000);
    until.tv_nsec = (long)(ns % 1000000000);
    mutex_lock(&syncer->lock);
    if (range_syncer_done_us(worker) == 0) {
        int error = pthread_cond_timedwait(&syncer->done[worker->index], &syncer->lock, &until);
        ASSERT(error == 0 || error == ETIMEDOUT);
    }
    mutex_unlock(&syncer->lock);
}

/* Returns the set of workers that the next sync is for; 0: it has stopped. */
static uint64_t take_waiting(struct range_syncer *syncer) {
    mutex_lock(&syncer->lock);
    syncer->runs = true;
    while (syncer->waiting == 0 && !syncer->stopped)
        ASSERT(pthread_cond_wait(&syncer->asked, &syncer->lock) == 0);
    uint64_t workers = syncer->waiting;
    syncer->waiting = 0;
    syncer->runs = workers != 0;
    mutex_unlock(&syncer->lock);
    return workers;
}

static void tell(struct range_store *store, uint64_t workers) {
    struct range_syncer *syncer = store->syncer;
    uint64_t now_us = clock_monotonic_us(store->clock);
    mutex_lock(&syncer->lock);
    for (uint64_t left = workers; left != 0; left &= left - 1)
        atomic_store(&syncer->done_us[__builtin_ctzll(left)], now_us > 0 ? now_us : 1);
    mutex_unlock(&syncer->lock);
    /* A worker that begins to listen after this look finds `done_us` set. */
    for (uint64_t left = workers; left != 0; left &= left - 1) {
        const struct range_worker *worker = store->workers[__builtin_ctzll(left)];
        ASSERT(pthread_cond_signal(&syncer->done[worker->index]) == 0);
        if (atomic_load(&worker->listens)) mailbox_kick(worker->mailbox);
    }
}

void range_store_run_syncs(struct range_store *store) {
    struct storage_batch *empty = storage_batch_new(store->engine);
    for (uint64_t workers; (workers = take_waiting(store->syncer)) != 0;) {
        enum status status = storage_write(store->engine, empty, STORAGE_SYNCED);
        if (status != STATUS_OK)
            range_worker_fatal(store->workers[__builtin_ctzll(workers)], "synced write of the log",
                               0, status);
        tell(store, workers);
    }
    storage_batch_free(empty);
}
