/* Snapshots that could spread damage, or destroy the only intact copy of a range.
 *
 * A barred leader sends none (core/suspects.c). While the replicas differ, no leader sends one to a
 * voter, unless the range cannot commit without that voter. A learner has no copy to lose, and only
 * a person adds one to a damaged range. */
#include "range/snapshot/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "range/formats/verdict.h"

/* Longer than an election, or than a quick restart of another voter's node. */
#define STALL_US 10000000U

/* The core asks for the snapshot again at each of the follower's answers, so this looks often. */
static bool has_stalled(struct range_replica *replica) {
    struct range_withholding *withholding = &replica->snapshots->withholding;
    const uint64_t now_us = replica->worker->now_us;
    const uint64_t commit = raft_commit_index(replica->raft);
    if (commit == raft_last_id(replica->raft).index) return false;
    if (withholding->awaited_index != commit + 1) {
        withholding->awaited_index = commit + 1;
        withholding->awaited_us = now_us;
    }
    return now_us >= withholding->awaited_us + STALL_US;
}

static bool could_harm(struct range_replica *replica, const struct range_replica_ref *to) {
    if (range_replica_is_barred(replica)) return true;
    return range_compared_differ(&replica->range_state.compared) && to->role != RANGE_LEARNER &&
           !has_stalled(replica);
}

bool range_snapshot_is_withheld(struct range_replica *replica, uint64_t to_replica) {
    const struct range_replica_ref *to = range_descriptor_replica(&replica->descriptor, to_replica);
    if (!to || !could_harm(replica, to)) return false;
    struct range_withholding *withholding = &replica->snapshots->withholding;
    if (withholding->logged_term != replica->lead_term)
        log_warn("range_snapshot_withheld",
                 "%s to_node=%" PRIu64 " advice=\"run flotilla admin check --range %" PRIu64 "\"",
                 replica->log_prefix, to->node_id, range_replica_id(replica));
    withholding->logged_term = replica->lead_term;
    return true;
}
