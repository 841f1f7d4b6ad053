/* The state of node/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_NODE_INTERNAL_H
#define FLOTILLA_RANGE_NODE_INTERNAL_H

#include "range/node/node.h"

/* ---- beats.c ---- */

struct range_beats {
    pthread_mutex_t lock;   /* of all below; `total` may be read without it */
    _Atomic uint64_t total; /* of the beats that have arrived */
    struct range_arrived_beat ring[RANGE_BEATS_KEPT];
    uint64_t joined;                   /* the workers in the present round, one bit each */
    uint64_t overdue_us;               /* when a worker that has not joined is named in the log */
    struct range_beat_targets targets; /* of those that have joined */
};

/* ---- fence.c ---- */

#define RANGE_FENCED_MAX 4096u

/* Only grows. One thread adds, any thread reads. */
struct range_fence {
    _Atomic uint32_t count;
    uint64_t node_ids[RANGE_FENCED_MAX];
};

/* ---- fitness.c ---- */

struct range_fitness {
    _Atomic bool full;
    _Atomic uint64_t disk_wait_us;     /* the longest in the present window */
    _Atomic uint64_t verdict_until_us; /* by the store's clock; 0: it names nobody */
    pthread_mutex_t lock;              /* of all below */
    struct idmap links;                /* by the id of the node whose beats arrive */
    struct range_unfit_nodes verdict;
    struct service_symptoms service; /* of the last window */
    uint64_t window_us;              /* when the present one began */
    struct {
        uint64_t count, delay_us;
    } inputs[RANGE_WORKERS_MAX]; /* each worker's totals at that time */
};

/* ---- ids.c ---- */

/* Asked for again when fewer are left. Enough for the splits of a node between two heartbeats. */
#define RANGE_IDS_STOCK 64u
#define RANGE_ID_BATCHES_MAX 4u

struct range_ids {
    pthread_mutex_t lock;
    struct range_id_batch {
        uint64_t next;
        uint32_t left;
    } batches[RANGE_ID_BATCHES_MAX]; /* ascending; empty ones at the end */
    uint64_t highest;                /* ever given: what is not above it came twice, or too late */
};

/* ---- neighbour.c ---- */

/* Of a worker. */
struct range_worker_visits {
    _Atomic bool wanted; /* another worker waits for the end of its turn */
    bool waited;         /* for another one, in this turn */
};

/* ---- owners.c ---- */

struct range_owners {
    pthread_rwlock_t lock;
    struct idmap by_range; /* those that are not where their ids say, or had a replica removed */
    uint32_t worker_count;
};

static inline struct range_worker *range_store_owner(struct range_store *store, uint64_t range_id) {
    return store->workers[range_owners_get(store->owners, range_id)];
}

/* ---- promise.c ---- */

struct range_promise {
    uint64_t grace_us;     /* what earlier lives may have promised */
    uint64_t lowers_at_us; /* by the store's clock: then the record falls to the own time-out; 0: it
                              is no longer */
};

/* ---- spans.c ---- */

struct range_spans {
    pthread_mutex_t lock;
    struct range_span_hold **ordered; /* by start key; they never overlap */
    size_t count, cap;
    struct idmap by_range;
};

/* ---- time_of_day.c ---- */

/* Only the thread that hears placement writes it. */
struct range_time_of_day {
    _Atomic bool is_known;
    _Atomic int64_t least_us, most_us; /* what the time of day is ahead of the steady clock */
    uint64_t heard_us;
};

#endif
