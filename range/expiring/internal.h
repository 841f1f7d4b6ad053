/* The state of expiring/, and what its files ask of each other. Times in milliseconds are those of
 * range_time_least_ms.
 *
 * A leader's *index* has the keys that expire soon, as far as memory allows.
 *
 *  E1  Each key with a deadline is in the index, or has that deadline at or beyond the *horizon*,
 *      or is yet to be passed by the search that is under way.
 *  E2  The index only says which keys to name. Their rows decide whether they go.
 *  E3  A key leaves the index when a command has written it or looked at it, or a split has taken
 *      it away.
 *  E4  Requests wait only while a command is under way, or the replica is in the queue for one. */
#ifndef FLOTILLA_RANGE_EXPIRING_INTERNAL_H
#define FLOTILLA_RANGE_EXPIRING_INTERNAL_H

#include "base/containers/heap.h"
#include "range/expiring/expiring.h"
#include "range/node/node.h"

#define RANGE_NEVER_MS UINT64_MAX

struct range_expiring_key {
    struct bytesmap_node by_key;
    struct heap_node by_time; /* when it is to be named next */
    uint64_t deadline_ms;
    uint32_t value_bytes; /* which its expiry will read; 0 if that is not known */
    uint8_t bytes[];
};

struct range_overdue_waiter {
    struct range_client *client;
    uint64_t call_id;
};

struct range_expiring_bar {
    struct buf key;
    uint64_t since_ms;
};

/* Of a replica. It is empty unless the replica leads. */
struct range_replica_expiring {
    struct range_replica *replica;
    struct bytesmap by_key;
    struct heap by_time;
    uint32_t pushed; /* into that */
    uint64_t horizon_ms;
    struct heap_node alarm; /* in worker->expiring->alarms */

    struct list_node in_due;       /* worker->expiring->due: it has keys to name */
    struct range_pending *command; /* that is under way; or NULL */
    bool is_stuck;                 /* the last one has run out of time, or found no room */
    struct range_overdue_waiter *waiters;
    uint32_t waiter_count, waiter_cap;
    struct range_expiring_bar *bars;
    uint32_t bar_count, bar_cap;

    struct list_node in_searching; /* worker->expiring->searching */
    struct buf search_next;        /* where that goes on */
    uint64_t search_ms;            /* no search begins before */
    uint64_t unmark_ms;            /* mark.c does nothing before */
};

/* Of a worker. */
struct range_worker_expiring {
    struct heap alarms;
    struct list_node due;       /* in turn, but those with waiters first */
    struct list_node searching; /* in turn; only the first one reads */
    range_expiring_room_fn *has_room;
    size_t bytes, bytes_max; /* of all its indexes */
    uint64_t steps_left;     /* for keys that nobody waits for, until the next tick */
    uint64_t written;        /* keys with a deadline, since the last tick */
    uint64_t yields_until_us;
};

static inline uint64_t range_expiring_now_ms(const struct range_worker *worker) {
    return range_time_least_ms(worker->store, worker->now_us);
}

/* Any other cluster leaves that to its primary, or waits until it is open. */
static inline bool range_expires_keys(const struct range_store *store) {
    return range_store_takes_writes(store) && range_store_has(store, FEATURE_DEADLINES);
}

/* ---- index.c ---- */

/* A key with a deadline, as somebody has found it. */
struct range_deadline {
    struct slice key;
    uint64_t deadline_ms;
    size_t value_bytes;
};

/* The latest deadline that the worker has memory for. */
uint64_t range_index_reach_ms(const struct range_worker *worker);
/* False: it takes no more keys, however soon they are due. */
bool range_index_has_room(const struct range_worker *worker);
/* This is the key's newest version; a deadline of 0 is none. */
void range_index_update(struct range_replica *replica, const struct range_deadline *newest);
/* A search has found this, which may be outdated by now. */
void range_index_offer(struct range_replica *replica, const struct range_deadline *found);
/* A request has met this key, so it is named first. */
void range_index_hasten(struct range_replica *replica, const struct range_deadline *met);
/* NULL: the index lacks the key, or that is not due. */
struct range_expiring_key *range_index_find_due(const struct range_replica *replica,
                                                struct slice key, uint64_t now_ms);
/* The key that is to be named next, if it is time for that; else NULL. */
struct range_expiring_key *range_index_next(const struct range_replica *replica, uint64_t now_ms);
void range_index_postpone(struct range_replica *replica, struct range_expiring_key *key,
                          uint64_t until_ms);
void range_index_remove(struct range_replica *replica, struct range_expiring_key *key);
void range_index_clear(struct range_replica *replica);
/* Sets the replica's alarm for the next thing that it has to do. */
void range_index_schedule(struct range_replica *replica);
/* When its next search is to begin. */
uint64_t range_index_search_ms(const struct range_replica_expiring *own);

/* ---- bars.c ---- */

/* A lock has kept the key. If it is due, its deletion is tried again soon. */
void range_bars_raise(struct range_replica *replica, struct slice key);
/* Those whose pauses are over; all at RANGE_NEVER_MS. */
void range_bars_drop(struct range_replica_expiring *own, uint64_t now_ms);

/* ---- command.c ---- */

/* Whether a lock keeps the key from expiring. */
bool range_expiring_is_held(struct range_replica *replica, struct slice key, uint64_t deadline_ms);
/* Names keys that are due, for about so many steps. Returns the steps that it took. */
uint64_t range_expiring_send(struct range_replica *replica, uint64_t steps_max);
/* Answers its waiters with AGAIN. */
void range_expiring_release(struct range_replica *replica);

/* ---- search.c ---- */

void range_expiring_search_begin(struct range_replica *replica);
/* Reads the next page for the first range in the queue. */
void range_expiring_search_serve(struct range_worker *worker);

/* ---- mark.c ---- */

/* Within a round. */
void range_expiring_mark(struct range_replica *replica);
/* The leader knows that no key has a deadline. */
void range_expiring_unmark(struct range_replica *replica);

#endif
