/* What a worker does about the nodes that placement has judged unfit, or that are drained
 * (range/fitness.h).
 *
 *  U1  A voter is *shunned* if its node is unfit, and the range's unfit voters are a minority.
 *      Where most are unfit, nobody is shunned, so no range waits for a leader on that account.
 *      Suspects (core/suspects.c) count towards that majority, since they do not lead either.
 *  U2  A shunned replica hands the leadership to a fit one, for as long as it leads (transfer.c).
 *  U3  It ignores a transfer, and stands for election late. It does stand: its log may be needed.
 *  U4  No leader begins a transfer to a shunned replica, since writes wait while one fails.
 *  U5  A drained voter is a leader's last choice among those that keep up, but for the unfit. It
 *      lets the others stand first, if most of them are fit and not drained. It accepts a transfer.
 *
 * Nodes may hold different verdicts for a while. That costs a transfer, and never safety. */
#include "range/peers/internal.h"

#include "raft/reluctance.h"

/* Bits of the voters on these nodes, by their places. */
static uint32_t voters_named(const struct range_replica *replica, const uint64_t *node_ids,
                             uint32_t count) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    uint32_t bits = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct range_replica_ref *ref = range_descriptor_on_node(descriptor, node_ids[i]);
        if (ref && range_replica_stays_voter(ref)) bits |= 1u << (ref - descriptor->replicas);
    }
    return bits;
}

static uint32_t suspects(const struct range_replica *replica) {
    if (replica->range_state.compared.damaged_ms == 0) return 0;
    uint32_t bits = 0;
    for (uint32_t i = 0; i < replica->descriptor.replica_count; i++) {
        const struct range_replica_ref *ref = &replica->descriptor.replicas[i];
        if (range_replica_stays_voter(ref) && range_is_suspect(replica, ref->node_id))
            bits |= 1U << i;
    }
    return bits;
}

static bool are_minority(const struct range_replica *replica, uint32_t voters) {
    int all = 0;
    for (uint32_t i = 0; i < replica->descriptor.replica_count; i++)
        all += range_replica_stays_voter(&replica->descriptor.replicas[i]);
    return 2 * __builtin_popcount(voters) < all;
}

struct range_unfit_voters range_unfit_voters(const struct range_replica *replica) {
    const struct range_unfit_nodes *verdict = &replica->worker->liveness->verdict;
    struct range_unfit_voters voters = {
        .unfit = voters_named(replica, verdict->node_ids, verdict->count),
        .drained = voters_named(replica, verdict->drained_ids, verdict->drained_count),
        .suspect = suspects(replica)};
    if (voters.unfit == 0) return voters;
    voters.full = voters_named(replica, verdict->node_ids, verdict->full_count);
    if (are_minority(replica, voters.unfit | voters.suspect)) voters.shunned = voters.unfit;
    return voters;
}

bool range_unfit_is_shunned(const struct range_replica *replica, uint64_t node_id) {
    uint32_t shunned = range_unfit_voters(replica).shunned;
    if (shunned == 0) return false;
    const struct range_replica_ref *ref = range_descriptor_on_node(&replica->descriptor, node_id);
    return ref && (shunned >> (ref - replica->descriptor.replicas) & 1) != 0;
}

bool range_unfit_tick(struct range_worker *worker) {
    struct range_worker_liveness *liveness = worker->liveness;
    uint64_t node_id = worker->store->config.node_id;
    range_fitness_verdict(worker->store->fitness, worker->now_us, &liveness->verdict);
    const bool was_unfit = liveness->unfit;
    const bool was_drained = liveness->drained;
    liveness->unfit = range_node_is_unfit(&liveness->verdict, node_id);
    liveness->drained = range_node_is_drained(&liveness->verdict, node_id);
    if (!liveness->unfit && !was_unfit && !liveness->drained && !was_drained) return false;
    /* Transfers of that time say nothing about who would keep a leadership now. */
    if (was_unfit && !liveness->unfit && !worker->draining) range_transfer_forget_returns(worker);
    LIST_FOR_EACH (node, &worker->all)
        range_unfit_follow(CONTAINER_OF(node, struct range_replica, in_all));
    return liveness->unfit;
}

void range_unfit_follow(struct range_replica *replica) {
    if (!replica->raft) return;
    const struct range_worker *worker = replica->worker;
    const struct range_unfit_voters voters = range_unfit_voters(replica);
    raft_set_reluctant(replica->raft,
                       range_unfit_is_shunned(replica, worker->store->config.node_id));
    const bool can_yield = are_minority(replica, voters.drained | voters.unfit | voters.suspect);
    raft_set_yielding(replica->raft, range_is_suspect(replica, worker->store->config.node_id) ||
                                         (worker->liveness->drained && can_yield));
}
