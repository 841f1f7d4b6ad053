/* A blocked write parks at its router, between two attempts. Writes that are blocked by the same
 * thing share a *wait queue*, which finds out for all of them when their turn has come:
 *
 *   what blocks them                  its queue                                  file
 *   a lock for update                 claims the key at its leader               claims.c
 *   a transaction's lock              asks the leader to tell when that is gone  locks.c
 *   whatever left them out of a batch lets a few try at a time                   retries.c
 *   this router's writes of a key     lets one try at a time, oldest first       keys.c
 *
 * Invariants:
 * 1. A parked write has no attempt under way and no permit, and counts in no tenant's load. It is
 *    still a call, which bounds the number of blocked writes and ends each at its deadline.
 * 2. A write parks only after an attempt, unless it waits for a turn at a key. So a repeat or a
 *    refusal is answered as it always is.
 * 3. A queue with blocked writes has a request under way, an alarm set, or a head that will pass
 *    its turn on. If the request fails they wake.
 * 4. A write is in one queue of each kind at most. While it waits behind a lock that lasts, it has
 *    no claim, and no turn at another key. While it waits for claims, it has no turn at all.
 *
 * Parking saves work and decides nothing: locks do. Private to router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_WAIT_H
#define FLOTILLA_ROUTER_COORDINATOR_WAIT_H

#include "router/coordinator/wait/key_heat.h"
#include "router/core/core.h"
#include "txn/locks/locks.h"

struct coordinator_client;
struct participant;
struct wait_queue;

struct wait_place {
    struct wait_queue *queue; /* NULL: it is in none */
    struct list_node link;
    struct coordinator_client *client;
    bool is_blocked;
    uint64_t until_us; /* then the write tries again, although it was not woken */
};

/* Since when a leader has sent a request back for the same holder. Zeroed at first. */
struct wait_stay {
    struct txn_id holder;
    uint64_t since_us;
};

/* Of a write; zeroed at first. */
struct coordinator_wait {
    struct wait_place for_claims, for_lock, for_retry, for_key;
    /* ---- claims.c ---- */
    struct buf refused_at[2]; /* the last keys whose locks for update have refused it */
    bool wants_claims;        /* that has happened in this attempt */
    uint32_t claim_waits;
    /* ---- locks.c ---- */
    uint32_t places_given_up; /* at leaders */
    struct wait_stay stay;    /* as a write of one range */
    struct txn_id last_fence;
    uint32_t fences_met;
};

/* Of a router; zeroed at first, except for `recover`. */
struct coordinator_wait_queues {
    struct bytesmap for_claims, for_locks, for_retries, for_keys;
    struct bytesmap lasting;          /* queues for locks that last, by their key alone */
    struct router_key_heat left_outs; /* the keys of members that were left out */
    /* Has the holder of a lock recovered. The coordinator sets it when it is made. */
    void (*recover)(struct router_coordinator *coordinator, const struct txn_lock *lock);
};

/* ---- wait.c ---- */
/* Before each attempt. True: the write is parked, and becomes ready again. */
bool coordinator_wait_parks(struct coordinator_client *client);
void coordinator_client_stop_waiting(struct coordinator_client *client); /* it leaves every queue */

/* ---- queue.c ---- */
bool coordinator_wait_is_due(const struct coordinator_client *client);
bool coordinator_wait_is_blocked(const struct coordinator_wait *wait);     /* in any queue */
bool coordinator_wait_is_queued(const struct coordinator_wait *wait);      /* blocked or awake */
bool coordinator_wait_will_end(const struct coordinator_client *client);   /* invariant 3 */
void coordinator_wait_done(struct coordinator_client *client);             /* it is in no queue */
void coordinator_wait_queues_done(struct coordinator_wait_queues *queues); /* none is left */

/* ---- claims.c ---- */
/* A lock for update has refused the attempt under way. */
void coordinator_claims_note(struct coordinator_client *client, const struct txn_lock *lock);
/* After each attempt: the write joins a queue, if that has happened. */
void coordinator_claims_join(struct coordinator_client *client);
void coordinator_claims_leave(struct coordinator_client *client);

/* ---- locks.c ---- */
/* The attempt under way gives way to a transaction's lock. */
void coordinator_lock_join(struct coordinator_client *client, const struct txn_lock *lock);
/* A leader has sent back a write that may wait there. Whether it should park instead. */
bool coordinator_lock_has_outlasted(const struct coordinator_client *client,
                                    const struct txn_lock *lock, struct wait_stay *stay,
                                    bool is_prewrite);
/* As coordinator_lock_join, for such a write. */
void coordinator_lock_give_up_place(struct coordinator_client *client, const struct txn_lock *lock);
/* For a member that was left out, probably for that key: it joins the queue of a lock that lasts
 * and is in its way, if there is one. */
void coordinator_lock_join_lasting(struct coordinator_client *client, struct slice key);
void coordinator_lock_leave(struct coordinator_client *client);
bool coordinator_lock_lasts(const struct coordinator_client *client); /* the one that it awaits */

/* ---- retries.c ---- */
/* That participant has left the member out of its batch. `op` is the operation whose bounds were in
 * doubt; 0 may also mean that any key was locked. */
void coordinator_retry_join(struct coordinator_client *client,
                            const struct participant *participant, uint32_t op);
void coordinator_retry_leave(struct coordinator_client *client);

/* ---- keys.c ---- */
/* Joins a queue that one of the command's keys has already, unless the write is in one. */
void coordinator_key_join_any(struct coordinator_client *client, const struct txn_command *command);
/* Likewise the queue of `key`, on which `command`, a share of the write, has met a lock. */
void coordinator_key_join(struct coordinator_client *client, const struct txn_command *command,
                          struct slice key);
/* Before a transaction of the write's own. False: it must await its turn. */
bool coordinator_key_take_turn(struct coordinator_client *client);
void coordinator_key_await_turn(struct coordinator_client *client); /* parks it */
void coordinator_key_leave(struct coordinator_client *client);
/* Whose turn it is in the write's queue; NULL: the write is in none. */
struct coordinator_client *coordinator_key_head(const struct coordinator_client *client);
uint32_t coordinator_key_queue_length(const struct coordinator_wait_queues *queues,
                                      struct slice key);

#endif
