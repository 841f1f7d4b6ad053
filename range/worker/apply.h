/* Committed commands of all ranges, into one batch per round. */
#ifndef FLOTILLA_RANGE_APPLY_H
#define FLOTILLA_RANGE_APPLY_H

#include "base/containers/list.h"
#include "raft/raft.h"
#include "range/apply/positions.h"
#include "range/formats/record.h"

struct range_replica;
struct range_worker;
struct storage_batch;
struct txn_apply;

/* range_replica_apply.entry_commands after a start and after a snapshot. */
#define RANGE_ENTRY_APPLIED_UNKNOWN UINT32_MAX

/* Committed entries that wait for the next round; valid until raft_apply_done. */
struct range_apply_job {
    struct range_replica *replica;
    const struct raft_entry *entries;
    uint32_t count;
};

/* Of a replica. */
struct range_replica_apply {
    bool record_changed;            /* in the round: the record goes with it */
    bool removed;                   /* in the round: it has applied its own removal */
    bool held;                      /* its next entry waits for a neighbour (absorb.c) */
    struct range_apply_state state; /* while in a round: what the engine will hold */
    size_t bytes;                   /* payload bytes of the round, for raft_apply_done */
    uint32_t entry_commands;        /* applied ones of the entry behind state.applied */
    struct list_node in_round;      /* worker->apply.round */
    struct list_node in_slot;       /* positions.h: its newest state is only there */
};

/* Of a worker. */
struct range_worker_apply {
    struct range_descriptor *ceded; /* keys that a range gives up in this round; owned; or NULL */
    struct storage_batch *batch;    /* effects, apply states, compaction: buffered */
    struct txn_apply *txn;
    struct range_apply_job *jobs;
    uint32_t job_count, job_cap;
    struct range_apply_job *held_jobs; /* of replicas that are held: for the next turn */
    uint32_t held_count, held_cap;
    struct list_node round; /* replicas of the round */
    uint32_t round_commands;
    size_t round_bytes;
    struct range_positions positions;
};

/* One engine write for what waits. False: it was as much as a turn does (RANGE_APPLY_ROUND_*);
 * what is left, and what comes of it, is for the next one. */
bool range_apply_round(struct range_worker *worker);

#endif
