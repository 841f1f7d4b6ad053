/* The *legs* of a page: the parts of its scan's span between the deleted keys that the worker knows
 * of (txn/intervals/dead_spans.h). The page reads only these, on any thread, and the worker learns
 * of the deleted keys that it has met in them. Folder-private. */
#ifndef FLOTILLA_RANGE_READ_LEGS_H
#define FLOTILLA_RANGE_READ_LEGS_H

#include "range/read/internal.h"
#include "storage/mvcc.h"

#define RANGE_LEGS_MAX 8U        /* the last one has all the rest */
#define RANGE_LEGS_FOUND_MAX 16U /* a later page finds the others */

struct range_leg {
    struct slice start, end; /* empty end: no end */
};

/* The state of a replica's keys when a page was planned. */
struct range_page_basis {
    uint64_t range_id, replica_id;
    uint64_t applied_index, last_commit_ts;
};

struct range_legs {
    struct range_leg legs[RANGE_LEGS_MAX]; /* in the scan's order */
    uint32_t count;
    struct mvcc_dead_span found[RANGE_LEGS_FOUND_MAX];
    uint32_t found_count;
    uint64_t keys_min; /* of a run that is worth a span of its own */
    struct arena *arena;
    struct range_page_basis basis;
    uint64_t clears; /* of the worker's dead spans, by then */
};

/* Of a run that is worth a span of its own. */
uint64_t range_legs_keys_min(const struct range_worker *worker);
/* In the turn in which the page, or its snapshot, is taken. The keys come from the arena, or are
 * borrowed from the scan. */
void range_legs_plan(const struct range_replica *replica, const struct range_scan *scan,
                     struct arena *arena, struct range_legs *ret_legs);
/* An mvcc_dead_span_fn, whose context is the legs. */
void range_legs_found(void *ctx, const struct mvcc_dead_span *span);
/* Whether they are of this replica, and it has applied nothing since. NULL: false. */
bool range_legs_are_current(const struct range_legs *legs, const struct range_replica *replica);
/* Tells the worker what the page has found, if that still holds. `replica` may be NULL. */
void range_legs_report(const struct range_legs *legs, const struct range_replica *replica);

#endif
