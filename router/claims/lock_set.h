/* The locks for update of one transaction or write (range/protocol/claim.h). A zeroed set is empty;
 * its owner fills in `claim`. Requests borrow from the set until it changes. */
#ifndef FLOTILLA_ROUTER_LOCK_SET_H
#define FLOTILLA_ROUTER_LOCK_SET_H

#include "base/containers/arena.h"
#include "base/containers/hashmap.h"
#include "router/router.h"

/* A router, or a client of one. */
struct router_port {
    void *ctx;
    /* As router_submit. */
    void (*submit)(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx);
    uint64_t (*now_us)(void *ctx); /* the clock of the requests' deadlines */
};

struct router_lock_set {
    struct range_claim claim;
    struct bytesmap by_key;
    struct slice *keys; /* [0, held) are held, [held, count) wanted */
    uint32_t held, count, cap;
    size_t key_bytes;
    bool sorted;       /* those that are wanted */
    bool blocked;      /* as the leaders of those that are held were told */
    uint64_t renew_us; /* when they are told again, while it acquires */
    /* Until then, the last answer shows that another holds keys[held]; 0: it said otherwise. */
    uint64_t in_line_until_us;
};

/* So many of the first keys are held, by an answer to ACQUIRE that is OK and has no values. */
static inline uint32_t router_claims_held(const struct router_reply *reply) {
    uint32_t held = 0;
    while (held < reply->row_count && reply->rows[held].version == RANGE_CLAIM_HELD)
        held++;
    return held;
}

/* Copies into the arena, which must last as long as the set. False: more than a write may have. */
bool router_lock_set_want(struct router_lock_set *set, struct arena *arena, struct slice key);
/* ACQUIRE: for the next keys that are wanted. RELEASE: for all. Else for those that are held. */
struct router_request router_lock_set_request(struct router_lock_set *set,
                                              enum range_claim_action action);
/* Takes the answer to ACQUIRE. False: it must give way, at keys[held]. */
bool router_lock_set_take(struct router_lock_set *set, const struct router_port *port,
                          const struct router_reply *reply);
/* Takes an answer to ACQUIRE that has the values: all keys that were wanted are held. */
void router_lock_set_take_all(struct router_lock_set *set, const struct router_port *port);
/* Stops waiting: the keys that were wanted count as held, and stay in their queues. */
void router_lock_set_stop_waiting(struct router_lock_set *set, const struct router_port *port);
/* Leaves the set empty, when somebody else has released its keys. */
void router_lock_set_clear(struct router_lock_set *set);
/* Submits a claim whose answer does not matter. */
void router_txn_notify(const struct router_port *port, struct router_request request);
/* Sends RELEASE, and leaves the set empty. */
void router_lock_set_release(struct router_lock_set *set, const struct router_port *port);

#endif
