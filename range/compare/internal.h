/* The state of compare/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_COMPARE_INTERNAL_H
#define FLOTILLA_RANGE_COMPARE_INTERNAL_H

#include "base/containers/heap.h"
#include "range/compare/compare.h"

/* ---- checksum.c ---- */

/* Under way or remembered, on one node. With so many under way a further check gets no result. */
#define RANGE_CHECKSUMS_MAX 16u
/* Of them, paced ones under way: the other places are for `admin check`. */
#define RANGE_CHECKSUMS_PACED_MAX 12u

struct range_checksum_entry {
    uint64_t check_id;
    enum range_checksum_mode mode;
};

/* Of a store. */
struct range_checksums {
    pthread_mutex_t lock; /* of all below, and of the jobs' results */
    struct range_checksum_job *jobs[RANGE_CHECKSUMS_MAX];
    uint32_t next;            /* the place that was taken longest ago */
    uint64_t begun;           /* jobs so far */
    _Atomic uint32_t paced;   /* paced jobs under way; read without the lock */
    uint64_t next_portion_us; /* no paced portion begins before */
    uint64_t emptied_us;      /* when a job last emptied the engine's cache; 0: never */
};

uint32_t range_checksums_paced(struct range_checksums *checksums);
/* A paced job ends without a result, at its next portion. */
void range_checksums_cancel(struct range_checksums *checksums, uint64_t check_id);
/* Hands the next paced portion over, when it is this worker's and its time has come. */
void range_checksums_tick(struct range_worker *worker);

/* A range is due this long after its last comparison; the rest of the period is for the queue. */
static inline uint64_t range_checksum_cycle_ms(uint64_t period_ms) {
    return period_ms - period_ms / 4;
}

/* Of a body that has passed range_checksum_check. */
struct range_checksum_entry range_checksum_entry_of(struct slice body);
/* Applies the entry at `index`. */
void range_checksum_begin(struct range_replica *replica, uint64_t index,
                          struct range_checksum_entry check);

/* ---- compare.c ---- */

/* Of a replica. */
struct range_replica_comparing {
    struct range_replica *replica;
    struct range_comparison *under_way; /* owned; NULL: none */
    struct heap_node due;               /* worker->comparing->due, while it leads */
    uint64_t not_before_ms;             /* by the oracle: the pause after an attempt */
};

/* Of a worker. */
struct range_worker_comparing {
    struct list_node under_way; /* struct range_comparison */
    struct heap due;            /* the ranges that it leads, by when they are due */
    uint64_t next_us;           /* none begins before; 0: the worker has not ticked yet */
};

/* Begins the comparison that is most overdue, if the pace allows one. */
void range_compare_begin_due(struct range_worker *worker);
/* The oracle's time; 0: it is being asked for. */
uint64_t range_compare_now_ms(struct range_worker *worker);

#endif
