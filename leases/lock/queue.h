/* One call that waits in line for a lock (docs/internals/locks.md). A lock is a user's key that is
 * put under a lease while it is absent. Threads: the router's. */
#ifndef FLOTILLA_LEASES_LOCK_QUEUE_H
#define FLOTILLA_LEASES_LOCK_QUEUE_H

#include "leases/leases.h"

#define LEASE_LOCK_WAIT_MS_MAX 600000U
/* The wait of a client's call. Its next call finds out whether the router still serves. */
#define LEASE_LOCK_ROUND_MS 10000U
/* If the key is free when a wait is over, the call waits so much longer at most for its turn. */
#define LEASE_LOCK_OVERTIME_US 500000U

/* Copied by lease_lock_new. */
struct lease_lock_request {
    struct slice user; /* who puts the key. The owner checks first that the user may. */
    int64_t lease;
    struct slice key, value;
    struct slice waiter; /* calls with the same key, lease and waiter share one place */
    uint32_t wait_ms;
    uint64_t timeout_us; /* its client waits so long for the answer; 0: not known */
    bool keeps_place; /* another call follows, so the waiter stays in line when the wait is over */
};

struct lease_lock_events {
    /* Comes at most once, with what LEASE_WRITE would tell of a put whose key must be absent:
     *   DONE       the waiter has the key, and the outcome's commit_ts is the token
     *   REFUSED    it is not the waiter's turn; only with `keeps_place` may it still be in line
     *   NOT_FOUND  the lease has ended
     * After any code but OK, the waiter may be in line or have the key. */
    lease_done_fn *done;
    /* lease_lock_turn is due then, whatever was said earlier. */
    void (*wake_at)(void *ctx, uint64_t at_us);
};

struct lease_lock;

/* The call begins with its first turn, which is due at once. `events` must outlive it. */
struct lease_lock *lease_lock_new(const struct lease_env *env,
                                  const struct lease_lock_request *request,
                                  const struct lease_lock_events *events, void *ctx);
/* Neither of these from within an event. The owner flushes the router. */
void lease_lock_turn(struct lease_lock *lock);
/* Before the router is freed. No event comes any more. With `leaves`, a waiter that was not
 * answered tries once to leave the line; it may have got the key all the same. NULL is fine. */
void lease_lock_free(struct lease_lock *lock, bool leaves);

#endif
