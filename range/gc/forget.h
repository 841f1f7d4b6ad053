/* Forgetting: who raises a range's safe point and when, and when the engine hears of it. */
#ifndef FLOTILLA_RANGE_FORGET_H
#define FLOTILLA_RANGE_FORGET_H

#include "base/containers/list.h"
#include "base/slice.h"
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct range_replica;
struct range_worker;

/* Of a replica. */
struct range_replica_forgetting {
    struct list_node in_due;   /* worker->forgetting.due or .busy: leads, has history to forget */
    uint64_t due_us;           /* when it is looked after again */
    uint64_t since_ts;         /* it has none from before */
    uint64_t proposed_index;   /* of the last entry about it; it is waited for */
    uint64_t last_deletion_ts; /* of the last deletion applied; UINT64_MAX: not known */
    struct buf sweep_next;     /* a search for deleted keys is under way, and goes on here */
    uint64_t sweep_safe_point; /* of that search; 0: none is */
    struct list_node in_publishing; /* worker->forgetting.unsynced or .synced */
    uint64_t engine_safe_point;     /* what the engine knows */
    uint64_t written_bytes;         /* since it was asked to reclaim */
};

/* Of a worker. */
struct range_worker_forgetting {
    struct list_node due;      /* the one that is due first is the first */
    struct list_node busy;     /* in turn */
    struct list_node unsynced; /* their safe points may be lost in a crash yet */
    struct list_node synced;   /* these are durable; the engine is to hear of them */
    uint64_t unsynced_since_us;
};

/* Commands of so many bytes were applied, with so many deletions. */
void range_forget_written(struct range_replica *replica, size_t bytes, uint64_t deletions);
/* Its role or its state may have changed. */
void range_forget_follow(struct range_replica *replica);
/* It has keys that it had no commands for, of another range or from a snapshot: what was known of
 * its own is not all. */
void range_forget_gained(struct range_replica *replica);
void range_forget_attach(struct range_replica *replica);
/* It goes to another worker. */
void range_forget_move(struct range_replica *replica, struct range_worker *to);
void range_forget_detach(struct range_replica *replica);
/* Everything that was written before the last sync is durable. */
void range_forget_synced(struct range_worker *worker);
void range_forget_tick(struct range_worker *worker);

#endif
