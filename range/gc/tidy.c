/* A worker's part of an erasure (docs/internals/erasing.md). It gives up what it keeps beside the
 * rows, and what may name a deleted key: applied log entries, old rows of its shared log, the cuts
 * of measures, and summaries of removed keys.
 *
 * Nothing is remembered of the erasure. The command repeats its request until the node's reports
 * show that all is done. */
#include "range/gc/internal.h"

#include "range/node/node.h"
#include "range/size/size.h"
#include "range/snapshot/snapshot.h"
#include "range/stats/stats.h"
#include "storage/shared_log.h"

/* Entries that one request deletes, roughly. */
#define CUT_ENTRIES_MAX (UINT64_C(8) * RANGE_COMPACT_TURN_MAX)

static void write_batch(struct range_worker *worker, struct storage_batch *batch) {
    if (storage_batch_count(batch) == 0) return;
    enum status status = storage_write(worker->store->engine, batch, STORAGE_BUFFERED);
    if (status != STATUS_OK) range_worker_fatal(worker, "write for an erasure", 0, status);
}

/* A tombstone's summary is never read. If a split has given the range to another worker, the record
 * is a later replica's. So the table of owners is held until the record is written. */
static void tidy_tombstone(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    struct range_owners *owners = worker->store->owners;
    struct storage_batch *batch = storage_batch_new(worker->store->engine);
    range_owners_hold(owners);
    if (range_owners_route(owners, range_replica_id(replica)) == worker->index) {
        range_forgotten_flatten(&replica->range_state.forgotten);
        range_replica_put_record(replica, batch);
    }
    write_batch(worker, batch);
    range_owners_release(owners);
    storage_batch_free(batch);
}

static void tidy_summary(struct range_replica *replica, struct slice prefix) {
    if (!range_forgotten_names(&replica->range_state.forgotten, prefix)) return;
    if (replica->life == RANGE_TOMBSTONE) {
        tidy_tombstone(replica);
    } else if (replica->life == RANGE_ACTIVE && range_replica_may_propose(replica)) {
        const struct range_safe_point change = {.flattens = true};
        struct raft_log_id id;
        (void)!range_safe_point_propose(replica, &change, &id); /* the request is repeated */
    }
}

/* It goes on where the last request has stopped, so that busy ranges keep no others waiting. */
static void cut_logs(struct range_worker *worker, struct storage_batch *batch) {
    const uint64_t first = worker->forgetting->cut_next;
    uint64_t position = 0, entries = 0;
    worker->forgetting->cut_next = 0;
    LIST_FOR_EACH (node, &worker->all) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_all);
        if (position++ < first || replica->life != RANGE_ACTIVE) continue;
        const uint64_t cut = range_compact_applied(replica, batch);
        if (cut > 0) range_status_stale(replica);
        entries += cut;
        if (entries < CUT_ENTRIES_MAX) continue;
        worker->forgetting->cut_next = position;
        return;
    }
}

/* Rows are retired after the next writes of the log. */
static void retire_shared_rows(struct range_worker *worker) {
    struct range_worker_forgetting *forgetting = worker->forgetting;
    if (!shared_log_is_retiring(worker->shared_log)) {
        atomic_store(&forgetting->tidied_us, forgetting->retiring_since_us);
        forgetting->retiring_since_us = worker->now_us;
        shared_log_retire_all(worker->shared_log);
    }
    if (shared_log_is_retiring(worker->shared_log)) range_worker_require_sync(worker);
}

void range_tidy(struct range_worker *worker, struct slice prefix) {
    struct storage_batch *batch = storage_batch_new(worker->store->engine);
    LIST_FOR_EACH (node, &worker->all) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_all);
        tidy_summary(replica, prefix);
        if (replica->life == RANGE_ACTIVE) range_size_erase(replica, prefix, batch);
    }
    cut_logs(worker, batch);
    write_batch(worker, batch);
    storage_batch_free(batch);
    retire_shared_rows(worker);
}

uint64_t range_tidied_us(const struct range_store *store) {
    uint64_t oldest_us = UINT64_MAX;
    for (uint32_t i = 0; i < store->worker_count; i++) {
        const uint64_t tidied_us = atomic_load(&store->workers[i]->forgetting->tidied_us);
        if (tidied_us < oldest_us) oldest_us = tidied_us;
    }
    return oldest_us;
}
