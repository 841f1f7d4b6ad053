#include "txn/locks/wait_queue.h"

#include "base/assert.h"
#include "base/memory.h"

void txn_wait_table_done(struct txn_wait_table *table) {
    ASSERT_CMP(table->queues.count, ==, 0);
    bytesmap_done(&table->queues);
}

struct txn_wait_queue *txn_wait_find(const struct txn_wait_table *table, struct slice key) {
    struct bytesmap_node *node = bytesmap_get(&table->queues, key);
    return node ? CONTAINER_OF(node, struct txn_wait_queue, by_key) : NULL;
}

/* Searches from the back, where most waiters belong, and never passes the holder. */
static void insert_by_rank(struct txn_waiter *waiter) {
    struct list_node *head = &waiter->queue->waiters, *next = head;
    while (next->prev != head->next && txn_waiter_of(next->prev)->rank > waiter->rank)
        next = next->prev;
    list_insert_before(next, &waiter->link);
}

void txn_wait_join(struct txn_wait_table *table, struct txn_waiter *waiter, struct slice key,
                   uint64_t rank) {
    ASSERT(!waiter->queue);
    struct txn_wait_queue *queue = txn_wait_find(table, key);
    if (!queue) {
        queue = memory_zalloc(sizeof(*queue) + key.len);
        memcpy(queue->key_bytes, key.data, key.len);
        list_init(&queue->waiters);
        bytesmap_put(&table->queues, &queue->by_key, slice_make(queue->key_bytes, key.len));
    }
    *waiter = (struct txn_waiter){.queue = queue, .rank = rank};
    insert_by_rank(waiter);
    queue->length++;
}

struct txn_waiter *txn_wait_leave(struct txn_wait_table *table, struct txn_waiter *waiter) {
    struct txn_wait_queue *queue = waiter->queue;
    ASSERT(queue);
    bool held = txn_waiter_holds(waiter);
    list_remove(&waiter->link);
    waiter->queue = NULL;
    if (--queue->length > 0) return held ? txn_wait_holder(queue) : NULL;
    ASSERT(bytesmap_remove(&table->queues, queue->by_key.key));
    memory_free(queue);
    return NULL;
}
