/* What splits and removals must know of an unsafe recovery. It calls neither of them. */
#include "range/node/internal.h"

#include "raft/membership/force.h"

bool range_unsafe_recovery_pending(const struct range_replica *replica) {
    return raft_is_forced(replica->raft) ||
           range_fence_takes_majority(replica->worker->store->fence, &replica->descriptor);
}

bool range_unsafe_recovery_keeps(const struct range_replica *replica,
                                 const struct range_descriptor *newer) {
    for (uint32_t i = 0; i < newer->replica_count; i++)
        if (!range_fence_has(replica->worker->store->fence, newer->replicas[i].node_id))
            return false;
    return range_unsafe_recovery_pending(replica);
}

bool range_unsafe_recovery_concerns(const struct range_replica *replica) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    for (uint32_t i = 0; i < descriptor->replica_count; i++)
        if (range_fence_has(replica->worker->store->fence, descriptor->replicas[i].node_id))
            return true;
    return false;
}

bool range_unsafe_recovery_history_ts(struct range_worker *worker, uint64_t *ret_ts) {
    uint32_t count = atomic_load(&worker->store->fence->count);
    if (worker->fenced.count != count) {
        worker->fenced.count = count;
        worker->fenced.asked = worker->oracle.asked;
    }
    if (worker->oracle.newest_ask <= worker->fenced.asked) {
        worker->oracle.time_wanted = true;
        return false;
    }
    *ret_ts = worker->oracle.newest_ts;
    return true;
}
