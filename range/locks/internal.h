/* The state of locks/, and what its files ask of each other.
 *
 * A request waits behind one of two kinds of holder. Claims (update_locks.c) take turns in the
 * queue of their key. Locks of transactions (lock_wait.c) have no queue: the log grants them, and
 * they may be shared or span an interval, so their waiters only learn when to try again. */
#ifndef FLOTILLA_RANGE_LOCKS_INTERNAL_H
#define FLOTILLA_RANGE_LOCKS_INTERNAL_H

#include "range/locks/locks.h"
#include "txn/locks/wait_queue.h"

struct txn_lock_filter;

/* The pending requests of a replica that wait behind one kind of holder, in the order of waking. */
struct range_waiters {
    struct range_replica *replica;
    struct list_node requests;
    struct list_node in_worker; /* in the worker's list of the same name, while ticks concern it */
};

struct range_replica_lock_waits {
    struct range_waiters behind_locks, behind_claims;
    struct txn_wait_table claims;
    struct list_node expiring; /* the same claims, in the order in which they expire */
    uint64_t orphans_due_us;   /* from when on orphans may be named again */
    struct txn_id finishing;   /* its FINISH has come, and no group has followed it yet */
};

/* Announced commits that a worker remembers, and the keys of a get that may read their locks. */
#define RANGE_ANNOUNCED_MAX 64u
#define RANGE_ANNOUNCED_KEYS_MAX 16u

struct range_announced {
    struct txn_id id;
    uint64_t commit_ts;
};

struct range_worker_lock_waits {
    struct range_announced announced[RANGE_ANNOUNCED_MAX]; /* a ring */
    uint32_t announced_total;
    struct list_node behind_locks, behind_claims; /* struct range_waiters */
    struct buf published; /* for operators (contention.c); under worker->published_lock */
};

/* ---- contention.c ---- */

/* At each tick. */
void range_contention_publish(struct range_worker *worker);

/* ---- orphans.c ---- */

/* As range_orphans_sweep, of one range, always from the first transaction, for locks up to that
 * timestamp. */
void range_orphans_append(struct range_worker *worker, const struct range_descriptor *range,
                          uint64_t old_ts, struct buf *out);

/* ---- tables.c ---- */

/* As their namesakes in txn/locks/locks.h, in the tables of all workers. Any thread. */
bool range_locks_first(const struct range_store *store, struct slice start, struct slice end,
                       const struct txn_lock_filter *filter, struct arena *arena,
                       struct txn_lock *ret_lock);
bool range_locks_any_since(const struct range_store *store, struct slice start, struct slice end,
                           uint64_t ts);

/* ---- update_locks.c ---- */

void range_update_locks_tick(struct range_worker *worker);
/* Forgets all claims, and refuses who waits. */
void range_update_locks_drop(struct range_replica *replica, enum range_reply_code code);

#endif
