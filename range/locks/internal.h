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
    struct txn_wait_table claims;    /* of keys */
    struct txn_wait_table intervals; /* the claims of those (interval_claims.c) */
    struct list_node expiring;       /* all claims, in the order in which they expire */
    uint64_t orphans_due_us;         /* from when on orphans may be named again */
    struct txn_id finishing;         /* its FINISH has come, and no group has followed it yet */
    struct buf unfenced_key;    /* the last one at which sleeping writes have waited for a fence */
    uint64_t unfenced_until_us; /* until then they are expected back */
    uint64_t prewritten_us;     /* when the last prewrite came */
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
    struct idmap notes;   /* of requests that were sent back (contention.c) */
    struct buf published; /* for operators (contention.c); under worker->published_lock */
};

/* ---- contention.c ---- */

/* At each tick. */
void range_contention_publish(struct range_worker *worker);
/* A request that has waited is about to be sent back, and will come again. */
void range_contention_note(const struct range_pending *pending);
void range_contention_forget_claim(const struct range_replica *replica, struct slice key,
                                   const struct txn_id *id);

/* ---- fenced_writes.c ---- */

/* As range_lock_wait_bars, for the prewrite of a fence. */
bool range_fenced_writes_bar(const struct range_replica *replica, const struct txn_command *fence,
                             struct slice *ret_detail);
/* Writes that sleep at their router are being told that the fence before this key is gone. */
void range_fenced_writes_expect(struct range_replica *replica, struct slice key);

/* ---- orphans.c ---- */

/* The oracle's time, by its last answer and the time since. 0: it has not answered yet. */
uint64_t range_locks_oracle_ms(const struct range_worker *worker);

/* As range_orphans_sweep, of one range, always from the first transaction, for locks up to that
 * timestamp. */
void range_orphans_append(struct range_worker *worker, const struct range_descriptor *range,
                          uint64_t old_ts, struct buf *out);

/* ---- reservation.c ---- */

/* For a command that keeps meeting locks, unless its range has a reservation already. */
void range_reservation_make(struct range_pending *pending);
/* As range_lock_wait_bars; the detail is in the worker's arena. */
bool range_reservation_bars(const struct range_replica *replica, const struct txn_command *prewrite,
                            struct slice *ret_detail);

/* ---- tables.c ---- */

/* As their namesakes in txn/locks/locks.h, in the tables of all workers. Any thread. */
bool range_locks_first(const struct range_store *store, struct slice start, struct slice end,
                       const struct txn_lock_filter *filter, struct arena *arena,
                       struct txn_lock *ret_lock);
bool range_locks_any_since(const struct range_store *store, struct slice start, struct slice end,
                           uint64_t ts);

/* ---- update_locks.c ---- */

/* The claim that a request waits for. Its slices are borrowed until the claims change. */
struct range_claim_holder {
    struct txn_id id;
    struct slice anchor; /* its request id, or the start of its interval */
    struct slice client;
    bool is_transaction; /* else it is a router's, for a write */
    bool is_interval;
    bool waits; /* for another key */
    uint64_t held_us;
};

/* For a request that has met this lock. `waiter` is the id of its claim, if it is one. False: no
 * claim is in its way. */
bool range_update_locks_holder(const struct range_replica *replica, const struct txn_lock *met,
                               struct slice waiter, struct range_claim_holder *ret_holder);
/* Of the claim with the id `waiter`; likewise borrowed. Empty: not known. */
struct slice range_update_locks_client(const struct range_replica *replica,
                                       const struct txn_lock *met, struct slice waiter);
void range_update_locks_tick(struct range_worker *worker);
/* Forgets all claims, and refuses who waits. */
void range_update_locks_drop(struct range_replica *replica, enum range_reply_code code);

#endif
