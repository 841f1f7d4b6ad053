/* A table of contended keys, each with a fair queue of waiters. A range's leader queues locks for
 * update in one (range/locks/).
 *
 * Invariants:
 * 1. The table has a queue for a key exactly while a waiter is in it.
 * 2. The first waiter of a queue holds the key. It stays first until it leaves.
 * 3. The others stand by rank, the lowest first, and within a rank in the order in which they came.
 *
 * The table only keeps order. It returns the waiter whose turn has come, and its user wakes that
 * one. Users also bound the number of waiters, and decide when a wait has lasted too long.
 *
 * Threads: the table's owner. */
#ifndef FLOTILLA_TXN_WAIT_QUEUE_H
#define FLOTILLA_TXN_WAIT_QUEUE_H

#include "base/containers/hashmap.h"
#include "base/containers/list.h"

/* A zeroed table is empty. */
struct txn_wait_table {
    struct bytesmap queues;
};

/* Users only read it. */
struct txn_wait_queue {
    struct bytesmap_node by_key; /* by_key.key is the key */
    struct list_node waiters;
    uint32_t length;
    uint8_t key_bytes[];
};

/* Embedded in the request that waits. A zeroed waiter is in no queue. */
struct txn_waiter {
    struct list_node link;
    struct txn_wait_queue *queue; /* NULL: it is in none */
    uint64_t rank;
};

void txn_wait_table_done(struct txn_wait_table *table); /* all waiters have left */
/* NULL: the key is free. */
struct txn_wait_queue *txn_wait_find(const struct txn_wait_table *table, struct slice key);
/* Puts a waiter that is in no queue into the queue of `key`, which is copied. */
void txn_wait_join(struct txn_wait_table *table, struct txn_waiter *waiter, struct slice key,
                   uint64_t rank);
/* Returns the waiter that holds the key in its place; NULL: the key has no new holder. */
struct txn_waiter *txn_wait_leave(struct txn_wait_table *table, struct txn_waiter *waiter);

static inline struct txn_waiter *txn_waiter_of(const struct list_node *link) {
    return CONTAINER_OF(link, struct txn_waiter, link);
}

static inline struct txn_waiter *txn_wait_holder(const struct txn_wait_queue *queue) {
    return txn_waiter_of(queue->waiters.next);
}

static inline bool txn_waiter_holds(const struct txn_waiter *waiter) {
    return waiter->queue && txn_wait_holder(waiter->queue) == waiter;
}

#endif
