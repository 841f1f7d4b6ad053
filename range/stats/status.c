/* What other threads may know of the replicas: copies, one per replica, under the worker's
 * published_lock, which nobody holds for longer than a few copies take. */
#include "range/stats/internal.h"

#include "base/memory.h"
#include "base/mutex.h"
#include "storage/mvcc.h"

/* A quiet range is not looked at, so its partners lapse after this time. */
#define PARTNERS_US 3000000u

struct range_published {
    struct list_node link; /* worker->report->published */
    bool cursor;           /* no replica: how far somebody has read */
    struct range_status status;
    struct range_replica_rates rates;   /* as of the last look, maybe long ago: it rests */
    struct range_descriptor descriptor; /* what status.descriptor points at */
};

static bool same_epoch(struct range_epoch a, struct range_epoch b) {
    return a.conf_version == b.conf_version && a.span_version == b.span_version;
}

/* Its files alone do not tell how large it is: they are compressed. */
static uint64_t merge_bytes_max(const struct range_replica *replica) {
    return replica->figures.size_measured ? (replica->figures.split_bytes + 1) / 2 : 1;
}

/* A quiet range is not looked at, so the verdict on its load is an old one. */
static bool is_kept_whole(const struct range_replica *replica) {
    return replica->figures.whole_despite_size ||
           (replica->figures.whole_despite_load && !raft_quiet(replica->raft));
}

/* Under the worker's published_lock. */
static void publish(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    struct range_published *published = replica->report->published;
    struct range_status status = {
        .replica_id = replica->replica_id,
        .leader_node = range_replica_leader_node(replica),
        .term = raft_term(replica->raft),
        .commit_index = raft_commit_index(replica->raft),
        .applied_index = replica->applied.applied.index,
        .log_first_index = replica->host.log.first_index,
        .last = raft_last_id(replica->raft),
        .last_commit_ts = replica->applied.last_commit_ts,
        .leads = replica->leads,
        .quiet = raft_quiet(replica->raft),
        .drain_given_up = replica->figures.drain_given_up,
        .drain_offered = !replica->leads && replica->figures.drain_offered != 0 &&
                         raft_leader(replica->raft) == RAFT_NO_REPLICA,
        .approximate_bytes = replica->figures.approximate_bytes,
        .log_bytes = replica->log_bytes,
        .writes_total = replica->figures.writes_total,
        .reads_total = replica->figures.reads_total,
        .hot_key = replica->leads && replica->figures.hot_key,
        .oversized = replica->leads && replica->figures.oversized,
        .kept_whole = replica->leads && is_kept_whole(replica),
        .merge_bytes_max = merge_bytes_max(replica),
        .compared = replica->range_state.compared,
        .followers_behind =
            replica->leads ? raft_commit_index(replica->raft) - raft_min_match(replica->raft) : 0,
    };
    range_lag_describe(replica, &status);
    memcpy(status.partners, replica->partners->lasting_ids, sizeof(status.partners));
    bool fresh = published == NULL;
    if (fresh) published = replica->report->published = MEMORY_NEW(struct range_published);
    status.descriptor = &published->descriptor;
    published->rates = *replica->rates;
    published->status = status;
    /* A descriptor never changes without its epoch. */
    bool changed = !fresh && !same_epoch(published->descriptor.epoch, replica->descriptor.epoch);
    if (fresh || changed) range_descriptor_copy(&published->descriptor, &replica->descriptor);
    /* Others collect tombstones by the epoch that is reported (tombstone.c), so a crash must not
     * bring the one before back, however long the node rests. */
    if (changed) range_worker_require_sync(worker);
    if (fresh) list_push_back(&worker->report->published, &published->link);
}

void range_status_publish(struct range_replica *replica) {
    mutex_lock(&replica->worker->published_lock);
    publish(replica);
    mutex_unlock(&replica->worker->published_lock);
}

void range_status_stale(struct range_replica *replica) {
    if (list_empty(&replica->report->in_stale))
        list_push_back(&replica->worker->report->stale, &replica->report->in_stale);
}

static void prefetch_next_stale(const struct range_worker *worker) {
    const struct list_node *next = worker->report->stale.next;
    if (next == &worker->report->stale) return;
    const struct range_replica_report *report =
        CONTAINER_OF(next, struct range_replica_report, in_stale);
    memory_prefetch(next->next, sizeof(*next));
    memory_prefetch(report->published, offsetof(struct range_published, descriptor.replicas));
    memory_prefetch(report->replica->rates, sizeof(struct range_replica_rates));
    memory_prefetch(&report->replica->range_state.compared, 1);
}

void range_status_flush(struct range_worker *worker) {
    struct list_node *node;
    if (!list_empty(&worker->report->stale)) {
        mutex_lock(&worker->published_lock);
        while ((node = list_pop_front(&worker->report->stale)) != NULL) {
            struct range_replica *replica = RANGE_REPLICA_OF(node, range_replica_report, in_stale);
            prefetch_next_stale(worker);
            if (replica->raft) publish(replica);
        }
        mutex_unlock(&worker->published_lock);
    }
    if (worker->declines) atomic_store(&worker->decline_published, true);
}

void range_status_unpublish(struct range_replica *replica) {
    if (!replica->report->published) return;
    mutex_lock(&replica->worker->published_lock);
    list_remove(&replica->report->published->link);
    mutex_unlock(&replica->worker->published_lock);
    range_descriptor_done(&replica->report->published->descriptor);
    memory_free(replica->report->published);
    replica->report->published = NULL;
}

/* Copied at a time: thousands of replicas cost neither memory nor a long wait for the lock. */
#define COPIES_MAX 64u

struct status_copies {
    struct range_published items[COPIES_MAX]; /* their keys' memory is used again */
    uint32_t count;
    uint32_t initialised; /* most stores have few replicas: the other items are never touched */
};

static struct range_published *next_copy(struct status_copies *copies) {
    if (copies->count == copies->initialised)
        copies->items[copies->initialised++] = (struct range_published){0};
    return &copies->items[copies->count++];
}

static void copy_rates(const struct range_published *published, uint64_t now_us,
                       struct range_status *status) {
    const struct range_replica_rates *rates = &published->rates;
    if (now_us > rates->looked_us + PARTNERS_US)
        memset(status->partners, 0, sizeof(status->partners));
    if (!status->leads) return;
    status->writes_per_s = range_rates_per_s(rates->writes_milli, rates->looked_us, now_us);
    status->reads_per_s = range_rates_per_s(rates->reads_milli, rates->looked_us, now_us);
    status->extra_writes_per_s =
        range_rates_per_s(rates->extra_milli[RANGE_WRITES], rates->looked_us, now_us);
    status->extra_reads_per_s =
        range_rates_per_s(rates->extra_milli[RANGE_READS], rates->looked_us, now_us);
}

static void copy_more(struct range_worker *worker, struct range_published *cursor,
                      struct status_copies *copies) {
    uint64_t now_us = clock_monotonic_us(worker->store->clock);
    mutex_lock(&worker->published_lock);
    if (list_empty(&cursor->link)) list_push_front(&worker->report->published, &cursor->link);
    struct list_node *at = cursor->link.next;
    copies->count = 0;
    for (; at != &worker->report->published && copies->count < COPIES_MAX; at = at->next) {
        const struct range_published *published = CONTAINER_OF(at, struct range_published, link);
        if (published->cursor) continue;
        struct range_published *copy = next_copy(copies);
        range_descriptor_copy(&copy->descriptor, &published->descriptor);
        copy->status = published->status;
        copy->status.descriptor = &copy->descriptor;
        copy->status.worker_saturated = range_usage_is_saturated(worker);
        copy_rates(published, now_us, &copy->status);
    }
    list_remove(&cursor->link);
    if (copies->count == COPIES_MAX) list_insert_before(at, &cursor->link);
    mutex_unlock(&worker->published_lock);
}

/* No replica goes from one worker to another while all are looked at, or it would be missed. */
static void hold_replicas(struct range_store *store) {
    mutex_lock(&store->migrating);
}

static void release_replicas(struct range_store *store) {
    mutex_unlock(&store->migrating);
}

void range_store_status(struct range_store *store, range_status_fn *each, void *ctx) {
    struct status_copies copies;
    copies.initialised = 0;
    hold_replicas(store);
    for (uint32_t i = 0; i < store->worker_count; i++) {
        struct range_published cursor = {.cursor = true};
        list_init(&cursor.link);
        do {
            copy_more(store->workers[i], &cursor, &copies);
            for (uint32_t j = 0; j < copies.count; j++)
                each(ctx, &copies.items[j].status);
        } while (copies.count == COPIES_MAX);
    }
    release_replicas(store);
    for (uint32_t i = 0; i < copies.initialised; i++)
        range_descriptor_done(&copies.items[i].descriptor);
}

uint64_t range_store_synced_sequence(const struct range_store *store) {
    return storage_synced_sequence(store->engine);
}

struct range_syncs range_store_syncs(const struct range_store *store) {
    struct range_syncs syncs = {0};
    for (uint32_t i = 0; i < store->worker_count; i++) {
        syncs.count += atomic_load(&store->workers[i]->sync_count);
        syncs.total_us += atomic_load(&store->workers[i]->sync_total_us);
    }
    return syncs;
}

uint32_t range_store_leader_count(struct range_store *store) {
    uint32_t count = 0;
    hold_replicas(store);
    for (uint32_t i = 0; i < store->worker_count; i++)
        count += atomic_load(&store->workers[i]->leader_count);
    release_replicas(store);
    return count;
}

/* ---- with the life and the role of the replica ---- */

void range_status_attach(struct range_replica *replica) {
    list_init(&replica->report->in_stale);
}

void range_status_detach(struct range_replica *replica) {
    range_status_unpublish(replica);
    list_remove(&replica->report->in_stale);
}
