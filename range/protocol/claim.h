/* What a transaction says about its locks for update (update_locks.c). It travels with the keys of
 * a GET, which then reads nothing: the version of each row is an enum range_claim_answer. */
#ifndef FLOTILLA_RANGE_CLAIM_H
#define FLOTILLA_RANGE_CLAIM_H

#include "base/slice.h"
#include "txn/limits.h"

#define RANGE_CLAIM_TTL_US 3000000u
#define RANGE_CLAIM_RENEW_US 500000u
#define RANGE_CLAIM_TURN_US 500000U
#define RANGE_CLAIM_KEYS_MAX 256u /* of one request to a range */

/* All but RELEASE begin the time to live anew. */
enum range_claim_action {
    RANGE_CLAIM_ACQUIRE = 1, /* the keys ascend, and are locked in that order */
    RANGE_CLAIM_RENEW,       /* what a leader does not know is claimed again */
    RANGE_CLAIM_BLOCKED,     /* their holder waits for another key */
    RANGE_CLAIM_UNBLOCKED,
    RANGE_CLAIM_RELEASE,
    /* It claims nothing, but waits while the transaction whose id is `request_id` has a lock on its
     * one key. The answer is HELD, or after a while the refusal LOCKED, whose text then ends with a
     * byte that is the lock's kind. */
    RANGE_CLAIM_AWAIT,
};

enum range_claim_answer {
    RANGE_CLAIM_WAITING = 0, /* ask again; the place in the queue is kept */
    RANGE_CLAIM_HELD,
    RANGE_CLAIM_DEADLOCK, /* release everything */
};

struct range_claim {
    enum range_claim_action action;
    bool holds_others; /* ACQUIRE: so somebody may be waiting for it */
    bool for_write;    /* a router's, for a write that waits: it keeps out claims, but no writes */
    bool then_read;    /* ACQUIRE, to a router alone (router/claims/shortcuts.h) */
    /* ACQUIRE of keys; at most one of these two. Since cluster version 11. */
    bool is_turn;     /* it is lost RANGE_CLAIM_TURN_US after its grant, if anybody waits */
    bool only_tries;  /* it is answered at once */
    int32_t priority; /* the higher one goes first */
    uint64_t age;     /* the smaller one is older; with the id it names an attempt */
    struct slice request_id;
    /* Not empty: each key stands for the interval from there to this end. Such a claim keeps out
     * only those of its own kind (range/locks/interval_claims.c). Since cluster version 11. */
    struct slice end;
    struct slice client; /* for_write or with `end`, in its router alone: as in range_request */
    uint32_t sleepers;   /* for_write: how many wait, for operators */
};

static inline bool range_claim_is_sound(const struct range_claim *claim) {
    enum range_claim_action last = claim->sleepers > 0 ? RANGE_CLAIM_AWAIT : RANGE_CLAIM_RELEASE;
    const bool acquires_keys = claim->action == RANGE_CLAIM_ACQUIRE && claim->end.len == 0;
    return claim->is_turn + claim->only_tries <= acquires_keys &&
           claim->action >= RANGE_CLAIM_ACQUIRE && claim->action <= last &&
           claim->request_id.len > 0 && claim->request_id.len <= TXN_REQUEST_ID_BYTES_MAX &&
           claim->end.len <= (claim->for_write ? 0 : TXN_KEY_BYTES_MAX);
}

#endif
