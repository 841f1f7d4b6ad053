/* What every component of a node's store shares: the store, its workers and their replicas.
 *
 * A component's own state hangs from these structs by pointers to types that only its internal.h
 * defines. Each pointer is set when its owner is made, and never changes. A replica belongs to one
 * worker and is never locked. */
#ifndef FLOTILLA_RANGE_CORE_H
#define FLOTILLA_RANGE_CORE_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/prng.h"
#include "raft/host/host.h"
#include "range/formats/record.h"
#include "range/limits.h"
#include "range/store.h"
#include "txn/evaluate.h"
#include "txn/load.h"

struct range_replica;

/* What the disk pool reads for (disk/disk.h). */
enum range_disk_purpose {
    RANGE_DISK_APPLY,     /* the rows that the next entries look at */
    RANGE_DISK_LOG,       /* entries that the Raft core has to send or to hand out */
    RANGE_DISK_SWEEP,     /* the search for deleted keys */
    RANGE_DISK_DEADLINES, /* the search for keys that expire */
    RANGE_DISK_CLIENT,
};

enum range_life {
    RANGE_CREATING,   /* its records are being written, not yet durable; takes part in nothing */
    RANGE_ACTIVE,     /* has a Raft core */
    RANGE_INSTALLING, /* likewise, but that stands still until the snapshot is in: no messages, no
                       * ticks, no reads; only the installation writes anything of the replica */
    RANGE_LEAVING,    /* removed: no core any more; its data is yet to be deleted */
    RANGE_DELETING,   /* likewise; in the log batch, together with the tombstone */
    RANGE_TOMBSTONE,  /* remembered, so that it does not come back under the same id */
};

/* Asserts that the table allows it. */
void range_life_enter(struct range_replica *replica, enum range_life next);

static inline bool range_life_has_core(enum range_life life) {
    return life == RANGE_ACTIVE || life == RANGE_INSTALLING;
}

/* It holds, or will hold, a part of the range; otherwise it is on its way out, or gone. */
static inline bool range_life_takes_part(enum range_life life) {
    return life == RANGE_CREATING || range_life_has_core(life);
}

#define RANGE_SETTING_FIELD(field, kind, ...) _Atomic SETTING_TYPE_##kind field;

struct range_store {
    struct range_store_config config;
    struct {
        SETTINGS(RANGE_SETTING_FIELD)
    } settings;                      /* in force; each may change between two reads */
    _Atomic uint64_t cohesive_bytes; /* likewise: base/control/cohesive_size.h */
    struct storage_engine *engine;
    struct storage_engine *cached;   /* its view that never waits for the disk (storage/view.h) */
    struct txn_cache *counter_cache; /* of all workers (txn/newest_cache.h) */
    _Atomic uint64_t reserved_lock_bytes; /* for admitted prewrites (locks/lock_room.c), */
    _Atomic uint64_t last_lock_reserver;  /* and a hash of the id of the latest one */
    struct range_transport transport;
    struct range_oracle oracle;
    const struct clock *clock;
    _Atomic size_t claim_bytes;         /* of the locks for update of all its ranges */
    _Atomic uint32_t version;           /* that every node of the cluster knows */
    _Atomic bool is_informed;           /* placement has given it the settings and the phase */
    _Atomic bool visit_waits;           /* one worker waits for another (neighbour.c) */
    _Atomic uint64_t issued_ts;         /* the last timestamp that any worker has got; 0: none */
    _Atomic uint64_t writers_until_us;  /* apply/writers.c */
    _Atomic uint64_t history_held;      /* no safe point passes it; UINT64_MAX: nobody holds it */
    _Atomic uint64_t phase;             /* its number, and the role in the top two bits */
    _Atomic uint64_t moment_ts;         /* of a standby */
    _Atomic uint64_t successor;         /* as in cluster_phase */
    _Atomic uint64_t promoted_ts;       /* likewise */
    _Atomic uint64_t signal, signal_us; /* packed, or 0; and when it came (requests/congestion.c) */
    _Atomic uint64_t data_bytes;        /* of all its replicas, roughly (size/size.c) */
    _Atomic uint64_t long_sync_us; /* of any worker's last sync, if it outlasted a tick; or 0 */
    struct {
        _Atomic bool long_logs; /* these three as in range/disk_room.h */
        _Atomic uint64_t log_bytes, spare_bytes;
        _Atomic uint64_t held_log_bytes;               /* by all replicas (snapshot/long_log.c) */
        _Atomic uint64_t spent_bytes, ration_since_us; /* on deletions (worker/ration.c) */
    } room;
    /* Held while a replica changes its worker, and while all are counted. */
    pthread_mutex_t migrating;
    uint32_t worker_count;
    struct range_worker *workers[RANGE_WORKERS_MAX];

    struct range_promise *promise; /* node/ */
    struct range_owners *owners;
    struct range_spans *spans;
    struct range_ids *ids;
    struct range_fence *fence;
    _Atomic uint64_t bar_floor,
        bar_until_us; /* RANGE_MAINTAIN_BAR_BOOKKEEPING; a floor of 0: none */
    struct range_beats *beats;
    struct range_fitness *fitness;
    struct range_time_of_day *time_of_day;
    struct range_deadlines *deadlines;
    struct range_cache_loan *cache_loan;
    struct range_passes *passes;
    struct range_row_room *row_room;
    struct range_background *background; /* inbox/ */
    struct range_disk_pool *disk;        /* disk/ */
    struct range_syncer *syncer;
    struct range_authorizer *authorizer;       /* requests/ */
    struct range_permits *permits;             /* read/ */
    struct range_checksums *checksums;         /* compare/ */
    struct range_order_reports *order_reports; /* admin/ */
    struct range_tombstones *tombstones;       /* replica/ */
};

struct range_worker {
    struct range_store *store;
    uint32_t index;
    struct mailbox *mailbox;
    struct txn_locks *locks;       /* of its ranges; any thread may search */
    _Atomic uint64_t queued;       /* items in the mailbox, at least; for range_worker_pending */
    _Atomic uint64_t queued_bytes; /* the same, for worth_running_inline */
    _Atomic bool listens;          /* to its mailbox, although it holds `turn_lock` */
    _Atomic uint32_t leader_count;
    _Atomic uint64_t sync_count, sync_total_us;   /* for range_store_syncs */
    _Atomic uint64_t input_count, input_delay_us; /* so far, for service_symptoms.delay_us */
    _Atomic uint64_t worked_total_us;             /* in turns, without their syncs */
    _Atomic bool decline_published; /* it declines, and the published statuses are not older */
    pthread_mutex_t published_lock; /* of the copies that components keep for other threads */

    /* Held by whoever runs a turn (worker_run.c); everything below belongs to the holder. */
    pthread_mutex_t turn_lock;
    uint64_t last_sync_us; /* how long the last disk write took */
    uint64_t synced_us;    /* when it ended */
    uint64_t turn_inputs,
        turn_input_wait_us; /* taken in this turn, and their time in the mailbox */

    uint64_t turn;   /* number of the next turn that will be synced; from 1 */
    uint64_t now_us; /* of this turn */
    /* The work of a turn, without its disk write: how long it takes of late (a moving average over
     * about eight turns), how long this one has taken so far, and since when it works. */
    uint64_t turn_us, turn_worked_us, works_since_us;
    uint64_t sync_began_us, sync_us; /* of the last one; how long they take of late */
    uint64_t next_tick_us;
    uint64_t ticks; /* delivered so far */
    struct prng prng;
    struct arena arena; /* of one item or one apply round */
    struct buf scratch;
    bool syncing;  /* between a turn that returned true and range_worker_synced */
    bool detached; /* that sync is: its batch is written, and `log_batch` is the next one */
    uint32_t interim_turns; /* during it */
    bool stopped;
    bool draining;
    bool declines; /* leaderships, before it stops */

    struct idmap ranges; /* every replica, by range id */
    struct list_node all;
    struct list_node awake;   /* replicas that are ticked: those that are not quiet */
    struct list_node touched; /* replicas that may have ready work */
    struct list_node staging; /* tables of a restore that are being written (import/stage.c) */
    /* The imports that were last proposed (import/admit.c). A ring. */
    struct range_proposed_import {
        uint64_t range_id, hash;
        struct raft_log_id id;
    } imports[RANGE_IMPORTS_REMEMBERED];
    uint32_t imports_at;

    struct storage_batch *log_batch; /* entries, hard states, creations: synced */
    struct shared_log *shared_log;   /* writes into log_batch */
    bool log_needs_sync;
    bool log_needs_pause; /* something other than a ready work waits for that sync */

    struct {
        enum range_room room;          /* of the disk */
        struct buf text;               /* what writers are told when it is not ROOMY */
        struct range_reserve *reserve; /* NULL: no disk has been short yet (worker/reserve.c) */
    } room;

    /* What the timestamp oracle has told this worker. propose.c asks it. */
    struct {
        uint64_t asked, answered;      /* requests so far, and answers */
        bool time_wanted;              /* set by any component that has to know the oracle's time */
        uint64_t newest_ts, newest_us; /* the last timestamp, and when it came; 0: none */
        uint64_t newest_ask;           /* the number of the request that brought it */
    } oracle;

    /* When this worker noticed that nodes were fenced (node/unsafe_state.c). */
    struct {
        uint32_t count; /* of those nodes */
        uint64_t asked; /* requests to the oracle until then */
    } fenced;

    /* The apply round under way, for the functions that apply entries. */
    struct {
        struct range_descriptor *ceded; /* keys that a range gives up in it; owned; or NULL */
        struct storage_batch *batch;    /* effects, apply states, compaction: buffered */
        struct txn_apply *txn;
    } apply;

    struct range_worker_applying *applying; /* apply/ */
    struct range_worker_visits *visits;     /* node/ */
    struct range_worker_clients *clients;   /* requests/ */
    struct range_load *load;
    struct range_worker_commands *commands;
    struct range_worker_rates *rates; /* stats/ */
    struct range_stages *stages;
    struct range_worker_report *report;
    struct range_worker_activity *activity;
    struct range_worker_snapshots *snapshots; /* snapshot/ */
    struct range_worker_outbox *outbox;       /* peers/ */
    struct range_worker_liveness *liveness;
    struct range_worker_lock_waits *lock_waits; /* locks/ */
    struct range_worker_expiring *expiring;     /* expiring/ */
    struct range_worker_reads *reads;           /* read/ */
    struct range_worker_effects *effects;
    struct range_worker_watches *watches;
    struct range_worker_comparing *comparing;   /* compare/ */
    struct range_worker_sizes *sizes;           /* size/ */
    struct range_worker_forgetting *forgetting; /* gc/ */
    struct range_worker_merges *merges;         /* split_merge/ */
    struct range_worker_orders *orders;         /* admin/ */
    struct range_worker_ready *ready;           /* replica/ */
    struct range_worker_creations *creations;
    struct range_worker_early *early;
    struct range_worker_ballots *ballots;
    struct range_worker_removals *removals;
    struct range_worker_migrations *migrations; /* worker/ */
    struct range_worker_balance *balance;
    struct range_worker_long_sync *long_sync;
};

struct range_replica {
    /* What most turns need comes first, down to the first replicas of the descriptor:
     * range_prefetch_replica fetches it before its turn comes. */
    struct range_worker *worker; /* the owner */
    struct idmap_node by_id;     /* in worker->ranges, by range id */
    struct list_node in_touched; /* worker->touched: may have ready work */
    struct list_node in_awake;   /* worker->awake: is ticked */
    uint64_t replica_id;
    enum range_life life; /* changed by range_life_enter alone */
    struct raft *raft;    /* NULL unless range_life_has_core */

    struct raft_host host; /* log and hard state */
    uint64_t log_bytes;    /* of the entries in the log, roughly; a restart forgets a short one's */
    bool unsynced;         /* it has a work that waits for a sync: later promises wait */

    struct range_apply_state applied; /* what the engine holds */
    /* While it is in an apply round; written by the functions that apply entries. */
    struct {
        struct range_apply_state state; /* what the engine will hold */
        bool record_changed;            /* the replica record goes with the round */
        bool removed;                   /* it has applied its own removal */
        bool held;             /* its next entry waits for a neighbour (absorb.c), or the disk */
        bool broadcast_commit; /* the followers are to hear of the round at once */
        struct storage_fetched *fetched; /* rows for its next round (disk/fetch.c); or NULL */
        struct txn_pins *pins;           /* that come with them; or NULL */
        struct txn_walk *walk; /* of its next command, unless the pool has it (disk/walk.c) */
        struct txn_load load;  /* likewise (disk/load.c) */
        uint64_t horizon_ts;   /* of its generation (txn/last_writes.h) */
        uint32_t generation;   /* in the counter cache; 0: its next command takes a new one */
        uint64_t table_index;  /* of the last import whose table has read back (import/table.c) */
        uint32_t table_mismatches; /* how often a table has read back wrong since then */
    } apply;

    /* Leadership, followed by range_replica_follow_role. */
    bool leads;
    uint64_t lead_term;
    uint64_t seen_leader; /* replica id last seen leading; 0: none */
    /* Of the last admin entry of this leadership that changes what may be proposed behind it; 0:
     * none. Nothing is proposed until it is applied (range_replica_may_propose). */
    uint64_t exclusive_index;
    uint64_t admin_index; /* of the last entry that it has proposed other than commands */

    /* What components report to other threads (status.c). */
    struct {
        uint64_t approximate_bytes, writes_total, reads_total;
        uint64_t split_bytes;    /* range_size_in_force, as of the last look */
        bool size_measured;      /* approximate_bytes rests on its rows, and not on a guess */
        bool oversized;          /* it has twice the size of a range, and is not cut */
        bool hot_key;            /* one group of keys has nearly all of a high load */
        bool whole_despite_size; /* only its cohesion keeps it from a split by size */
        bool whole_despite_load; /* a split by load would part most of its requests */
        bool drain_given_up;     /* draining, and nobody is left that might keep the leadership */
        uint32_t drain_offered; /* draining: the bit of the replica last asked to lead, by its place
                                 * in the descriptor; 0: none yet */
    } figures;

    struct range_disk_read *disk_reads[RANGE_DISK_CLIENT]; /* under way, by purpose; or NULL */

    struct range_replica_applying *applying; /* apply/ */
    struct range_replica_commands *commands; /* requests/ */
    struct range_load *load;
    struct range_replica_admin *admin;
    struct range_replica_stages *stages; /* stats/ */
    struct range_replica_report *report;
    struct range_replica_rates *rates;
    struct range_replica_partners *partners;
    struct range_replica_heat *heat;
    struct range_replica_snapshots *snapshots; /* snapshot/ */
    struct range_replica_transfer *transfer;   /* peers/ */
    struct range_replica_waking *waking;
    struct range_replica_lock_waits *lock_waits; /* locks/ */
    struct range_replica_renewals *renewals;     /* renewals/ */
    struct range_replica_expiring *expiring;     /* expiring/ */
    struct range_replica_reads *reads;           /* read/ */
    struct range_replica_effects *effects;
    struct range_replica_watches *watches;
    struct range_replica_comparing *comparing;   /* compare/ */
    struct range_replica_size *size;             /* size/ */
    struct range_replica_forgetting *forgetting; /* gc/ */
    struct range_replica_splits *splits;         /* split_merge/ */
    struct range_replica_merges *merges;
    struct range_replica_changes *changes; /* admin/ */
    struct range_replica_orders *orders;
    struct range_replica_removal *removal; /* replica/ */

    /* What it is. */
    struct range_descriptor descriptor; /* as of applied.applied */
    struct raft_conf_state conf;        /* as of applied.applied */
    struct range_state range_state;     /* as of applied.applied */
    uint64_t last_deletion_ts;          /* no key was deleted later; UINT64_MAX: not known */
    struct list_node in_all;            /* worker->all, in order of creation */
    bool campaign;                      /* stand for election as soon as active */
    struct prng prng;                   /* election time-outs */
    char log_prefix[48];
    /* Replicas that joined behind what is applied here, the leader among them perhaps, and where
     * they were heard from: the descriptor does not know them yet, and they want answers. A ring.
     */
    struct range_replica_ref peer_cache[RANGE_PEER_CACHE_MAX];
    uint32_t peer_cache_at;
    /* The right half that this leader last split off, for requests that still look for it here;
     * range_id 0: none. */
    struct range_descriptor sibling;
    uint64_t offered_to_node;      /* that leadership was last offered to; 0: none */
    uint64_t chosen_term;          /* for which it was handed a damaged range (suspects.c) */
    struct raft_log_id removed_at; /* from LEAVING on: known to be committed when it ended */
    struct {
        uint64_t claimant, until_us;
    } claim;             /* of a process that restores the range (import/admit.c) */
    uint64_t settled_us; /* it stays with its worker until then (balance.c) */
};

/* The replica whose state, a `struct type` with a pointer `replica`, has `node` as `member`. */
#define RANGE_REPLICA_OF(node, type, member) (CONTAINER_OF(node, struct type, member)->replica)

static inline bool range_worker_syncs_slowly(const struct range_worker *worker) {
    return worker->sync_us > RANGE_SLOW_SYNC_US;
}

/* How long the next sync may take. What is timed by disks adds a multiple of this. */
static inline uint64_t range_worker_expected_sync_us(const struct range_worker *worker) {
    uint64_t last_us = atomic_load(&worker->store->long_sync_us);
    uint64_t sync_us = last_us > worker->sync_us ? last_us : worker->sync_us;
    return sync_us < RANGE_HUNG_SYNC_US ? sync_us : RANGE_HUNG_SYNC_US;
}

/* For what is told of a sync by other means than a ready work: nothing is written beside that sync.
 */
static inline void range_worker_require_sync(struct range_worker *worker) {
    worker->log_needs_sync = worker->log_needs_pause = true;
}

static inline uint64_t range_replica_id(const struct range_replica *replica) {
    return replica->descriptor.range_id;
}

/* Ready work whose promises wait until the log batch is durable. */
struct range_work {
    struct range_replica *replica; /* NULL: removed since */
    struct raft_append append;
    const struct raft_message *messages; /* after append; valid until after raft_append_done */
    uint32_t message_count;
    bool must_sync; /* it has written something; else it only keeps its place behind another */
    bool install;   /* a snapshot, staged in replica->snapshots->receive */
};

/* ---- bounds.c ---- */

/* Whether a split that is proposed now may let a range begin at this key. */
bool range_may_begin_at(const struct range_store *store, struct slice key);

/* ---- history.c ---- */

/* The newest timestamp that the worker has heard of; on a standby, the moment. 0: none yet. */
uint64_t range_worker_present_ts(const struct range_worker *worker);
/* Whether it may have half an increment: it is a standby's, and has not applied a promotion. */
bool range_replica_is_of_standby(const struct range_replica *replica);

/* ---- fatal.c ---- */

/* Counts and logs that installed rows have read back wrong. Returns whether to install them again;
 * otherwise the process has to stop. Any thread. */
bool range_installation_differs(const struct range_store *store, uint64_t range_id,
                                uint32_t *mismatches);
/* Names the failed operation, and ends the process: what was written is unknown from here on. */
_Noreturn void range_worker_fatal(const struct range_worker *worker, const char *operation,
                                  uint64_t range_id, enum status status);
/* Stops the process: says which entry, and what is wrong with it. */
_Noreturn void range_apply_fail(const struct range_replica *replica, const struct raft_entry *entry,
                                const char *format, ...) __attribute__((format(printf, 3, 4)));

/* ---- log_sharing.c ---- */

/* Before the work's entries are put. `has_company`: another range has work in the log batch. */
void range_log_choose_rows(struct range_replica *replica, const struct raft_ready *ready,
                           bool has_company);
/* Before its log is reset or destroyed, and before it goes to another worker. */
void range_log_unshare(struct range_replica *replica);

/* ---- replica_state.c ---- */

/* Active replicas only; NULL otherwise. */
struct range_replica *range_worker_find(const struct range_worker *worker, uint64_t range_id);
/* In whatever state, tombstones included. */
struct range_replica *range_worker_find_any(const struct range_worker *worker, uint64_t range_id);

/* Marks that the replica may have work in this turn; hands the turn's time to its Raft core. */
void range_replica_touch(struct range_replica *replica);
/* Leads, and has applied an entry of its own term: then everything that earlier leaders put into
 * the log is applied, and last_commit_ts is above the timestamps of all of it. And no change of
 * replicas is on its way: what is appended behind one is counted by the configuration before it,
 * together with a replica that deletes it as soon as it hears of its own removal. */
bool range_replica_may_propose(const struct range_replica *replica);
/* Where a replica of the range is, as far as this one knows; 0: unknown. */
uint64_t range_replica_node_of(const struct range_replica *replica, uint64_t replica_id);
/* A message came from there. */
void range_replica_note_peer(struct range_replica *replica, uint64_t replica_id, uint64_t node_id);
/* The leader's node as this replica believes; 0: unknown. */
uint64_t range_replica_leader_node(const struct range_replica *replica);
/* Puts the replica record into a batch. */
void range_replica_put_record(const struct range_replica *replica, struct storage_batch *batch);
void range_replica_put_apply_state(const struct range_replica *replica, struct storage_batch *batch,
                                   const struct range_apply_state *state);
/* Puts all that a new replica has on disk into a batch. */
void range_replica_put_birth(struct range_replica *replica, struct storage_batch *batch,
                             const struct raft_hard_state *hard_state);

/* ---- suspects.c ---- */

/* Whether a comparison has singled out the range's replica on that node. */
bool range_is_suspect(const struct range_replica *replica, uint64_t node_id);
/* It is suspect, and no person has made it the leader: its data must reach nobody. */
bool range_replica_is_barred(const struct range_replica *replica);
/* Before the message is stepped. */
void range_replica_note_choice(struct range_replica *replica, const struct raft_message *message);

#endif
