/* The state of locks/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_LOCKS_INTERNAL_H
#define FLOTILLA_RANGE_LOCKS_INTERNAL_H

#include "range/locks/locks.h"

/* ---- contention.c ---- */

/* At each tick. */
void range_contention_publish(struct range_worker *worker);

/* ---- lock_wait.c ---- */

/* Of a replica. */
struct range_replica_lock_waits {
    struct range_replica *replica;
    struct list_node waiting;   /* pending requests, as they came */
    struct list_node in_waited; /* worker->lock_waits->waited */
    uint64_t orphans_due_us;    /* from when on they may be named again */
};

/* Of a worker. */
struct range_worker_lock_waits {
    struct list_node waited;  /* replicas */
    struct list_node claimed; /* replicas that have locks for update */
    struct buf published;     /* for operators (contention.c); under worker->published_lock */
};

/* ---- orphans.c ---- */

/* As range_orphans_sweep, of one range, always from the first transaction, for locks up to that
 * timestamp. */
void range_orphans_append(struct range_store *store, const struct range_descriptor *range,
                          uint64_t old_ts, struct buf *out);

/* ---- update_locks.c ---- */

/* Of a replica. */
struct range_update_locks {
    struct range_replica *replica;
    struct bytesmap queues;      /* by key; none is empty */
    struct list_node claims;     /* in the order in which they expire */
    struct list_node waiting;    /* pending requests: writes, then claims */
    struct list_node in_claimed; /* worker->lock_waits->claimed */
};

/* Forgets all claims, and refuses who waits. */
void range_update_locks_drop(struct range_replica *replica, enum range_reply_code code);

#endif
