/* A worker: the ranges it owns, and the state of its turn. Transparent inside range/ only.
 *
 * A turn (range/store.h) runs through these phases; each is one file:
 *
 *   inbox.c     drain, then read the clock: leases need a time not older than what was drained
 *   admit.c     requests: checks, then answered, queued or refused
 *   step.c      Raft messages
 *   tick.c      time
 *   propose.c   commands that have their timestamps become log entries
 *   read.c      reads get an index, or are served
 *   ready.c     ready work of every touched range: messages out, entries into the log batch
 *   ---- the driver syncs the log batch ----
 *   ready.c     promises out, self-addressed messages stepped
 *   apply.c     what is committed: effects of all ranges in one batch, buffered
 *   read.c      reads whose index is applied
 *   client.c    one frame of replies per session */
#ifndef FLOTILLA_RANGE_WORKER_H
#define FLOTILLA_RANGE_WORKER_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/containers/arena.h"
#include "range/activity.h"
#include "range/admin/orders.h"
#include "range/compare/checksum.h"
#include "range/core/fatal.h"
#include "range/gc/forget.h"
#include "range/inbox/background.h"
#include "range/inbox/inbox.h"
#include "range/locks/lock_wait.h"
#include "range/node/fence.h"
#include "range/node/ids.h"
#include "range/node/neighbour.h"
#include "range/node/owners.h"
#include "range/node/promise.h"
#include "range/node/spans.h"
#include "range/peers/liveness.h"
#include "range/peers/outbox.h"
#include "range/read/read.h"
#include "range/replica/ballot.h"
#include "range/replica/create.h"
#include "range/replica/early.h"
#include "range/replica/remove.h"
#include "range/replica/replica.h"
#include "range/replica/tombstone.h"
#include "range/requests/authorize.h"
#include "range/requests/client.h"
#include "range/requests/overload.h"
#include "range/requests/propose.h"
#include "range/stats/rates.h"
#include "range/stats/stages.h"
#include "range/stats/status.h"
#include "range/store.h"
#include "range/worker/apply.h"
#include "range/worker/balance.h"
#include "range/worker/migration.h"
#include "range/worker/ready.h"
#include "range/worker/room.h"
#include "range/worker/snapshot_receive.h"

struct range_worker {
    struct range_store *store;
    uint32_t index;
    struct mailbox *mailbox;
    _Atomic uint64_t queued;       /* items in the mailbox, at least; for range_worker_pending */
    _Atomic uint64_t queued_bytes; /* the same, for worth_running_inline */
    _Atomic uint32_t leader_count;
    _Atomic uint64_t sync_count, sync_total_us; /* for range_store_syncs */
    _Atomic bool decline_published; /* it declines, and the published statuses are not older */

    /* Held by whoever runs a turn (worker_run.c); everything below belongs to the holder. */
    pthread_mutex_t turn_lock;
    struct range_worker_visits visits;
    uint64_t last_sync_us; /* how long the last disk write took */

    uint64_t now_us; /* of this turn */
    /* The work of a turn, without its disk write: how long it takes of late (a moving average over
     * about eight turns), how long this one has taken so far, and since when it works. */
    uint64_t turn_us, turn_worked_us, works_since_us;
    uint64_t next_tick_us;
    uint64_t ticks; /* delivered so far */
    struct prng prng;
    struct arena arena; /* of one item or one apply round */
    struct buf scratch;
    bool syncing; /* between a turn that returned true and range_worker_synced */
    bool stopped;
    bool draining;
    bool declines; /* leaderships, before it stops */

    struct idmap ranges; /* every replica, by range id */
    struct list_node all;
    struct list_node awake; /* replicas that are ticked: those that are not quiet */

    struct storage_batch *log_batch; /* entries, hard states, creations: synced */
    bool log_needs_sync;

    struct range_worker_ready ready;
    struct range_worker_creations creations;
    struct range_worker_merges merges;
    struct range_worker_early early;
    struct range_worker_ballots ballots;
    struct range_worker_splits splits;
    struct range_worker_effects effects;
    struct range_worker_watches watches;
    struct range_worker_removals removals;
    struct range_worker_apply apply;
    struct range_worker_clients clients;
    struct range_load load; /* of all ranges together */
    struct range_worker_reads reads;
    struct range_worker_lock_waits lock_waits;
    struct range_worker_commands commands;
    struct range_worker_outbox outbox;
    struct range_worker_liveness liveness;
    struct range_worker_snapshots snapshots;
    struct range_worker_forgetting forgetting;
    struct range_worker_comparing comparing;
    struct range_worker_room room;
    struct range_worker_rates rates;
    struct range_worker_orders orders;
    struct range_worker_migrations migrations;
    struct range_worker_balance balance;
    struct range_stages stages;
    struct range_worker_report report;
    struct range_worker_activity activity;
};

struct range_store {
    struct range_store_config config;
    struct storage_engine *engine;
    struct txn_locks *locks; /* of all its ranges */
    struct range_transport transport;
    struct range_oracle oracle;
    const struct clock *clock;
    struct range_promise promise;
    struct range_owners owners;
    struct range_spans spans;
    struct range_ids ids;
    struct range_tombstones tombstones;
    struct range_order_reports order_reports;
    _Atomic size_t claim_bytes; /* of the locks for update of all its ranges */
    _Atomic uint32_t version;   /* that every node of the cluster knows */
    struct range_background background;
    _Atomic bool visit_waits;      /* one worker waits for another (neighbour.h) */
    _Atomic uint64_t history_held; /* no safe point passes it; UINT64_MAX: nobody holds it */
    /* Held while a replica changes its worker, and while all are counted. */
    pthread_mutex_t migrating;
    uint32_t worker_count;
    struct range_worker *workers[RANGE_WORKERS_MAX];
    struct range_checksums checksums;
    struct range_fence fence;
    struct range_authorizer authorizer;
};

static inline struct range_worker *range_store_owner(struct range_store *store, uint64_t range_id) {
    return store->workers[range_owners_get(&store->owners, range_id)];
}

struct range_worker *range_worker_new(struct range_store *store, uint32_t index);
void range_worker_free(struct range_worker *worker);
/* Asserts the invariants of the worker and of all its ranges. For tests; slow. */
void range_worker_check(const struct range_worker *worker);

#endif
