/* The state of apply/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_APPLY_INTERNAL_H
#define FLOTILLA_RANGE_APPLY_INTERNAL_H

#include "range/apply/apply.h"

/* ---- positions.c ---- */

struct range_positions {
    /* Replicas by slot: those whose newest state is there and nowhere else (P2). */
    struct list_node slots[RANGE_POSITION_SLOTS];
    uint32_t next; /* slot of the next round */
    struct buf row;
};

struct range_position {
    uint64_t range_id, replica_id;
    struct range_apply_state state;
};

/* What the slots hold, of all workers that ever were. */
struct range_position_table {
    struct range_position *items; /* by range, replica, and state */
    size_t count, cap;
};

/* One row, for tests and fuzzing: appends to the table. */
enum status range_positions_decode(struct slice row, struct range_position_table *table) MUST_CHECK;

/* ---- apply_queue.c ---- */

/* range_replica_applying.entry_commands after a start and after a snapshot. */
#define RANGE_ENTRY_APPLIED_UNKNOWN UINT32_MAX

/* Committed entries that wait for the next round; valid until raft_apply_done. */
struct range_apply_job {
    struct range_replica *replica;
    const struct raft_entry *entries;
    uint32_t count;
};

/* Of a replica. */
struct range_replica_applying {
    struct range_replica *replica;
    size_t bytes;                      /* payload bytes of the round, for raft_apply_done */
    uint32_t entry_commands;           /* applied ones of the entry behind state.applied */
    struct range_disk_read *next_load; /* with `lacks_rows`: that command's table, to be made */
    bool lacks_rows;           /* the round holds it at a command whose rows are not cached */
    struct list_node in_round; /* worker->applying->round */
    struct list_node in_slot;  /* positions.c: its newest state is only there */
    /* look_ahead.c: commands that were prepared since the last look, and that it has seen. */
    uint64_t prepared_commands;
    uint32_t ahead_commands, ahead_halvings;
    /* A follower's jobs that the worker has not been given yet. They come behind all others. */
    struct range_apply_job *gathered;
    uint32_t gathered_count, gathered_cap;
    size_t gathered_bytes;
    struct list_node in_gathering;
    uint64_t keeps_up_until_us; /* it gathers nothing before */
};

/* Of a worker. */
struct range_worker_applying {
    struct range_apply_job *jobs;
    uint32_t job_count, job_cap;
    struct range_apply_job *held_jobs; /* of replicas that are held: for the next turn */
    uint32_t held_count, held_cap;
    /* Replicas that gather, by the tick that ends it; the last tick whose list was emptied. */
    struct list_node gathering[RANGE_GATHER_APPLY_TICKS];
    uint64_t emptied_tick;
    /* Until the jobs are done: one of them must not wait, or a read waits for one that was
     * gathered; their bytes; the tick of the first. */
    bool urgent, has_reader;
    size_t job_bytes;
    uint64_t job_tick;
    struct list_node round; /* replicas of the round */
    uint32_t round_commands;
    size_t round_bytes;
    bool is_behind; /* the last round has left jobs undone */
    /* Lets other threads have the processor; NULL: there are none. A round does so a few times. */
    void (*give_way)(void);
    uint32_t round_ways_left;
    struct range_positions positions;
};

/* Whether something of it is waiting. */
bool range_apply_waits(const struct range_replica *replica);

/* writers.c: the command, of so many bytes, has been applied. */
void range_writers_note(struct range_worker *worker, const struct txn_command *command,
                        size_t bytes);

#endif
