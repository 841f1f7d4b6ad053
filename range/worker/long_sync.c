/* Syncs that outlast a tick. The worker goes on ticking beside them, so that its heartbeats, its
 * beats and its answers to others do not wait for the disk, and a slow disk deposes no leader.
 *
 * It must not keep its leaderships when others would serve better. So it falls silent for the rest
 * of a sync that hangs, or that takes several times as long as its followers need for theirs. */
#include "range/worker/worker.h"

#include "base/numbers.h"

/* Others are faster if this sync has taken so many times their round. */
#define OUTPACED_FACTOR 4U

void range_long_sync_begin(struct range_worker *worker, bool exclusive) {
    struct range_worker_long_sync *sync = worker->long_sync;
    sync->exclusive = exclusive;
    sync->sealed_us = worker->now_us;
    sync->others_us = RANGE_HUNG_SYNC_US;
}

/* The value seldom changes on a fast disk, so the workers do not fight for its cache line. */
void range_long_sync_end(struct range_worker *worker, uint64_t took_us) {
    struct range_store *store = worker->store;
    uint64_t long_us = took_us > store->config.tick_us ? took_us : 0;
    if (atomic_load(&store->long_sync_us) != long_us) atomic_store(&store->long_sync_us, long_us);
}

/* An entry that was proposed with this sync or since is not durable here. If it is committed, a
 * quorum of the others has synced it. */
static void time_followers(const struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    struct range_worker_long_sync *sync = worker->long_sync;
    const struct list_node *proposed = &replica->commands->proposed;
    uint64_t committed = raft_commit_index(replica->raft);
    for (struct list_node *link = proposed->prev; link != proposed; link = link->prev) {
        const struct range_pending *pending = range_pending_of(link);
        if (pending->since_us < sync->sealed_us) return;
        if (pending->id.index > committed) continue;
        sync->others_us = min_u64(sync->others_us, worker->now_us - pending->since_us);
        return;
    }
}

void range_long_sync_tick(struct range_worker *worker) {
    LIST_FOR_EACH (node, &worker->awake) {
        const struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_awake);
        if (replica->leads) time_followers(replica);
    }
}

/* A sync that ends within a tick is left alone. */
uint64_t range_worker_interim_tick_us(const struct range_worker *worker) {
    const struct range_store_config *config = &worker->store->config;
    if (!worker->detached || worker->stopped) return UINT64_MAX;
    uint64_t outpaced_us = max_u64(OUTPACED_FACTOR * worker->long_sync->others_us,
                                   config->election_ticks * config->tick_us);
    uint64_t silent_us = worker->sync_began_us + min_u64(outpaced_us, RANGE_HUNG_SYNC_US);
    uint64_t due_us = max_u64(worker->next_tick_us, worker->sync_began_us + config->tick_us);
    return due_us < silent_us ? due_us : UINT64_MAX;
}
