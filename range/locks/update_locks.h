/* Locks for update: a queue of claims per key, in the leader's memory alone. The first claim holds
 * the lock. Other claims and other writes wait; reads do not.
 *
 * They spare transactions their conflicts, and safety does not rest on them: the guards of the
 * commit see to that. So they are dropped whenever the leader or the span changes.
 *
 * Threads: the replica's worker. */
#ifndef FLOTILLA_RANGE_UPDATE_LOCKS_H
#define FLOTILLA_RANGE_UPDATE_LOCKS_H

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "range/request.h"

struct range_pending;
struct range_replica;
struct range_worker;

/* Of a replica. */
struct range_update_locks {
    struct bytesmap queues;      /* by key; none is empty */
    struct list_node claims;     /* in the order in which they expire */
    struct list_node waiting;    /* pending requests: writes, then claims */
    struct list_node in_claimed; /* worker->lock_waits.claimed */
};

/* Takes a pending GET with a claim, which is in no list; answers it now or later. */
void range_update_locks_claim(struct range_pending *pending, const struct range_request *request);
/* Takes a pending command, which is in no list: it is proposed, now or later, or refused as LOCKED.
 */
void range_update_locks_write(struct range_pending *pending, const struct txn_command *command);
void range_update_locks_tick(struct range_worker *worker);

void range_update_locks_attach(struct range_replica *replica);
/* Forgets all claims, and refuses who waits. */
void range_update_locks_drop(struct range_replica *replica, enum range_reply_code code);

#endif
