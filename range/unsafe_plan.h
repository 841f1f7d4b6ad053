/* What unsafe recovery does with each range, from the replicas of ALL nodes that survive. Pure.
 *
 * No node can decide that alone. Its replica may have been removed, or its range absorbed, while it
 * was away; forced to lead, that replica would be a second owner of the keys. The plan is made anew
 * after each step: a split that is applied meanwhile brings a further range. */
#ifndef FLOTILLA_RANGE_UNSAFE_PLAN_H
#define FLOTILLA_RANGE_UNSAFE_PLAN_H

#include "range/maintenance.h"

enum range_unsafe_verdict {
    RANGE_UNSAFE_INTACT, /* lists no replica that is lost or deleted */
    RANGE_UNSAFE_SHRINK, /* has its majority: the lost replicas are removed, nothing is lost */
    RANGE_UNSAFE_FORCE,  /* goes on from the most recent log that survives */
    RANGE_UNSAFE_GAP,    /* no survivor has these keys */
};

/* Borrows from the survivors. */
struct range_unsafe_step {
    enum range_unsafe_verdict verdict;
    struct slice start, end; /* FORCE: without what newer ranges have of the descriptor's keys */
    const struct range_descriptor *descriptor; /* the newest; GAP: NULL */
    const struct range_survivor *chosen;       /* whose node is asked; GAP: NULL */
    struct range_maintenance request;          /* SHRINK, FORCE, GAP */
    /* GAP: not to be filled yet. A replica that is behind has some of these keys, and may bring
     * their range when it applies the split.
     * FORCE: nothing to ask yet. These keys become a range when an earlier step cedes others. */
    bool waits;
};

struct range_unsafe_loss {
    const uint64_t *node_ids;
    size_t count;
    uint64_t floor; /* as in struct range_maintenance */
};

bool range_unsafe_is_lost(const struct range_unsafe_loss *loss, uint64_t node_id);
/* Steps in the order of keys, for all keys; the caller frees the array. Sorts the survivors. */
struct range_unsafe_step *range_unsafe_plan(struct range_survivors *survivors,
                                            const struct range_unsafe_loss *loss,
                                            size_t *ret_count);
/* Whether one of the survivors was removed or absorbed, and only lost nodes could have told it. It
 * would hold its keys on its node for ever. To be asked when no step is FORCE any more.
 * `ret_waits`: it is not to be discarded yet, since a replica beside it is behind and may have to
 * absorb it. */
bool range_unsafe_is_obsolete(const struct range_survivors *survivors, size_t at,
                              const struct range_unsafe_step *steps, size_t count,
                              const struct range_unsafe_loss *loss, bool *ret_waits);

#endif
