/* Whose turn it is among the transactions that lock overlapping intervals. Their routers claim an
 * interval range by range, in the order of keys, and raise its fence only then
 * (router/coordinator/interval_claims.h). So a waiter writes nothing to the log, and stops no
 * write.
 *
 * These claims live, wait and are dropped as those of keys are (update_locks.c), but the two kinds
 * never meet. Nor do they meet fences, such as those of etcd's API.
 *
 * 1. A claim is granted when no other transaction holds a claim that overlaps it, or waits with one
 *    ahead of it. So a wide interval is not starved by narrow ones.
 * 2. A waiter ahead may be waiting for what the claim's transaction holds already. So the claim of
 *    such a transaction passes the waiters after PASSES_AFTER_US. A cycle that lasts then consists
 *    of holders, and its lowest member gives way.
 * 3. A renewal is granted at once, since its transaction has gone on already. Claims overlap then,
 *    and the second of their transactions to commit may have a conflict. */
#include "base/assert.h"
#include "range/locks/claims.h"

#define PASSES_AFTER_US (4 * (uint64_t)RANGE_CLAIM_PATIENCE_US)

struct claim *range_interval_claims_find(const struct range_replica *replica,
                                         const struct txn_id *id, struct slice start,
                                         struct slice end) {
    const struct txn_wait_queue *queue =
        txn_wait_find(&replica->lock_waits->intervals, RANGE_INTERVAL_QUEUE_KEY);
    if (!queue) return NULL;
    LIST_FOR_EACH (link, &queue->waiters) {
        struct claim *claim = claim_at(link);
        if (txn_id_equal(&claim->id, id) && slice_equal(claim->start, start) &&
            slice_equal(claim->end, end))
            return claim;
    }
    return NULL;
}

static bool are_rivals(const struct claim *a, const struct claim *b) {
    return slice_compare(a->start, b->end) < 0 && slice_compare(b->start, a->end) < 0 &&
           !txn_id_equal(&a->id, &b->id);
}

const struct claim *range_interval_claims_obstacle(const struct claim *claim, uint64_t now_us) {
    ASSERT(claim_is_of_interval(claim) && !claim->granted);
    bool minds_waiters = !claim->holds_others || now_us < claim->since_us + PASSES_AFTER_US;
    const struct claim *holder = NULL;
    const struct claim *waiter = NULL;
    LIST_FOR_EACH (link, &claim->waiter.queue->waiters) {
        const struct claim *other = claim_at(link);
        if (other == claim) minds_waiters = false;
        if (!(other->granted || minds_waiters) || !are_rivals(claim, other)) continue;
        if (!other->granted)
            waiter = other;
        else if (!claim->holds_others || (other->blocked && claim_outranks(other, claim)))
            return other;
        else
            holder = other;
    }
    return holder ? holder : waiter;
}
