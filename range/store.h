/* The multi-Raft store of one node: many range replicas over a few workers, one engine, one
 * transport.
 *
 * A worker owns its ranges completely; nothing inside a range is locked. It is a state machine:
 *
 *   range_worker_turn      drains the mailbox, steps every touched range, sends what promises
 *                          nothing (a leader's appends), and leaves one batch for all of them
 *   storage_write(SYNCED)  by whoever drives the worker, if the turn left something to sync
 *   range_worker_synced    releases the responses, applies what is committed (all ranges into
 *                          one batch, buffered), answers the waiting clients
 *
 * range_worker_run is the production driver (a thread); the simulator drives the same functions
 * with its own clock, disk and network. Everything here may be called from any thread unless it
 * says so. */
#ifndef FLOTILLA_RANGE_STORE_H
#define FLOTILLA_RANGE_STORE_H

#include "base/clock.h"
#include "base/containers/mailbox.h"
#include "base/control/delays.h"
#include "base/control/features.h"
#include "base/control/role.h"
#include "base/control/settings.h"
#include "raft/raft.h"
#include "range/compared.h"
#include "range/protocol/descriptor.h"
#include "range/protocol/protected_prefix.h"
#include "range/protocol/request.h"
#include "storage/engine.h"

struct access_policy;
struct range_store;
struct range_worker;

/* Where replies go: one per router→node stream. Implemented by rpc/ (and the simulator). */
struct range_session {
    /* Takes one reply frame (borrowed, copy it). Called on any thread. A peer that does not
     * read is closed by the implementation when its queue bound is reached. */
    void (*send)(struct range_session *session, struct slice frame);
    void (*retain)(struct range_session *session);
    void (*release)(struct range_session *session); /* last one frees */
    /* Who has opened it; constant. Empty: a router, which is believed when it names a user. */
    struct slice user;
    bool of_server; /* its certificate is a router's or a node's: it may not administer ranges */
    /* Whether so many replies wait to be taken that large ones are withheld. Called on any
     * thread. NULL: never. */
    bool (*is_behind)(struct range_session *session);
    /* As `send`, but it may take the buffer's memory. NULL: it would copy in any case. */
    void (*send_take)(struct range_session *session, struct buf *frame);
};

/* Leaves the buffer empty. */
static inline void range_session_send_take(struct range_session *session, struct buf *frame) {
    if (session->send_take)
        session->send_take(session, frame);
    else
        session->send(session, slice_from_buf(frame));
    buf_clear(frame);
}

/* Messages to other nodes. Losing a frame is allowed, reordering too; blocking is not. Called on
 * worker threads; slices are borrowed. */
struct range_transport {
    void *ctx;
    /* A batch of Raft messages of many ranges (layout in range/formats/raft_frame.h). Dropped
     * frames are reported by range_store_unreachable. */
    void (*send_raft)(void *ctx, uint64_t to_node, struct slice frame);
    /* One snapshot chunk or acknowledgement (range/formats/snapshot.h), on a stream of its own. */
    void (*send_snapshot)(void *ctx, uint64_t to_node, struct slice frame);
    /* That node has sent what no correct one sends (it is in the log): close its streams. May be
     * NULL. */
    void (*refuse)(void *ctx, uint64_t from_node);
};

/* Timestamps from placement. Up to RANGE_ORACLE_ASKS_MAX requests per worker are under way. Their
 * answers come through range_store_timestamps, in the order of the requests, and each lies above
 * the one before. The implementation retries until it has an answer or is shut down. */
#define RANGE_ORACLE_ASKS_MAX 32u
struct range_oracle {
    void *ctx;
    void (*request)(void *ctx, uint32_t worker, uint32_t count);
};

/* About a millisecond of work: an append that arrives meanwhile waits so long. */
#define RANGE_GATHER_APPLY_BYTES (64u << 10)
#define RANGE_GATHER_APPLY_TICKS 50U /* between two batches of one follower */

struct range_store_config {
    uint64_t node_id;
    uint32_t workers;      /* 1..RANGE_WORKERS_MAX */
    uint32_t disk_threads; /* that call range_store_run_disk; 0: RANGE_DISK_THREADS_MIN */
    uint32_t processors;   /* that those threads share with the workers; 0: no limit */
    uint64_t queue_bytes;  /* for the queues of all workers together; 0: each has its most */
    /* For the newest versions that all workers keep: 512 or more for each, or 0 for a default. */
    uint64_t counter_cache_bytes;
    uint64_t counter_loan_bytes; /* that they may borrow from the engine's cache, at most */
    uint64_t newest_rows_bytes;  /* for the leaders' tables; 0: they borrow from that cache too */
    uint64_t tick_us;            /* 10,000 */
    uint32_t heartbeat_ticks;    /* 5: 50 ms */
    uint32_t election_ticks;     /* 15: time-out 150 to 300 ms */
    uint32_t quorum_patience_ticks; /* 200: a leader waits so long for a quorum that is silent */
    uint32_t quiesce_ticks;         /* 15: a range that was idle so long goes quiet; 0: none does */
    uint32_t lease_drift_ppm;       /* 10,000: clocks may differ in rate by 1 % */
    bool lease_reads;               /* false: every linearizable read is a ReadIndex */
    uint64_t log_entries_kept;      /* applied entries kept for slow followers before compaction */
    uint64_t log_bytes_kept;
    /* A worker that leads so many ranges lets them go quiet between writes; 0: none does. */
    uint32_t resting_leads_min;
    uint64_t shared_log_bytes;     /* memory for the shared logs of all workers; 0: none are used */
    uint32_t log_snapshot_entries; /* kept for who gets a snapshot; 0:
                                    * RANGE_LOG_SNAPSHOT_ENTRIES_MAX. Tests keep fewer. */
    uint32_t log_compact_step; /* compaction begins when so many entries may go; 0: as many as pay
                                * (RANGE_COMPACT_STEP). Tests compact sooner. */
    uint32_t append_bytes_max; /* of the entries in one append to a follower; 0: the most there may
                                * be (RANGE_APPEND_BYTES_MAX). Tests cut appends short. */
    uint32_t catch_up_bytes; /* on the way to a follower that is behind, at least; 0: as many as pay
                              * (RANGE_CATCH_UP_BYTES). Tests send fewer. */
    uint32_t apply_round_commands; /* that are applied with one write of effects; 0: the most there
                                    * may be (RANGE_APPLY_ROUND_COMMANDS). Tests apply fewer. */
    uint32_t load_bytes_min;       /* 0: TXN_LOAD_BYTES_MIN. Tests make tables of less. */
    uint32_t expiring_bytes;       /* of a worker's index of deadlines; 0: by `queue_bytes` */
    uint32_t gather_apply_bytes;   /* that a follower may leave for a later tick to apply */
    uint32_t log_work_min;         /* work that a range's log is always given; 0: as much as pays
                                    * (RANGE_LOG_WORK_MIN). Tests keep it shallow. */
    struct delays delays;
    uint32_t overlap_step_us; /* 0: RANGE_OVERLAP_STEP_US. Tests overlap rounds sooner, or never. */
    uint32_t effects_bytes;   /* 0: RANGE_EFFECTS_BYTES */
    uint32_t read_steps_max;  /* of one read; 0: RANGE_READ_STEPS_MAX. Tests cut reads short. */
    /* Of one command; 0: TXN_COMMAND_STEPS_MAX. Part of what commands mean, so the same on every
     * node for ever. Tests refuse sooner. */
    uint32_t command_steps_max;
    /* 0: as range/limits.h has them. Tests reach their ends. */
    uint32_t mailbox_items_max, pending_max, position_row_max;
    uint32_t turn_nodes_bytes, turn_clients_bytes;
    uint32_t snapshot_chunk_bytes, snapshots_max;
    /* A range that does more for long is split where that is cut in two; 0: none is. */
    uint64_t split_operations_per_s;
    bool weighs_load_splits;     /* that does not hold for a cut that parts most requests */
    uint64_t lock_bytes_max;     /* memory for locks of transactions; 0: no bound */
    uint64_t tombstone_pause_us; /* 0: RANGE_TOMBSTONE_PAUSE_US */
    uint64_t split_bytes;        /* a range that holds more is split; 0: none is */
    bool follows_range_size;     /* that setting takes the place of split_bytes */
    /* Versions are kept for so long after they were superseded or deleted, and up to an eighth
     * more; 0: for ever. Of the ranges that this node leads, unless the cluster has a setting. */
    uint64_t retention_ms;
    /* Likewise: request records bind for at least so long, and a
     * dated attempt may lock keys for at least so long (txn/expiry.h). Both 0: none is proposed. */
    uint64_t request_window_ms, attempt_life_ms;
    uint64_t snapshot_bytes_per_s; /* sent by this node; 0: what it has to spare */
    /* The replicas of each range that this node leads are compared within so long; 0: never. */
    uint64_t compare_period_ms;
    uint64_t compare_bytes_per_s; /* read by this node for that; 0: as its data needs */
    /* Another one at every start: of the election time-outs, and what other nodes tell the runs of
     * this node apart by. */
    uint64_t seed;
    uint64_t slow_us; /* writes that take so long here are logged with their stages; 0: none */
    const struct range_protected_prefix *protected_prefix; /* borrowed; may be NULL */
};

/* Recovers every range that the engine holds. CORRUPTION, IO, MISMATCH: `error` says which and the
 * way out. */
enum status range_store_open(const struct range_store_config *config, struct storage_engine *engine,
                             const struct range_transport *transport,
                             const struct range_oracle *oracle, const struct clock *clock,
                             struct buf *error, struct range_store **ret_store) MUST_CHECK;
/* Workers and background threads must have stopped (range_store_stop, then join the threads). */
void range_store_free(struct range_store *store);

uint32_t range_store_worker_count(const struct range_store *store);
uint64_t range_store_split_operations_per_s(const struct range_store *store); /* of its config */
uint64_t range_store_election_us(const struct range_store *store);  /* the shortest timeout */
uint32_t range_store_idle_workers(const struct range_store *store); /* of late */
struct range_worker *range_store_worker(struct range_store *store, uint32_t worker);

/* ---- driving a worker: one thread at a time ---- */
/* Returns true when range_worker_batch must now be written with STORAGE_SYNCED and then
 * range_worker_synced be called; no other turn may come between. */
bool range_worker_turn(struct range_worker *worker, uint64_t now_us);
struct storage_batch *range_worker_batch(struct range_worker *worker);
/* now_us again, because the sync took time. */
void range_worker_synced(struct range_worker *worker, uint64_t now_us);
uint64_t range_worker_next_us(
    const struct range_worker *worker); /* when the next turn is due without input */
bool range_worker_pending(struct range_worker *worker); /* has work for a turn right now */
/* The production loop; returns after range_store_stop. A failed write ends the process (fatal). */
void range_worker_run(struct range_worker *worker);
void range_store_stop(struct range_store *store);

/* ---- interim turns ----
 * A worker need not stand still while a slow disk syncs. It can take requests and messages, send
 * appends and answer what is committed. What it would write waits for the next sync. */
/* After a turn that returned true. True: the batch is written, and any sync of the engine that
 * begins from now on will do in place of its synced write. */
bool range_worker_detach_sync(struct range_worker *worker);
/* Between that and range_worker_synced. */
bool range_worker_takes_interim_turn(const struct range_worker *worker);
void range_worker_interim_turn(struct range_worker *worker, uint64_t now_us);
/* The thread that makes these syncs for range_worker_run; returns after range_store_stop. */
void range_store_run_syncs(struct range_store *store);

/* ---- turns on the caller's thread ----
 * Waking an idle worker costs more than most of its turns. A thread that hands requests and frames
 * in, and then would only wait for what comes of them, may take them itself: what it hands in
 * wakes nobody, and range_store_run_inline runs the turns of idle workers, their disk write
 * included. A worker that is busy, has many requests under way, or whose disk is slow keeps to its
 * own thread.
 *
 * Between begin and end this thread must call range_store_run_inline after it has handed something
 * in and before it blocks. Only beside range_worker_run; one thread per store. */
void range_store_inline_begin(struct range_store *store);
void range_store_run_inline(struct range_store *store);
void range_store_inline_end(struct range_store *store);

/* ---- work beside the turns ----
 * What would hold up all ranges of a worker (reading, checking and installing snapshots) waits here
 * for a thread of its own. Without one no snapshot is ever sent or received. */
/* The production loop, for one thread or for several; returns after range_store_stop. */
void range_store_run_background(struct range_store *store);
/* Likewise for config.disk_threads threads, which read what the engine has not cached. */
void range_store_run_disk(struct range_store *store);
/* For who has no such threads: whether something waits; and one piece of it, false: nothing did. */
bool range_store_has_work(struct range_store *store);
bool range_store_work(struct range_store *store);

/* ---- inputs ---- */
/* A frame of requests. It may answer reads itself, on this thread, and copies the rest. BUSY:
 * mailbox full, nothing was taken: the caller answers each call with range_store_refuse_frame.
 * CORRUPTION: close the stream. */
enum status range_store_requests(struct range_store *store, struct range_session *session,
                                 struct slice frame) MUST_CHECK;
/* Answers every call of a request frame with BUSY. */
void range_store_refuse_frame(struct range_session *session, struct slice frame,
                              uint32_t retry_after_us);
/* Raft frames may be dropped on overload (counted); CORRUPTION: close the stream. */
enum status range_store_raft_frame(struct range_store *store, uint64_t from_node,
                                   struct slice frame) MUST_CHECK;
enum status range_store_snapshot_frame(struct range_store *store, uint64_t from_node,
                                       struct slice frame) MUST_CHECK;
void range_store_unreachable(struct range_store *store, uint64_t node_id); /* its stream broke */
/* The oracle's answer: timestamps first .. first+count-1. count 0: failed for good (shutdown). */
void range_store_timestamps(struct range_store *store, uint32_t worker, uint64_t first,
                            uint32_t count);
/* The answers that follow come by another way, which may be longer. */
void range_store_oracle_moved(struct range_store *store);

/* Creates this node's replica of a range at cluster birth. Idempotent: a range that exists, or
 * whose replica was removed here (tombstone), is left alone. `campaign`: this replica is the one
 * meant to lead first. Durable before it takes part in anything. */
void range_store_create(struct range_store *store, const struct range_descriptor *descriptor,
                        bool campaign);

/* Of the ranges that this node leads no history behind that commit timestamp is given up from now
 * on, until 0 is said. A node says RANGE_HISTORY_ALL before its first turn, and then placement's
 * permitted safe point whenever it hears one. */
#define RANGE_HISTORY_ALL UINT64_C(1)
void range_store_hold_history(struct range_store *store, uint64_t commit_ts);
/* The store keeps the phase with the highest number, and the highest moment. While that number is
 * odd, it refuses clients and forgets nothing. Always set from the same thread, and before the
 * timestamps that it came with. */
void range_store_set_phase(struct range_store *store, struct cluster_phase phase);
enum cluster_role range_store_role(const struct range_store *store);
/* Whether the cluster is an open primary. Otherwise no lease or hold may end. */
bool range_store_takes_writes(const struct range_store *store);
uint64_t range_store_restore_phase(const struct range_store *store);
bool range_store_restoring(const struct range_store *store);
/* When a restore opened the cluster, which renewed every lease and hold. Without a restore at
 * cluster version 7 or later, it is below every version. */
uint64_t range_store_opened_ts(const struct range_store *store);
/* Ids that placement has set aside for this node: first .. first+count-1. What is not above all
 * earlier ones came twice, and is ignored. */
void range_store_give_ids(struct range_store *store, uint64_t first, uint32_t count);
/* How many more the store would like to have; 0: it has enough. */
uint32_t range_store_ids_wanted(struct range_store *store);
/* Every node of the cluster knows this version, and always will. Never taken back. At first, and
 * after every start until placement has been heard, it is CLUSTER_VERSION_UNKNOWN. */
void range_store_set_version(struct range_store *store, uint32_t version);
uint32_t range_store_version(const struct range_store *store);
static inline bool range_store_has(const struct range_store *store, enum feature feature) {
    return feature_is_on(feature, range_store_version(store));
}
/* The cluster's settings, as placement lists them. For one that the list lacks, the store's config
 * counts, or else the default. Always from the same thread, and before the restore phase of the
 * same answer. */
void range_store_set_settings(struct range_store *store, struct slice list);
struct cluster_settings range_store_settings(const struct range_store *store);
/* The store has been given all of an answer of placement since its start. Until then its settings
 * are only the node's flags, and its phase reads as an open primary's, so whatever forgets, splits
 * or ends something by them waits. The cluster version may be known earlier. */
void range_store_set_informed(struct range_store *store);
/* Placement's clock showed `wall_ms` at most `age_us` ago; 0: it has not said. One thread at a
 * time. Until the first call, no key expires. */
void range_store_hear_time(struct range_store *store, uint64_t wall_ms, uint64_t age_us);
bool range_store_is_informed(const struct range_store *store);
/* For a request that needs it. UNAVAILABLE appends a sentence to `error`. */
enum status range_store_check_informed(const struct range_store *store,
                                       struct buf *error) MUST_CHECK;
/* Users' requests are checked against it from now on. It takes a reference of its own. Before the
 * first one, all users but root are answered UNAVAILABLE. */
void range_store_set_policy(struct range_store *store, struct access_policy *policy);
/* Placement says: every node is there, and no replica has an outdated descriptor. Tombstones are
 * collected by it (tombstone.c). Always from the same thread. */
void range_store_all_current(struct range_store *store);

/* Leaders go elsewhere (shutdown, draining). Ask range_store_status how many are left, and which of
 * them have nowhere to go. */
void range_store_drain(struct range_store *store);
/* The end of draining. Whoever drains goes on taking leaderships, to hand them back (transfer.c),
 * and one may be on its way while range_store_status says that nothing is led. So before a node may
 * stop it declines: its replicas stand for no election any more and take nothing over, for good.
 * What still came before that is drained as before. */
void range_store_decline(struct range_store *store);
/* How much room the disk has left, as whoever watches it says; ROOMY at the start. What each means
 * is in room.c. `text` is what refused writers are told: it names the disk. Said again, it makes
 * the node look anew for who could lead instead. */
enum range_room { RANGE_ROOM_ROOMY, RANGE_ROOM_SCARCE, RANGE_ROOM_TIGHT, RANGE_ROOM_NONE };
void range_store_set_room(struct range_store *store, enum range_room room, struct slice text);
/* Every worker does, and range_store_status has all that came before. */
bool range_store_declines(struct range_store *store);
void range_store_transfer(struct range_store *store, uint64_t range_id, uint64_t to_node);

/* ---- orders ----
 * What placement wants of a range that this node leads (orders.c): told again and again until it
 * shows in the reports, and forgotten when it is not. */
enum range_order_kind {
    RANGE_ORDER_MOVE = 1, /* `to_node` has a voter, `from_node` no replica; either may be 0 */
    RANGE_ORDER_LEAD = 2, /* `to_node` leads */
    RANGE_ORDER_SPLIT = 3,
    RANGE_ORDER_MERGE = 4, /* with its right neighbour */
};

struct range_order {
    uint64_t operator_id, range_id; /* a range has one order, of the newest operator */
    enum range_order_kind kind;
    uint64_t to_node, from_node;
    bool force;            /* MOVE: as range_replica_goal has it */
    uint64_t span_version; /* SPLIT, MERGE: only while the range has this one */
    struct slice key;      /* SPLIT: before this one; empty: where the range finds best */
};
void range_store_order(struct range_store *store, const struct range_order *order); /* a copy */

/* An order that cannot be done, or not for as long as others are away. */
#define RANGE_REFUSALS_MAX 64u
#define RANGE_REFUSAL_BYTES_MAX 160u
struct range_refusal {
    uint64_t operator_id;
    char text[RANGE_REFUSAL_BYTES_MAX]; /* why, for people; ends with a 0 */
};
/* Those since the last call, RANGE_REFUSALS_MAX at most. One that gets lost on its way comes again
 * when its order does. */
uint32_t range_store_take_refusals(struct range_store *store, struct range_refusal *ret_refusals);
/* How many orders have come to an end, refusals among them: when it has grown, placement wants to
 * know soon. */
uint64_t range_store_orders_ended(const struct range_store *store);

/* ---- reports ---- */
#define RANGE_PARTNERS_MAX 4u
struct range_status {
    const struct range_descriptor *descriptor;
    uint64_t replica_id, leader_node, term, commit_index, applied_index, log_first_index;
    struct raft_log_id last; /* of its log */
    uint64_t last_commit_ts; /* that is applied */
    bool leads;
    bool quiet;          /* neither ticks nor heartbeats, until something happens */
    bool drain_given_up; /* leads, drains, and every replica that answers handed it back */
    bool drain_offered;  /* drains, handed the leadership to another, has not yet heard it lead */
    uint64_t approximate_bytes, writes_total, reads_total;
    uint32_t writes_per_s, reads_per_s; /* leads: averages over about a minute */
    uint64_t log_bytes;                 /* approximate; written since the process started */
    bool hot_key;                       /* leads: nearly all that it has to do is on one key */
    bool oversized;                     /* leads: it has twice split_bytes, and is not cut */
    bool kept_whole;       /* leads: it is due to split, but that would part most of its writes */
    bool worker_saturated; /* as stats/usage.c judges it */
    /* Leads: what large requests cost on top of the two rates, in small ones (stats/work.c). */
    uint32_t extra_writes_per_s, extra_reads_per_s;
    /* With a neighbour it may have so many bytes, or a split would undo the merge; 0: any number.
     */
    uint64_t merge_bytes_max;
    /* Ids of the ranges that it often commits with, then zeros. */
    uint64_t partners[RANGE_PARTNERS_MAX];
    uint64_t followers_behind; /* leads: committed entries that its slowest replica may lack */
    /* Leads: replicas by their places in the descriptor, as bits (range/drain.h). The first are
     * among the second. */
    uint16_t lagging, unconfirmed;
    struct range_compared compared;
};
typedef void range_status_fn(void *ctx, const struct range_status *status);
/* A copy of all replicas' states, as of each worker's last turn or so. Blocks for no I/O. */
void range_store_status(struct range_store *store, range_status_fn *each, void *ctx);
uint32_t range_store_leader_count(struct range_store *store);
/* The synced writes of the log that workers' threads have finished since the start. Any thread. */
struct range_syncs {
    uint64_t count, total_us;
};
struct range_syncs range_store_syncs(const struct range_store *store);
/* Whether every worker that shares ranges with that node hears it, as of the last beat;
 * UNKNOWN: none does share any, or nobody listens (quiesce_ticks 0). */
enum range_hearing { RANGE_HEARING_UNKNOWN, RANGE_HEARS, RANGE_HEARS_NOT };
enum range_hearing range_store_hears(struct range_store *store, uint64_t node_id);
/* storage_synced_sequence of the store's engine. Any thread. */
uint64_t range_store_synced_sequence(const struct range_store *store);

#endif
