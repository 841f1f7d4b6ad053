/* For a write that depends on many keys: it may be larger than a command, and it may keep other
 * writers away while it is prepared. Threads: the router's. */
#ifndef FLOTILLA_ROUTER_BULK_H
#define FLOTILLA_ROUTER_BULK_H

#include "router/router.h"

/* ---- large writes ---- */

/* Has a WRITE cut into parts at these ascending keys, as well as where ranges end. The limits on a
 * command's operations, bytes and steps then hold for each part. It still commits at one timestamp.
 *
 * The write has a request id, and only puts and deletes. It has operations on both sides of the
 * first cut, no ANCHOR guard, and no interval that crosses a cut. The router borrows the cuts and
 * the operations until it answers. */
static inline void router_request_set_cuts(struct router_request *request, const struct slice *cuts,
                                           uint32_t count) {
    request->keys = cuts;
    request->key_count = count;
    request->per_range = count > 0;
}

/* A WRITE has no other use for these fields. */
static inline bool router_request_has_cuts(const struct router_request *request) {
    return request->op == ROUTER_WRITE && request->per_range && request->key_count > 0;
}

/* ---- fences (txn/locks/fence.h) ---- */

#define ROUTER_FENCE_LIFE_US 10000000U
/* The fences that a router keeps for the claims of scans (coordinator/interval_locks.c). */
#define ROUTER_INTERVAL_LOCKS_MAX 1024U

struct router_call;
struct router_transaction;

/* A zeroed one is down. It must not move or go until it is down again. */
struct router_fence {
    struct router_call *call;            /* NULL: it is down */
    struct router_transaction *standing; /* NULL: it does not stand yet */
    void (*settled)(void *ctx);
    /* May be NULL. It comes once the fence is down, for whatever reason, and may free it. `settled`
     * then comes only if the fence stands. */
    router_done_fn *fell;
    void *ctx;
    uint64_t yields_until_us; /* until then, writes that wait at other fences go first */
};

/* Raises a fence around the intervals of these UNCHANGED guards, which are copied. No permission is
 * checked. `settled` comes once, possibly before this returns: the fence stands, or has failed and
 * is down. It falls by itself at the deadline, after ROUTER_FENCE_LIFE_US, or with the router. */
void router_fence_raise(struct router *router, struct router_fence *fence,
                        const struct txn_command *intervals, uint64_t deadline_us, uint64_t now_us);
/* Of one that is not down. If `settled` has not come yet, it never does. */
void router_fence_lower(struct router_fence *fence);

#endif
