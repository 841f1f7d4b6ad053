#include "range/worker/worker.h"

#include "base/memory.h"

/* Of the descriptor, what a range of so many replicas fills: a message is addressed by it. */
#define REPLICAS_FETCHED 3u

void range_prefetch_replica(const struct range_replica *replica) {
    memory_prefetch(CONTAINER_OF(replica, struct range_whole_replica, shared),
                    offsetof(struct range_whole_replica, shared.descriptor.replicas) +
                        REPLICAS_FETCHED * sizeof(struct range_replica_ref));
}

void range_prefetch_core(const struct range_replica *replica) {
    if (replica->raft) raft_prefetch(replica->raft);
}

void range_prefetch_lists(const struct range_replica *replica) {
    if (replica->raft) raft_prefetch_lists(replica->raft);
}

void range_prefetch_applying(const struct range_replica *replica) {
    memory_prefetch(&replica->range_state, offsetof(struct range_state, forgotten));
    memory_prefetch(replica->size, sizeof(*replica->size));
    memory_prefetch(replica->watches, sizeof(*replica->watches));
    memory_prefetch(replica->effects, sizeof(*replica->effects));
    memory_prefetch(replica->lock_waits, sizeof(*replica->lock_waits));
    memory_prefetch(replica->changes, sizeof(*replica->changes));
    memory_prefetch(replica->admin, sizeof(*replica->admin));
    memory_prefetch(replica->descriptor.start.data, 1);
    memory_prefetch(replica->descriptor.end.data, 1);
}
