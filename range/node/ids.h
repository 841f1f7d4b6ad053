/* Ids for ranges that come into being here. Placement hands them out through its log, each one once
 * for ever; a node has a few in stock, so that a split waits for nobody. Those that a process had
 * left when it ended are never used. */
#ifndef FLOTILLA_RANGE_IDS_H
#define FLOTILLA_RANGE_IDS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

/* Asked for again when fewer are left. Enough for the splits of a node between two heartbeats. */
#define RANGE_IDS_STOCK 64u
#define RANGE_ID_BATCHES_MAX 4u

struct range_store;

struct range_ids {
    pthread_mutex_t lock;
    struct range_id_batch {
        uint64_t next;
        uint32_t left;
    } batches[RANGE_ID_BATCHES_MAX]; /* ascending; empty ones at the end */
    uint64_t highest;                /* ever given: what is not above it came twice, or too late */
};

void range_ids_init(struct range_ids *ids);
void range_ids_done(struct range_ids *ids);

/* The id of a new range. False: none is left until placement's next answer; nothing is wrong. Any
 * thread. */
bool range_ids_take(struct range_store *store, uint64_t *ret_id);

#endif
