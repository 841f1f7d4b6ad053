/* Who waits for whose lock, for operators. */
#ifndef FLOTILLA_RANGE_CONTENTION_H
#define FLOTILLA_RANGE_CONTENTION_H

#include "base/access/caller.h"

struct range_store;

struct range_contention {
    uint64_t range_id;
    uint64_t waited_us; /* for this holder */
    bool reads;
    struct slice waiter; /* id of its transaction; empty: a read, or a write of one range */
    struct slice key;
    struct slice holder, anchor; /* id and anchor of the transaction that has the lock */
    struct caller waiter_client, holder_client; /* zeroed: not known */
    bool for_update;                            /* the lock is a client's lock for update */
    bool in_interval;     /* that is an interval's, which begins at `anchor` */
    bool holder_waits;    /* for another key */
    uint64_t held_us;     /* of such a lock */
    uint32_t key_waiters; /* requests that wait for this holder at this key, this one included */
};

/* The requests that waited at the last tick, RANGE_CONTENTION_WAITS_MAX of each worker at most.
 * Any thread. Slices are valid during the callback. */
typedef void range_contention_fn(void *ctx, const struct range_contention *wait);
void range_store_contention(struct range_store *store, range_contention_fn *each, void *ctx);

#endif
