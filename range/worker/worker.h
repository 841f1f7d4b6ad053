/* The whole store and the whole worker, for the files that run a turn and for tests.
 *
 * A turn (range/store.h) runs through these phases:
 *
 *   inbox.c     drain, then read the clock: leases need a time not older than what was drained
 *   admit.c     requests: checks, then answered, queued or refused
 *   step.c      Raft messages
 *   tick.c      time
 *   propose.c   commands that have their timestamps become log entries
 *   read.c      reads get an index, or are served
 *   ready.c     ready work of every touched range: messages out, entries into the log batch
 *   tick.c      in a long turn: the heartbeats that have become due
 *   apply.c     on a slow disk: commands that are committed already
 *   ---- the driver syncs the log batch; interim turns repeat the above (long_sync.c) ----
 *   ready.c     promises out, self-addressed messages stepped
 *   apply.c     what is committed: effects of all ranges in one batch, buffered
 *   read.c      reads whose index is applied
 *   client.c    one frame of replies per session */
#ifndef FLOTILLA_RANGE_WORKER_H
#define FLOTILLA_RANGE_WORKER_H

#include "range/admin/internal.h"
#include "range/apply/internal.h"
#include "range/compare/internal.h"
#include "range/disk/disk.h"
#include "range/disk/syncer.h"
#include "range/gc/internal.h"
#include "range/inbox/internal.h"
#include "range/locks/internal.h"
#include "range/node/internal.h"
#include "range/peers/internal.h"
#include "range/read/internal.h"
#include "range/repair/internal.h"
#include "range/replica/internal.h"
#include "range/requests/internal.h"
#include "range/size/internal.h"
#include "range/snapshot/internal.h"
#include "range/split_merge/internal.h"
#include "range/stats/internal.h"

/* ---- admit.c ---- */

void range_admit_frame(struct range_worker *worker, struct range_item *item);

/* ---- apply.c ---- */

/* One engine write for what waits. False: it was as much as a turn does (RANGE_APPLY_ROUND_*);
 * what is left, and what comes of it, is for the next one. */
bool range_apply_round(struct range_worker *worker);

/* ---- balance.c ---- */

/* Of a worker. */
struct range_worker_balance {
    _Atomic uint64_t load_milli; /* thousandths of operations per s; other workers read it */
};

/* About once a second, behind range_rates_look of its replicas. */
void range_balance_look(struct range_worker *worker);

/* ---- check.c ---- */

/* Asserts the invariants of replica.c, those of the Raft core included. For tests; slow. */
void range_check(const struct range_replica *replica);

/* Asserts the invariants of the worker and of all its ranges. For tests; slow. */
void range_worker_check(const struct range_worker *worker);

/* ---- entry_check.c ---- */

/* CORRUPTION, or UNSUPPORTED: of another format version. `why` gets a sentence that says what is
 * wrong. (struct raft_peer_rules.check_entry) */
enum status range_entry_check(const struct raft_entry *entry, struct buf *why) MUST_CHECK;

/* ---- entry_kinds.c ---- */

struct range_entry_type {
    const char *name;
    /* Whether the body can be applied, as far as its bytes tell: before the entry enters a log.
     * CORRUPTION, UNSUPPORTED: `why` gets a sentence. */
    enum status (*check)(struct slice body, struct buf *why);
    /* Whether a round may hold nothing else, because it looks at the engine: what was applied
     * before has to be there, and what comes behind has to find what it made. NULL: none is. */
    bool (*alone)(struct slice body);
    /* In the apply round of the entry, on every replica alike: a function of the replicated state
     * and the body. One that does not fit the state is void, and changes nothing. What cannot be
     * applied stops the process (range_apply_fail). */
    void (*apply)(struct range_replica *replica, const struct raft_entry *entry, struct slice body);
};

/* NULL: commands, or a kind that this program does not know. */
const struct range_entry_type *range_entry_type(enum range_entry_kind kind);

/* ---- long_sync.c ---- */

/* Of a worker. */
struct range_worker_long_sync {
    /* The detached sync is one after which nothing may be unsynced. So its interim turns take only
     * messages from the Raft cores, and leave them what has to be written. */
    bool exclusive;
    bool must_block;    /* the last exclusive sync did not get there: the next is not detached */
    bool tick_owed;     /* interim ticks have left out what only a whole turn may do */
    uint64_t sealed_us; /* the time of the turn whose batch is being synced */
    uint64_t others_us; /* the shortest time in which followers have committed an entry since */
};

void range_long_sync_begin(struct range_worker *worker, bool exclusive); /* it is detached */
void range_long_sync_tick(struct range_worker *worker);
void range_long_sync_end(struct range_worker *worker, uint64_t took_us); /* after any sync */
/* When the driver owes an interim turn, even if range_worker_takes_interim_turn says no and nothing
 * has come. UINT64_MAX: not before the sync ends. */
uint64_t range_worker_interim_tick_us(const struct range_worker *worker);

/* ---- look_ahead.c ---- */

/* Before each command that is evaluated. It sets the views that the evaluation reads. BUSY: the
 * command has to wait for range_look_ahead_fetch. */
enum status range_look_ahead_prepare(struct range_replica *replica, struct txn_span *span,
                                     const struct txn_command *command) MUST_CHECK;
/* The round is written, and replica->applied is yet to follow. */
void range_look_ahead_end_round(struct range_replica *replica);
/* After the round in which the replica was held for its next command. */
void range_look_ahead_fetch(struct range_replica *replica, const struct txn_span *span);

/* ---- migration.c ---- */

/* Of a worker. */
struct range_worker_migrations {
    uint64_t wanted; /* range whose replica is to go; 0: none */
    uint32_t to;     /* worker */
    uint64_t until_us;
    uint64_t followed; /* range that has gone, and whose messages still come here; 0: none */
};

/* The worker's replica of the range is to go to another worker, if that is possible soon. False:
 * another one is on its way. */
bool range_migration_begin(struct range_worker *worker, uint64_t range_id, uint32_t to);
/* What is next, at the end of every turn. */
void range_migration_follow(struct range_worker *worker);

/* ---- prefetch.c ---- */

/* Hints, for loops over many replicas (raft.h, "Of thousands of groups"): first the replica, then
 * its core, then what the core's next steps need. Each must have arrived before the next one. */
void range_prefetch_replica(const struct range_replica *replica);
void range_prefetch_core(const struct range_replica *replica);
void range_prefetch_lists(const struct range_replica *replica);
void range_prefetch_applying(const struct range_replica *replica); /* the parts that a round asks */

/* ---- ready.c ---- */

void range_ready_take(struct range_worker *worker);
void range_ready_synced(struct range_worker *worker);

/* ---- room.c ---- */

void range_room_set(struct range_worker *worker, enum range_room room, struct slice text);
/* Whether the disk has room for what the message brings. */
bool range_room_takes(const struct range_replica *replica, const struct raft_message *message);

/* ---- snapshot_receive.c ---- */

void range_snapshot_frame(struct range_worker *worker, uint64_t from_node, struct slice frame);
/* The snapshot that the core wants next, if any, can be installed: those who were in its way have
 * ended. False: one of them is busy; ask again. */
bool range_snapshot_has_way(struct range_replica *replica);
/* A ready work holds the snapshot that was received: adds the log's restart to its batch. */
struct storage_batch *range_snapshot_stage(struct range_replica *replica,
                                           const struct raft_snapshot *snapshot);
/* The log batch of the work is durable: begins to install the snapshot, and releases the work when
 * it is in. */
void range_snapshot_install(const struct range_work *work);
/* The turn's log batch is durable: births go on. */
void range_snapshot_synced(struct range_worker *worker);

/* ---- step.c ---- */

void range_step_frame(struct range_worker *worker, uint64_t from_node, struct slice frame);
void range_step_unreachable(struct range_worker *worker, uint64_t node_id);
/* The range has a replica here now: it gets what was said to it before (early.c). */
void range_step_early(struct range_worker *worker, uint64_t range_id);

/* ---- tick.c ---- */

/* Delivers the ticks that are due; once a turn. */
void range_tick(struct range_worker *worker);
/* Before a sync: the heartbeats and beats that have become due, if the turn is a long one. */
void range_tick_send_overdue(struct range_worker *worker);
/* In an interim turn: only to the Raft cores, the beats and the deadlines of requests. */
void range_tick_interim(struct range_worker *worker);

/* ---- worker.c ---- */

/* One allocation each. */
struct range_whole_store {
    struct range_store shared;
    struct range_promise promise;
    struct range_owners owners;
    struct range_spans spans;
    struct range_ids ids;
    struct range_fence fence;
    struct range_beats beats;
    struct range_fitness fitness;
    struct range_time_of_day time_of_day;
    struct range_background background;
    struct range_authorizer authorizer;
    struct range_checksums checksums;
    struct range_order_reports order_reports;
    struct range_tombstones tombstones;
};

struct range_whole_worker {
    struct range_worker shared;
    struct range_worker_applying applying;
    struct range_worker_visits visits;
    struct range_worker_clients clients;
    struct range_load load;
    struct range_worker_commands commands;
    struct range_worker_rates rates;
    struct range_stages stages;
    struct range_worker_report report;
    struct range_worker_activity activity;
    struct range_worker_snapshots snapshots;
    struct range_worker_outbox outbox;
    struct range_worker_liveness liveness;
    struct range_worker_lock_waits lock_waits;
    struct range_worker_expiring expiring;
    struct range_worker_reads reads;
    struct range_worker_effects effects;
    struct range_worker_watches watches;
    struct range_worker_comparing comparing;
    struct range_worker_forgetting forgetting;
    struct range_worker_sizes sizes;
    struct range_worker_merges merges;
    struct range_worker_orders orders;
    struct range_worker_ready ready;
    struct range_worker_creations creations;
    struct range_worker_early early;
    struct range_worker_ballots ballots;
    struct range_worker_removals removals;
    struct range_worker_migrations migrations;
    struct range_worker_balance balance;
    struct range_worker_long_sync long_sync;
};

/* The bound of one of its queues, which is `most` if memory is plentiful (limits.h). */
size_t range_worker_queue_bytes(const struct range_worker *worker, size_t most);
struct range_worker *range_worker_new(struct range_store *store, uint32_t index);
void range_worker_free(struct range_worker *worker);

#endif
