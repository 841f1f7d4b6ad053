/* The life of a permit (permit.h): made by the first row that a leader keeps, given and withdrawn
 * as its lease comes and goes, paused for rounds, and ended. */
#include "range/read/permit.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "range/node/node.h"
#include "range/requests/requests.h"

/* A stream of readers must not keep the worker, and so Raft, waiting. */
static void init_lock(pthread_rwlock_t *lock) {
    pthread_rwlockattr_t attributes;
    ASSERT(pthread_rwlockattr_init(&attributes) == 0);
    ASSERT(pthread_rwlockattr_setkind_np(&attributes,
                                         PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP) == 0);
    ASSERT(pthread_rwlock_init(lock, &attributes) == 0);
    ASSERT(pthread_rwlockattr_destroy(&attributes) == 0);
}

struct range_permits *range_permits_new(void) {
    struct range_permits *permits = MEMORY_NEW(struct range_permits);
    init_lock(&permits->lock);
    return permits;
}

void range_permits_free(struct range_permits *permits) {
    ASSERT_CMP(permits->by_range.count, ==, 0);
    idmap_done(&permits->by_range);
    ASSERT(pthread_rwlock_destroy(&permits->lock) == 0);
    memory_free(permits);
}

void range_permit_lock(struct range_permit *permit) {
    ASSERT(pthread_rwlock_wrlock(&permit->lock) == 0);
}

void range_permit_unlock(struct range_permit *permit) {
    ASSERT(pthread_rwlock_unlock(&permit->lock) == 0);
}

/* ---- readers ---- */

struct range_permit *range_permit_enter(struct range_store *store, uint64_t range_id,
                                        uint64_t now_us) {
    struct range_permits *permits = store->permits;
    if (pthread_rwlock_tryrdlock(&permits->lock) != 0) return NULL;
    struct idmap_node *node = idmap_get(&permits->by_range, range_id);
    struct range_permit *permit = node ? CONTAINER_OF(node, struct range_permit, by_range) : NULL;
    if (permit && pthread_rwlock_tryrdlock(&permit->lock) != 0) permit = NULL;
    ASSERT(pthread_rwlock_unlock(&permits->lock) == 0);
    if (!permit || (!permit->is_paused && now_us < atomic_load(&permit->until_us))) return permit;
    range_permit_leave(permit);
    return NULL;
}

void range_permit_leave(struct range_permit *permit) {
    ASSERT(pthread_rwlock_unlock(&permit->lock) == 0);
}

/* ---- its beginning and its end ---- */

struct range_permit *range_permit_make(struct range_replica *replica) {
    if (replica->reads->permit) return replica->reads->permit;
    ASSERT(replica->leads);
    struct range_permits *permits = replica->worker->store->permits;
    struct range_permit *permit = MEMORY_NEW(struct range_permit);
    permit->replica = replica;
    init_lock(&permit->lock);
    ASSERT(pthread_mutex_init(&permit->samples_lock, NULL) == 0);
    range_table_init(&permit->table);
    list_init(&permit->in_valid);
    list_push_back(&replica->worker->reads->permits, &permit->in_worker);
    replica->reads->permit = permit;
    ASSERT(pthread_rwlock_wrlock(&permits->lock) == 0);
    idmap_put(&permits->by_range, &permit->by_range, range_replica_id(replica));
    ASSERT(pthread_rwlock_unlock(&permits->lock) == 0);
    atomic_fetch_add(&permits->count, 1);
    range_permit_review(replica);
    return permit;
}

void range_permit_end(struct range_replica *replica) {
    struct range_permit *permit = replica->reads->permit;
    struct range_permits *permits = replica->worker->store->permits;
    replica->reads->permits_ended++;
    if (!permit) return;
    ASSERT(pthread_rwlock_wrlock(&permits->lock) == 0);
    ASSERT(idmap_remove(&permits->by_range, permit->by_range.id) == &permit->by_range);
    ASSERT(pthread_rwlock_unlock(&permits->lock) == 0);
    atomic_fetch_sub(&permits->count, 1);
    range_permit_lock(permit); /* Its last readers leave. */
    permit->replica = NULL;
    range_permit_unlock(permit);
    replica->reads->permit = NULL;
    list_remove(&permit->in_valid);
    list_remove(&permit->in_worker);
    list_push_back(&replica->worker->reads->ended, &permit->in_worker);
}

void range_permit_end_all(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->reads->permits)
        range_permit_end(CONTAINER_OF(node, struct range_permit, in_worker)->replica);
}

void range_permit_free(struct range_permit *permit) {
    ASSERT(!permit->replica && permit->table.count == 0 && permit->charged_bytes == 0);
    list_remove(&permit->in_worker);
    for (uint32_t i = 0; i < RANGE_KEY_SAMPLES; i++) {
        buf_done(&permit->use.asked.keys[i]);
        buf_done(&permit->use.large.keys[i]);
    }
    ASSERT(pthread_mutex_destroy(&permit->samples_lock) == 0);
    ASSERT(pthread_rwlock_destroy(&permit->lock) == 0);
    memory_free(permit);
}

/* ---- giving and withdrawing ---- */

/* The worker would refuse a read that fails the last three conditions. */
static bool may_permit(const struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    return worker->store->config.lease_reads && !worker->stopped && replica->life == RANGE_ACTIVE &&
           range_replica_may_propose(replica) && raft_term(replica->raft) == replica->lead_term &&
           range_in_flight_is_listed(replica) &&
           replica->admin_index <= replica->applied.applied.index &&
           replica->range_state.freeze.left_id == 0 && !range_replica_is_barred(replica) &&
           !range_unsafe_recovery_pending(replica);
}

/* The lease of a lone voter never ends, but an unused permit must, or it would cost a look in each
 * tick. */
void range_permit_review(struct range_replica *replica) {
    struct range_permit *permit = replica->reads->permit;
    struct range_worker *worker = replica->worker;
    if (!permit) return;
    uint64_t until_us = may_permit(replica) ? raft_lease_until_us(replica->raft) : 0;
    until_us = min_u64(until_us, worker->now_us + range_store_election_us(worker->store));
    if (until_us <= worker->now_us) until_us = 0;
    atomic_store(&permit->until_us, until_us);
    if (until_us > 0 && list_empty(&permit->in_valid))
        list_push_back(&worker->reads->valid, &permit->in_valid);
}

/* ---- rounds of applying ---- */

static void set_paused(struct range_permit *permit, bool is_paused) {
    range_permit_lock(permit);
    permit->is_paused = is_paused;
    range_permit_unlock(permit);
}

void range_permit_pause(struct range_replica *replica) {
    if (replica->reads->permit) set_paused(replica->reads->permit, true);
}

void range_permit_resume(struct range_replica *replica) {
    struct range_permit *permit = replica->reads->permit;
    if (!permit) return;
    range_permit_review(replica);
    set_paused(permit, false);
}
