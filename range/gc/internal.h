/* The state of gc/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_GC_INTERNAL_H
#define FLOTILLA_RANGE_GC_INTERNAL_H

#include "range/gc/gc.h"
#include "txn/sweep.h"

/* ---- forget.c ---- */

/* Of a replica. */
struct range_replica_forgetting {
    struct range_replica *replica;
    struct list_node in_due; /* worker->forgetting->due or .busy: leads, has history to forget */
    uint64_t due_us;         /* when it is looked after again */
    uint64_t disk_ticket;    /* disk reads before this one may need what is below the safe point */
    uint64_t since_ts;       /* it has none from before */
    uint64_t proposed_index; /* of the last entry about it; it is waited for */
    struct buf sweep_next;   /* a search for deleted keys is under way, and goes on here */
    uint64_t sweep_safe_point;       /* of that search; 0: none is */
    struct list_node in_publishing;  /* worker->forgetting->unsynced or .synced */
    uint64_t engine_safe_point;      /* what the engine knows */
    struct txn_expiry engine_expiry; /* what the engine knows */
    uint64_t expiry_round;           /* the worker's, in which it last proposed one */
};

/* Of a worker. */
struct range_worker_forgetting {
    struct list_node due;      /* the one that is due first is the first */
    struct list_node busy;     /* in turn */
    struct list_node unsynced; /* their safe points may be lost in a crash yet */
    struct list_node synced;   /* these are durable; the engine is to hear of them */
    uint64_t unsynced_since_us;
    uint64_t retention_ms;            /* the store's, as of the last tick; 0: nobody is ever due */
    uint64_t expiry_round, expiry_us; /* expiry.c: the next round, and when it is due */
    uint64_t cut_next;                /* tidy.c: the position in worker->all at which it goes on */
    uint64_t retiring_since_us;       /* when it last told the shared log to retire all rows */
    _Atomic uint64_t tidied_us;       /* the last such time whose rows are gone; any thread reads */
};

/* ---- expiry.c ---- */

void range_expiry_tick(struct range_worker *worker);

/* ---- safe_point.c ---- */

struct range_safe_point {
    uint64_t safe_point, swept; /* 0: as they are */
    struct slice first, last;
    bool summarizes;    /* only decoded: false in entries before cluster version 6 */
    bool sweeps_clears; /* in place of keys */
    bool flattens;      /* the summary gives up its keys */
    uint64_t floor;     /* replaces the summary's, if that is unknown; 0: none */
};

/* BUSY: not now. */
enum status range_safe_point_propose(struct range_replica *replica,
                                     const struct range_safe_point *change,
                                     struct raft_log_id *ret_id) MUST_CHECK;

/* ---- search.c ---- */

typedef void range_search_fn(struct range_replica *replica, const struct txn_sweep *found);
/* Looks at the first keys of the span. `take` is called at once, or in a later turn unless the
 * replica gives its disk read up. */
void range_search_deleted(struct range_replica *replica, const struct txn_span *span,
                          range_search_fn *take);

#endif
