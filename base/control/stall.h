/* Why writes do not go through on a node, or what is long overdue there. Nodes find it out
 * (range/activity.h), and placement puts it into words (placement/report/stalls.h). */
#ifndef FLOTILLA_BASE_CONTROL_STALL_H
#define FLOTILLA_BASE_CONTROL_STALL_H

#include <stdint.h>

/* Heartbeats carry these numbers, so a new cause goes to the end. */
enum stall_cause {
    STALL_OTHER = 0,      /* also a cause that only a later release knows */
    STALL_WORKER = 1,     /* a worker takes no turns */
    STALL_NO_ROOM = 2,    /* the node leads ranges, and its disk is full */
    STALL_TIMESTAMPS = 3, /* the oracle does not answer */
    STALL_QUORUM = 4,     /* entries are not committed */
    STALL_APPLY = 5,      /* committed entries are not applied */
    STALL_FROZEN = 6,     /* for a merge */
    STALL_RECOVERY = 7,   /* an unsafe recovery has not ended */
    STALL_ELECTIONS = 8,  /* no leader lasts */
    STALL_OVERLOAD = 9,
    STALL_LOCK = 10,          /* of a transaction that is being committed */
    STALL_UPDATE_LOCK = 11,   /* a lock for update */
    STALL_EXPIRY = 12,        /* leases or holds do not end */
    STALL_REFUSED_HOLDS = 13, /* they wait for an operator */
    STALL_CAUSES,
};

/* All that has one cause on one node. */
struct stall {
    uint64_t ms;       /* for how long the oldest has lasted; 0: there is none */
    uint64_t range_id; /* of the oldest; 0: it concerns no range in particular */
    uint32_t count;    /* of ranges or locks; 0 without a range */
};

struct stalls {
    struct stall by_cause[STALL_CAUSES];
};

static inline void stalls_add(struct stalls *stalls, enum stall_cause cause, struct stall more) {
    struct stall *stall = &stalls->by_cause[cause];
    more.count += stall->count;
    if (more.ms > stall->ms) *stall = more;
    stall->count = more.count;
}

#endif
