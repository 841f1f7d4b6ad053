/* The claims by which transactions take turns at overlapping intervals, from the side that asks.
 * Leaders keep them (range/locks/interval_claims.c). Since cluster version 11.
 *
 * An interval has one *piece* in each of its ranges, which is named by its first key. The pieces
 * are acquired in ascending order, so transactions that lock one interval each never deadlock.
 *
 * Safety does not rest on a claim. If one is lost, a commit has a conflict. Private to
 * router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_INTERVAL_CLAIMS_H
#define FLOTILLA_ROUTER_COORDINATOR_INTERVAL_CLAIMS_H

#include "router/claims/lock_set.h"

struct router_call;

enum interval_claim_news {
    INTERVAL_CLAIM_ADVANCED, /* it has one piece more, and goes on */
    INTERVAL_CLAIM_WAITING,  /* it goes on */
    /* It asks no more, and keeps what it has: */
    INTERVAL_CLAIM_HELD, /* also if the cluster's version knows no such claims */
    INTERVAL_CLAIM_DEADLOCK,
    INTERVAL_CLAIM_FAILED,
};

/* Its owner fills in the first part, with slices that last. It must not move. */
struct interval_claim {
    struct router *router;
    struct arena *arena;
    struct slice user, start;
    bool holds_others; /* than the pieces of this interval */
    /* It may end the claim. `failure` is valid with FAILED. */
    void (*tell)(struct interval_claim *claim, enum interval_claim_news news,
                 const struct router_reply *failure);
    uint64_t renewed_us;           /* at first, now */
    struct router_lock_set pieces; /* of this, only `claim`, which has the interval's end */
    /* ---- its own ---- */
    struct router_call *question; /* NULL: it is not being acquired */
    uint64_t deadline_us;
    bool is_ending;
};

/* `tell` may come before this returns. */
void interval_claim_acquire(struct interval_claim *claim, uint64_t deadline_us);
/* While it is being acquired. */
void interval_claim_set_deadline(struct interval_claim *claim, uint64_t deadline_us);
/* Sends any action but ACQUIRE for all pieces. It does nothing before cluster version 11. */
void interval_claim_notify(struct interval_claim *claim, enum range_claim_action action);
/* `tell` comes no more. Unless it `releases`, the leaders keep its pieces for their time to live.
 */
void interval_claim_end(struct interval_claim *claim, bool releases);

#endif
