/* Requests that met the lock of a transaction over several ranges (txn/locks/locks.h). They wait
 * until the lock is gone, and are then begun anew: nothing of them was done. Whoever waits too long
 * is told whose lock it is, and its router sees to the transaction
 * (range/router/coordinator/recovery.c). */
#ifndef FLOTILLA_RANGE_LOCK_WAIT_H
#define FLOTILLA_RANGE_LOCK_WAIT_H

#include "base/containers/list.h"
#include "range/request.h"
#include "txn/locks/locks.h"

struct range_pending;
struct range_replica;
struct range_worker;

/* Of a replica. */
struct range_replica_lock_waits {
    struct list_node waiting;   /* pending requests, as they came */
    struct list_node in_waited; /* worker->lock_waits.waited */
    uint64_t orphans_due_us;    /* from when on they may be named again */
};

/* Of a worker. */
struct range_worker_lock_waits {
    struct list_node waited;  /* replicas */
    struct list_node claimed; /* replicas that have locks for update */
    uint32_t count;           /* pending requests of all of them */
    size_t bytes;             /* of the commands among those */
    struct buf published;     /* for operators (contention.c); under worker->report.lock */
};

/* A command whose entry was applied without effect: `detail` is that of TXN_LOCKED. The pending
 * request is freed; another one waits in its place. */
void range_lock_wait_command(struct range_pending *pending, struct slice command,
                             struct slice detail);
/* Answers LOCKED with `detail` (txn_lock_encode), and frees the request. When that lock is old, one
 * of each old transaction of the range follows it: a dead router leaves many. */
void range_lock_refuse(struct range_pending *pending, struct slice detail);
/* A read, out of whatever list it is in. */
void range_lock_wait_read(struct range_pending *pending, const struct txn_lock *lock);
/* Whether a prewrite would overtake a command that waits for one of its keys. It is refused then,
 * with `ret_detail` (borrowed): else shared locks could follow each other for ever. */
bool range_lock_wait_bars(struct range_replica *replica, const struct txn_command *command,
                          struct slice *ret_detail);
/* Something was applied or installed: whoever finds no lock any more goes on. */
void range_lock_wait_look(struct range_replica *replica);
void range_lock_wait_tick(struct range_worker *worker);
/* The leader or the span changes: locks for update go, too. */
void range_lock_wait_refuse_all(struct range_replica *replica, enum range_reply_code code);

/* The rows of the span were replaced otherwise than by commands. */
void range_lock_reload(struct range_worker *worker, const struct range_descriptor *descriptor);

/* Every version of the range at or below this is there, and none will come: the timestamp of the
 * last command, or below the lowest lock. */
uint64_t range_closed_ts(const struct range_replica *replica);

/* With the life and the role of the replica (replica.h). */
void range_lock_wait_attach(struct range_replica *replica);

#endif
