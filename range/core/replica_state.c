/* What every part may ask of a replica, and the rows that hold its state. Calls none of them. */
#include "range/core/core.h"

#include "storage/engine_impl.h"

struct range_replica *range_worker_find_any(const struct range_worker *worker, uint64_t range_id) {
    struct idmap_node *node = idmap_get(&worker->ranges, range_id);
    return node ? CONTAINER_OF(node, struct range_replica, by_id) : NULL;
}

struct range_replica *range_worker_find(const struct range_worker *worker, uint64_t range_id) {
    struct range_replica *replica = range_worker_find_any(worker, range_id);
    return replica && replica->raft ? replica : NULL;
}

void range_replica_touch(struct range_replica *replica) {
    if (list_empty(&replica->in_touched))
        list_push_back(&replica->worker->touched, &replica->in_touched);
    if (replica->raft) raft_set_now(replica->raft, replica->worker->now_us);
}

bool range_replica_may_propose(const struct range_replica *replica) {
    return replica->leads && replica->applied.applied.term == replica->lead_term &&
           replica->exclusive_index <= replica->applied.applied.index &&
           !raft_conf_change_pending(replica->raft);
}

uint64_t range_replica_node_of(const struct range_replica *replica, uint64_t replica_id) {
    const struct range_replica_ref *known =
        range_descriptor_replica(&replica->descriptor, replica_id);
    if (known) return known->node_id;
    for (uint32_t i = 0; i < RANGE_PEER_CACHE_MAX; i++)
        if (replica->peer_cache[i].replica_id == replica_id) return replica->peer_cache[i].node_id;
    return 0;
}

void range_replica_note_peer(struct range_replica *replica, uint64_t replica_id, uint64_t node_id) {
    if (range_replica_node_of(replica, replica_id) != 0) return;
    replica->peer_cache[replica->peer_cache_at++ % RANGE_PEER_CACHE_MAX] =
        (struct range_replica_ref){.replica_id = replica_id, .node_id = node_id};
}

uint64_t range_replica_leader_node(const struct range_replica *replica) {
    if (!replica->raft) return 0;
    uint64_t node_id = range_replica_node_of(replica, raft_leader(replica->raft));
    /* Between handing over and hearing from the new leader, the likely one is a better hint than
     * none. */
    return node_id ? node_id : replica->offered_to_node;
}

void range_replica_put_record(const struct range_replica *replica, struct storage_batch *batch) {
    struct range_replica_record record = {.tombstone = replica->life >= RANGE_DELETING,
                                          .replica_id = replica->replica_id,
                                          .descriptor = replica->descriptor,
                                          .conf = replica->conf,
                                          .committed = replica->removed_at,
                                          .range_state = replica->range_state};
    range_replica_record_put(&record, batch);
}

void range_replica_put_apply_state(const struct range_replica *replica, struct storage_batch *batch,
                                   const struct range_apply_state *state) {
    struct buf *bytes = &replica->worker->scratch;
    buf_clear(bytes);
    range_apply_state_encode(bytes, state);
    raft_log_put_state(&replica->host.log, batch, RAFT_LOG_APPLY_STATE, slice_from_buf(bytes));
}

void range_replica_put_birth(struct range_replica *replica, struct storage_batch *batch,
                             const struct raft_hard_state *hard_state) {
    raft_host_put_birth(&replica->host, batch, hard_state);
    range_replica_put_apply_state(replica, batch, &replica->applied);
    range_replica_put_record(replica, batch);
}

uint64_t range_store_election_us(const struct range_store *store) {
    return store->config.election_ticks * store->config.tick_us;
}
