/* One replica of one range: its Raft group member, its log, what it has applied, and who waits for
 * it. Transparent inside range/ only; owned completely by one worker, never locked.
 *
 * Its life is one state, with a table of what may follow (life.h).
 *
 * It consists of parts, a struct and a file each. replica.c attaches them when it is made, and
 * detaches them when it is active no more: who waits there is answered. role.c tells them when it
 * begins to lead, and when it steps down. No part calls either; what they need is replica_state.h.
 *
 * Invariants (range_check walks them):
 *   R1  applied.applied, descriptor, conf, range_state and the engine's content are of one moment:
 *       they change together, after the batch or snapshot that holds them was written. (Within
 *       the round of a change of replicas, descriptor and conf are ahead: change.c. The content
 *       may have the first commands of the next entry, up to last_commit_ts: apply.c.) The
 *       descriptor and conf say the same.
 *   R2  applied and log fit together: H1 of raft/host/host.h.
 *   R3  waiting commands, unanswered ReadIndex rounds and snapshot sends exist only while it leads,
 *       in the term `lead_term`.
 *   R4  commands.proposed is sorted by log position; each is above applied.applied.index.
 *   R5  commands.pending_count and pending_bytes are those of the waiting and proposed commands.
 *   R6  Outside of a turn: it is in worker->awake if and only if its Raft core is not quiet.
 *   R7  load.pace.queued is the work of the waiting commands (load.waiting_work) and of those in
 *       the log that this leadership proposed and that are not applied; 0 when it does not lead. */
#ifndef FLOTILLA_RANGE_REPLICA_H
#define FLOTILLA_RANGE_REPLICA_H

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/prng.h"
#include "raft/host/host.h"
#include "range/admin/change.h"
#include "range/admin/orders.h"
#include "range/compare/compare.h"
#include "range/core/life.h"
#include "range/core/replica_state.h"
#include "range/formats/record.h"
#include "range/gc/forget.h"
#include "range/locks/lock_wait.h"
#include "range/locks/update_locks.h"
#include "range/peers/liveness.h"
#include "range/peers/transfer.h"
#include "range/read/effects.h"
#include "range/read/read.h"
#include "range/read/watch.h"
#include "range/replica/remove.h"
#include "range/requests/admin.h"
#include "range/requests/overload.h"
#include "range/requests/propose.h"
#include "range/split_merge/merge.h"
#include "range/split_merge/split.h"
#include "range/split_merge/split_load.h"
#include "range/stats/rates.h"
#include "range/stats/stages.h"
#include "range/stats/status.h"
#include "range/store.h"
#include "range/worker/apply.h"
#include "range/worker/balance.h"
#include "range/worker/snapshot_receive.h"

struct range_replica {
    /* What most turns need comes first, down to the first replicas of the descriptor:
     * range_prefetch_replica fetches it before its turn comes. */
    struct range_worker *worker; /* the owner */
    struct idmap_node by_id;     /* in worker->ranges, by range id */
    struct list_node in_touched; /* worker->ready.touched: may have ready work */
    struct list_node in_awake;   /* worker->awake: is ticked */
    uint64_t replica_id;
    enum range_life life; /* changed by range_life_enter alone */
    struct raft *raft;    /* NULL unless range_life_has_core */

    struct raft_host host; /* log and hard state */
    uint64_t log_bytes;    /* of the entries in the log, roughly: those before a restart count 0 */
    bool unsynced;         /* part of it is in worker->log_batch: later promises wait */

    struct range_apply_state applied; /* what the engine holds */
    struct range_replica_apply apply;
    struct range_replica_commands commands;
    struct range_load load;

    /* Leadership, followed by range_replica_follow_role. */
    bool leads;
    uint64_t lead_term;
    uint64_t seen_leader; /* replica id last seen leading; 0: none */

    struct range_replica_stages stages;
    struct range_replica_report report;

    /* What it is. */
    struct range_descriptor descriptor; /* as of applied.applied */
    struct raft_conf_state conf;        /* as of applied.applied */
    struct range_state range_state;     /* as of applied.applied */
    struct list_node in_all;            /* worker->all, in order of creation */
    bool campaign;                      /* stand for election as soon as active */
    struct prng prng;                   /* election time-outs */
    char log_prefix[48];
    /* Replicas that joined behind what is applied here, the leader among them perhaps, and where
     * they were heard from: the descriptor does not know them yet, and they want answers. A ring.
     */
    struct range_replica_ref peer_cache[RANGE_PEER_CACHE_MAX];
    uint32_t peer_cache_at;

    struct range_replica_transfer transfer;
    struct range_replica_waking waking;
    struct range_replica_reads reads;
    struct range_replica_lock_waits lock_waits;
    struct range_update_locks update_locks;
    struct range_replica_changes changes;
    struct range_replica_admin admin;
    struct range_replica_splits splits;
    struct range_replica_effects effects;
    struct range_replica_rates rates;
    struct range_replica_heat heat;
    struct range_replica_watches watches;
    struct range_replica_removal removal;
    struct range_replica_merges merges;
    struct range_replica_balance balance;
    struct range_replica_snapshots snapshots;
    struct range_replica_forgetting forgetting;
    struct range_replica_orders orders;
    struct range_replica_comparing comparing;
};

static inline uint64_t range_replica_id(const struct range_replica *replica) {
    return replica->descriptor.range_id;
}

/* Known to the worker from now on: CREATING, or TOMBSTONE if the record is one. */
struct range_replica *range_replica_new(struct range_worker *worker,
                                        const struct range_replica_record *record);
/* Active no more: its core and everything in memory that belongs to it goes, who waits is answered.
 * It stays known to the worker. */
void range_replica_retire(struct range_replica *replica);
void range_replica_free(struct range_replica *replica);
/* The log and apply state are in the engine: starts the Raft group member. `bound`: a leader may
 * count on a promise that was given here before, by an earlier life of it or of the range it was
 * split from. */
void range_replica_activate(struct range_replica *replica, const struct raft_hard_state *hard_state,
                            bool bound);

/* Hints, for loops over many replicas (raft.h, "Of thousands of groups"): first the replica, then
 * its core, then what the core's next steps need. Each must have arrived before the next one. */
void range_prefetch_replica(const struct range_replica *replica);
void range_prefetch_core(const struct range_replica *replica);
void range_prefetch_lists(const struct range_replica *replica);

/* Asserts the invariants above, those of the Raft core included. For tests; slow. */
void range_check(const struct range_replica *replica);

#endif
