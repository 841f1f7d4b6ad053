/* What must hold of a read that is answered as it arrives, under its leader's permit. */
#include <inttypes.h>

#include "tests/sim/rules/rules.h"
#include "txn/locks/locks.h"

static void check_lease(struct sim *sim, const struct sim_node *node,
                        const struct range_replica *replica) {
    const char *wrong = NULL;
    if (raft_lease_until_us(replica->raft) <= clock_monotonic_us(&node->host.clock))
        wrong = "it has no lease";
    else if (replica->exclusive_index > replica->applied.applied.index)
        wrong = "it has proposed to change its range";
    if (wrong)
        sim_broken(sim, "a permit lies within its lease", "node %u, range %" PRIu64 ": %s",
                   node->host.number, range_replica_id(replica), wrong);
}

/* The command that turns a lock into a version names no key, so it is not in flight. */
static void check_locks(struct sim *sim, const struct sim_node *node,
                        const struct range_replica *replica, const struct call_rules *call) {
    const struct txn_lock_filter filter = {.writes_only = true};
    struct decoder keys = decoder_make(slice_from_buf(&call->keys));
    struct arena arena = {0};
    struct txn_lock lock;
    while (decoder_left(&keys) > 0)
        if (txn_locks_find(replica->worker->locks, decode_bytes(&keys), &filter, &arena, &lock))
            sim_broken(sim, "a permit passes no lock", "node %u, range %" PRIu64, node->host.number,
                       range_replica_id(replica));
    arena_done(&arena);
}

void sim_rules_permitted(struct sim *sim, const struct sim_node *node,
                         const struct range_replica *replica, const struct call_rules *call,
                         const struct range_reply *reply) {
    sim->life.permitted_reads++;
    check_lease(sim, node, replica);
    check_locks(sim, node, replica, call);
    if (!range_store_takes_writes(node->store))
        sim_broken(sim, "only an open primary gives permits", "node %u", node->host.number);
    if (call->read_mode == RANGE_READ_AT &&
        reply->as_of < range_state_oldest_ts(&replica->range_state))
        sim_broken(sim, "a permit ends at the safe point", "node %u has read at %" PRIu64,
                   node->host.number, reply->as_of);
}
