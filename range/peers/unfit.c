/* What a worker does about the nodes that placement has judged unfit (range/fitness.h).
 *
 *  U1  A voter is *shunned* if its node is unfit, and the range's unfit voters are a minority.
 *      Where most are unfit, nobody is shunned, so no range waits for a leader on that account.
 *  U2  A shunned replica hands the leadership to a fit one, for as long as it leads (transfer.c).
 *  U3  It ignores a transfer, and stands for election late. It does stand: its log may be needed.
 *  U4  No leader begins a transfer to a shunned replica, since writes wait while one fails.
 *
 * Nodes may hold different verdicts for a while. That costs a transfer, and never safety. */
#include "range/peers/internal.h"

#include "raft/reluctance.h"

/* Bits of the voters on the first `count` nodes of the verdict, by their places. */
static uint32_t voters_named(const struct range_replica *replica, uint32_t count) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    const uint64_t *node_ids = replica->worker->liveness->verdict.node_ids;
    uint32_t bits = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct range_replica_ref *ref = range_descriptor_on_node(descriptor, node_ids[i]);
        if (ref && range_replica_stays_voter(ref)) bits |= 1u << (ref - descriptor->replicas);
    }
    return bits;
}

struct range_unfit_voters range_unfit_voters(const struct range_replica *replica) {
    const struct range_unfit_nodes *verdict = &replica->worker->liveness->verdict;
    struct range_unfit_voters voters = {.unfit = voters_named(replica, verdict->count)};
    if (voters.unfit == 0) return voters;
    int all = 0;
    for (uint32_t i = 0; i < replica->descriptor.replica_count; i++)
        all += range_replica_stays_voter(&replica->descriptor.replicas[i]);
    voters.full = voters_named(replica, verdict->full_count);
    if (2 * __builtin_popcount(voters.unfit) < all) voters.shunned = voters.unfit;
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
    bool was_unfit = liveness->unfit;
    liveness->unfit = false;
    for (uint32_t i = 0; i < liveness->verdict.count; i++)
        if (liveness->verdict.node_ids[i] == node_id) liveness->unfit = true;
    if (!liveness->unfit && !was_unfit) return false;
    /* Transfers of that time say nothing about who would keep a leadership now. */
    if (!liveness->unfit && !worker->draining) range_transfer_forget_returns(worker);
    LIST_FOR_EACH (node, &worker->all)
        range_unfit_follow(CONTAINER_OF(node, struct range_replica, in_all));
    return liveness->unfit;
}

void range_unfit_follow(struct range_replica *replica) {
    uint64_t node_id = replica->worker->store->config.node_id;
    if (replica->raft) raft_set_reluctant(replica->raft, range_unfit_is_shunned(replica, node_id));
}
