/* Ids for ranges that come into being here. Placement hands them out through its log, each one once
 * for ever; a node has a few in stock, so that a split waits for nobody. Those that a process had
 * left when it ended are never used. */
#include "range/node/internal.h"

#include "base/assert.h"
#include "base/mutex.h"

void range_ids_init(struct range_ids *ids) {
    ASSERT(pthread_mutex_init(&ids->lock, NULL) == 0);
}

void range_ids_done(struct range_ids *ids) {
    ASSERT(pthread_mutex_destroy(&ids->lock) == 0);
}

bool range_ids_take(struct range_store *store, uint64_t *ret_id) {
    struct range_ids *ids = store->ids;
    mutex_lock(&ids->lock);
    struct range_id_batch *first = &ids->batches[0];
    bool found = first->left > 0;
    if (found) {
        *ret_id = first->next++;
        if (--first->left == 0) {
            for (uint32_t i = 1; i < RANGE_ID_BATCHES_MAX; i++)
                ids->batches[i - 1] = ids->batches[i];
            ids->batches[RANGE_ID_BATCHES_MAX - 1] = (struct range_id_batch){0};
        }
    }
    mutex_unlock(&ids->lock);
    return found;
}

void range_store_give_ids(struct range_store *store, uint64_t first, uint32_t count) {
    struct range_ids *ids = store->ids;
    if (count == 0) return;
    mutex_lock(&ids->lock);
    uint32_t batch = 0;
    while (batch < RANGE_ID_BATCHES_MAX && ids->batches[batch].left > 0)
        batch++;
    if (first > ids->highest) {
        ids->highest = first + count - 1;
        if (batch < RANGE_ID_BATCHES_MAX)
            ids->batches[batch] = (struct range_id_batch){.next = first, .left = count};
    }
    mutex_unlock(&ids->lock);
}

uint32_t range_store_ids_wanted(struct range_store *store) {
    struct range_ids *ids = store->ids;
    mutex_lock(&ids->lock);
    uint64_t left = 0;
    for (uint32_t i = 0; i < RANGE_ID_BATCHES_MAX; i++)
        left += ids->batches[i].left;
    bool full = ids->batches[RANGE_ID_BATCHES_MAX - 1].left > 0;
    mutex_unlock(&ids->lock);
    return full || left >= RANGE_IDS_STOCK ? 0 : RANGE_IDS_STOCK;
}
