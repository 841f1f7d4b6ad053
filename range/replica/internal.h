/* The state of replica/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_REPLICA_INTERNAL_H
#define FLOTILLA_RANGE_REPLICA_INTERNAL_H

#include "range/admin/internal.h"
#include "range/apply/internal.h"
#include "range/compare/internal.h"
#include "range/expiring/internal.h"
#include "range/gc/internal.h"
#include "range/locks/internal.h"
#include "range/peers/internal.h"
#include "range/read/internal.h"
#include "range/renewals/internal.h"
#include "range/replica/replica.h"
#include "range/requests/internal.h"
#include "range/size/internal.h"
#include "range/snapshot/internal.h"
#include "range/split_merge/internal.h"
#include "range/stats/internal.h"

/* ---- absorb.c ---- */

/* Whose keys went to its left neighbour. */
bool range_absorb_is_tombstone(const struct range_replica *tombstone);
void range_absorb_tell(const struct range_replica *tombstone, uint64_t node_id,
                       uint64_t replica_id);
/* Of the descriptor of a range that may have this one's keys: then the replica goes, unless a left
 * neighbour here is yet to absorb it. */
void range_absorb_notified(struct range_replica *replica, const struct range_descriptor *newer);

/* ---- ballot.c ---- */

/* Of a worker. */
struct range_worker_ballots {
    struct list_node cast; /* struct ballot: in the log batch, yet to be told */
};

/* Somebody stands for election in a range that has no replica here, and asks for the vote of one.
 */
void range_ballot_ask(struct range_worker *worker, uint64_t from_node, uint64_t range_id,
                      const struct raft_message *message);

/* ---- create.c ---- */

/* Of a worker: replicas whose records are on their way to the disk. */
struct range_worker_creations {
    struct range_creation *items;
    uint32_t count, cap, activated;
};

/* ---- early.c ---- */

/* Of a worker. */
struct range_worker_early {
    struct idmap by_range;   /* struct early_message */
    struct list_node oldest; /* the same, in order of arrival */
};

/* Keeps a copy, in place of the range's last one. False: there are too many. */
bool range_early_keep(struct range_worker *worker, uint64_t from_node,
                      const struct range_raft_envelope *envelope);

/* ---- remove.c ---- */

/* Of a replica. */
struct range_replica_removal {
    struct range_replica *replica;
    struct list_node in_leaving; /* worker->removals->leaving: LEAVING or DELETING */
    uint64_t asked_version; /* newest descriptor whose replicas were asked what has become of it */
    uint64_t asked_us;      /* when */
    uint64_t collect_at;    /* TOMBSTONE: in confirmations (tombstone.c); 0: not looked at yet */
};

/* Of a worker. */
struct range_worker_removals {
    struct list_node leaving; /* replicas whose tombstones are not durable yet */
};

/* ---- stray.c ---- */

/* Tells a leader that its replica here has nothing yet, so that it sends a snapshot. */
void range_stray_answer_unborn(struct range_worker *worker, uint64_t from_node,
                               const struct range_raft_envelope *envelope);

/* ---- tombstone.c ---- */

/* Of a store. */
struct range_tombstones {
    _Atomic uint64_t confirmations; /* that have counted */
    uint64_t next_us;               /* none counts before; of the thread that hears placement */
};

/* ---- work.c ---- */

/* Of a worker. */
struct range_worker_ready {
    struct range_work *works;
    uint32_t work_count, work_cap;
    uint32_t sealed_count; /* the first so many are in the batch that is being synced */
};

/* The replica's works promise nothing any more. */
void range_work_detach(struct range_replica *replica);

/* ---- replica.c ---- */

/* One allocation. What most turns need comes first (prefetch.c). */
struct range_whole_replica {
    struct range_replica_applying applying;
    struct range_replica_commands commands;
    struct range_load load;
    struct range_replica_stages stages;
    struct range_replica_report report;
    struct range_replica shared;
    struct range_replica_admin admin;
    struct range_replica_rates rates;
    struct range_replica_partners partners;
    struct range_replica_heat heat;
    struct range_replica_snapshots snapshots;
    struct range_replica_transfer transfer;
    struct range_replica_waking waking;
    struct range_replica_lock_waits lock_waits;
    struct range_replica_renewals renewals;
    struct range_replica_expiring expiring;
    struct range_replica_reads reads;
    struct range_replica_effects effects;
    struct range_replica_watches watches;
    struct range_replica_comparing comparing;
    struct range_replica_forgetting forgetting;
    struct range_replica_size size;
    struct range_replica_splits splits;
    struct range_replica_merges merges;
    struct range_replica_changes changes;
    struct range_replica_orders orders;
    struct range_replica_removal removal;
};

/* Active no more: its core and everything in memory that belongs to it goes, who waits is answered.
 * It stays known to the worker. */
void range_replica_retire(struct range_replica *replica);

#endif
