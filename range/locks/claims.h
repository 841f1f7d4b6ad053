/* The claims that a leader keeps: of keys (update_locks.c) and of intervals (interval_claims.c).
 * Private to those two. */
#ifndef FLOTILLA_RANGE_LOCKS_CLAIMS_H
#define FLOTILLA_RANGE_LOCKS_CLAIMS_H

#include "range/locks/internal.h"
#include "txn/locks/locks.h"

struct claim {
    struct txn_waiter waiter; /* the higher its priority, the lower its rank */
    struct list_node in_expiring;
    struct txn_id id; /* of its attempt */
    uint64_t age, since_us, expires_us;
    uint64_t granted_us; /* if it is granted */
    bool granted;        /* its turn has come, and its transaction was told */
    bool blocked, for_write, is_turn;
    bool holds_others;               /* as its last ACQUIRE has said */
    struct slice request_id, client; /* both in `bytes`; the client may be empty */
    struct slice start, end;         /* of an interval, likewise; those of a key are empty */
    uint8_t bytes[];
};

static inline struct claim *claim_at(const struct list_node *link) {
    return CONTAINER_OF(link, struct claim, waiter.link);
}

static inline bool claim_is_of_interval(const struct claim *claim) {
    return claim->end.len > 0;
}

/* In a deadlock, the one that is outranked gives way. */
static inline bool claim_outranks(const struct claim *claim, const struct claim *other) {
    if (claim->waiter.rank != other->waiter.rank) return claim->waiter.rank < other->waiter.rank;
    if (claim->age != other->age) return claim->age < other->age;
    return memcmp(&claim->id, &other->id, sizeof(claim->id)) < 0;
}

/* ---- interval_claims.c ---- */

/* All of a replica's are in one queue, which has this key in the table `intervals`. */
#define RANGE_INTERVAL_QUEUE_KEY SLICE_LITERAL("intervals")

/* NULL: there is none. */
struct claim *range_interval_claims_find(const struct range_replica *replica,
                                         const struct txn_id *id, struct slice start,
                                         struct slice end);
/* What keeps a claim waiting that is not granted. NULL: its turn has come. Of several, it is one to
 * which the claim must give way, else a holder, else a waiter. */
const struct claim *range_interval_claims_obstacle(const struct claim *claim, uint64_t now_us);

#endif
