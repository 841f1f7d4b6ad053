/* The intervals that one transaction has locked. Its router keeps a fence around each
 * (coordinator/interval_locks.c). A zeroed set is empty. */
#ifndef FLOTILLA_ROUTER_INTERVAL_SET_H
#define FLOTILLA_ROUTER_INTERVAL_SET_H

#include "router/claims/lock_set.h"

#define ROUTER_LOCKED_INTERVALS_MAX 16U /* of one transaction */

struct router_locked_interval {
    struct slice start, end; /* as in a scan */
    uint64_t read_ts;        /* of its first page; 0: none was read yet */
    uint64_t since_ts;       /* from then on it must be unchanged; likewise */
};

struct router_interval_set {
    struct router_locked_interval *items; /* they never move */
    uint32_t count;
};

/* One that has all of the scan's keys. NULL: there is none. */
struct router_locked_interval *router_interval_set_find(const struct router_interval_set *set,
                                                        const struct router_request *scan);
bool router_interval_set_has_key(const struct router_interval_set *set, struct slice key);
/* Copies the scan's bounds into the arena, which must last as long as the set. NULL: it is full. */
struct router_locked_interval *router_interval_set_add(struct router_interval_set *set,
                                                       struct arena *arena,
                                                       const struct router_request *scan);
/* Sends RELEASE for the claim, unless the set is empty, and leaves it so. */
void router_interval_set_release(struct router_interval_set *set, const struct router_port *port,
                                 struct range_claim claim);

/* ACQUIRE or RENEW, as the claim says. The request borrows from both. */
static inline struct router_request
router_interval_request(const struct router_locked_interval *interval,
                        const struct range_claim *claim) {
    return (struct router_request){
        .op = ROUTER_SCAN, .start = interval->start, .end = interval->end, .claim = claim};
}

/* Sends RELEASE, which concerns all intervals of the claim. */
void router_intervals_release(const struct router_port *port, struct range_claim claim);

#endif
