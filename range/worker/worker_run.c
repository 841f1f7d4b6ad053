/* The production driver of a worker: a thread that turns, syncs, and sleeps when nothing waits; and
 * the thread of the network, which takes turns for idle workers (store.h, "turns on the caller's
 * thread"). Who turns holds `turn_lock`. */
#include "range/worker/worker.h"

#include <sched.h>

#include "base/mutex.h"
#include "base/numbers.h"
#include "range/metrics.h"

/* Such a turn serves few: more requests under way, or larger frames, are worth a thread that works
 * while the network goes on and gathers the next ones. A lone transaction of two ranges fits, with
 * the clean-up of earlier ones. Requests that wait for a lock are no work. */
#define INLINE_PENDING_MAX 6u
#define INLINE_BYTES_MAX 2048u
/* One small frame may commit few commands that are large, such as a group's. */
#define INLINE_WORK_MAX (INLINE_PENDING_MAX * RANGE_WORK_PER_COMMAND + 2 * INLINE_BYTES_MAX)
/* It holds up the network for as long as its disk write: not on a disk whose last one took
 * longer than this. */
#define INLINE_SYNC_US_MAX 1000u
/* Turns in a row for one worker before its own thread takes over. */
#define INLINE_TURNS_MAX 4u

/* The syncer's kick ends such a wait. */
#define INTERIM_WAIT_US 1000000U

static void write_log(struct range_worker *worker, enum storage_durability durability) {
    enum status status =
        storage_write(worker->store->engine, range_worker_batch(worker), durability);
    if (status != STATUS_OK) range_worker_fatal(worker, "synced write of the log", 0, status);
}

/* Each returns when the sync ended.
 *
 * A synced write of rows keeps every other writer of the engine waiting for the disk. A sync
 * without rows does not, so several workers write first, and share the syncer's next sync. */
static uint64_t sync_and_wait(struct range_worker *worker, bool on_own_thread) {
    if (worker->store->worker_count > 1) {
        write_log(worker, STORAGE_BUFFERED);
        if (on_own_thread && range_syncer_ask(worker)) return range_syncer_wait(worker);
        storage_batch_clear(range_worker_batch(worker));
    }
    write_log(worker, STORAGE_SYNCED);
    return clock_monotonic_us(worker->store->clock);
}

static uint64_t turn_beside_sync(struct range_worker *worker) {
    atomic_store(&worker->listens, true);
    while (range_syncer_done_us(worker) == 0) {
        bool takes_input = range_worker_takes_interim_turn(worker);
        uint64_t tick_us = range_worker_interim_tick_us(worker);
        if (!takes_input && tick_us == UINT64_MAX) break;
        uint64_t now_us = clock_monotonic_us(worker->store->clock);
        if (now_us >= tick_us || (takes_input && atomic_load(&worker->queued) > 0))
            range_worker_interim_turn(worker, now_us);
        else if (takes_input)
            mailbox_wait(worker->mailbox, min_u64(tick_us - now_us, INTERIM_WAIT_US));
        else
            range_syncer_wait_for(worker, tick_us - now_us);
    }
    atomic_store(&worker->listens, false);
    return range_syncer_wait(worker);
}

static void turn(struct range_worker *worker, bool on_own_thread) {
    const struct range_store *store = worker->store;
    if (!range_worker_turn(worker, clock_monotonic_us(store->clock))) return;
    uint64_t began_us = clock_monotonic_us(store->clock);
    bool beside = on_own_thread && range_worker_detach_sync(worker) && range_syncer_ask(worker);
    uint64_t ended_us = beside ? turn_beside_sync(worker) : sync_and_wait(worker, on_own_thread);
    worker->last_sync_us = ended_us - began_us;
    atomic_fetch_add(&worker->sync_total_us, worker->last_sync_us);
    atomic_fetch_add(&worker->sync_count, 1);
    range_worker_synced(worker, ended_us);
}

/* Turns until nothing waits, for ever under load. Returns how long there is to sleep; 0: stopped.
 */
static uint64_t turn_until_idle(struct range_worker *worker) {
    uint64_t sleep_us = 0;
    mutex_lock(&worker->turn_lock);
    while (!worker->stopped && sleep_us == 0) {
        turn(worker, true);
        uint64_t now_us = clock_monotonic_us(worker->store->clock);
        uint64_t next_us = range_worker_next_us(worker);
        if (!range_worker_pending(worker) && next_us > now_us) sleep_us = next_us - now_us;
        range_neighbour_let_in(worker);
    }
    mutex_unlock(&worker->turn_lock);
    return sleep_us;
}

static void give_way(void) {
    (void)sched_yield(); /* It cannot fail on Linux. */
}

void range_worker_run(struct range_worker *worker) {
    uint64_t sleep_us;
    mutex_lock(&worker->turn_lock);
    worker->applying->give_way = give_way;
    mutex_unlock(&worker->turn_lock);
    while ((sleep_us = turn_until_idle(worker)) > 0)
        mailbox_wait(worker->mailbox, sleep_us);
    /* The mailbox is closed: one more turn answers what came in before that. */
    mutex_lock(&worker->turn_lock);
    turn(worker, true);
    mutex_unlock(&worker->turn_lock);
}

/* ---- turns on the caller's thread ---- */

static bool worth_running_inline(const struct range_worker *worker) {
    uint32_t active = worker->clients->pending_count - range_pending_lock_wait_count(worker);
    return !worker->stopped && active <= INLINE_PENDING_MAX &&
           atomic_load(&worker->queued_bytes) <= INLINE_BYTES_MAX &&
           range_overload_queued_work(worker) <= INLINE_WORK_MAX &&
           worker->last_sync_us <= INLINE_SYNC_US_MAX &&
           atomic_load(&worker->store->long_sync_us) == 0;
}

static void run_inline(struct range_worker *worker) {
    /* Held by its own thread, which looks into the mailbox before it sleeps. */
    if (pthread_mutex_trylock(&worker->turn_lock) != 0) {
        if (atomic_load(&worker->listens)) mailbox_kick(worker->mailbox);
        return;
    }
    uint32_t turns = 0;
    while (turns < INLINE_TURNS_MAX && range_worker_pending(worker) &&
           worth_running_inline(worker)) {
        turn(worker, false);
        turns++;
    }
    metric_add(&metric_range_inline_turns_total, turns);
    bool more = range_worker_pending(worker);
    mutex_unlock(&worker->turn_lock);
    if (more) mailbox_kick(worker->mailbox);
}

/* Several workers with work are left to their threads: this one would sync for each in turn. */
void range_store_run_inline(struct range_store *store) {
    uint32_t with_work = 0;
    for (uint32_t i = 0; i < store->worker_count; i++)
        with_work += atomic_load(&store->workers[i]->queued) > 0;
    for (uint32_t i = 0; i < store->worker_count; i++) {
        struct range_worker *worker = store->workers[i];
        if (atomic_load(&worker->queued) == 0) continue;
        if (with_work > 1)
            mailbox_kick(worker->mailbox);
        else
            run_inline(worker);
    }
}

void range_store_inline_begin(struct range_store *store) {
    for (uint32_t i = 0; i < store->worker_count; i++)
        mailbox_hold_wakes(store->workers[i]->mailbox, true);
}

void range_store_inline_end(struct range_store *store) {
    for (uint32_t i = 0; i < store->worker_count; i++) {
        mailbox_hold_wakes(store->workers[i]->mailbox, false);
        mailbox_kick(store->workers[i]->mailbox);
    }
}
