/* Linearizable reads at a follower (thesis 6.4). It asks its leader for the commit index, once for
 * all reads that wait together (read_index.c), and serves them when it has applied that (read.c).
 *
 * Splits and merges need no rule of their own. Whatever takes keys from the range or brings it new
 * ones, a freeze included, is an entry that raises the span version before another range serves
 * those keys. So that entry lies at or below the index, and the read is refused when its turn
 * comes. A replica that is removed never applies the index, or refuses its reads as it goes.
 *
 * A follower waits for nothing else. Where it has no leader, meets a lock, or lacks the timestamp
 * of a snapshot, it answers NOT_LEADER, and the router takes the read to the leader. */
#include "range/read/internal.h"

#include "range/metrics.h"
#include "range/peers/peers.h"
#include "range/requests/requests.h"

bool range_read_follower_may_ask(const struct range_replica *replica) {
    /* The cluster may be a standby, which serves only snapshots. */
    return range_store_is_informed(replica->worker->store) && replica->life == RANGE_ACTIVE &&
           raft_leader(replica->raft) != RAFT_NO_REPLICA;
}

/* Under a lease the leader answers alone, as it does for its own reads. A quiet one leaves the
 * question to its core, which wakes: the follower is awake, and would miss its heartbeats. */
static bool answer_by_lease(struct range_replica *replica, const struct raft_message *question) {
    uint64_t index = 0;
    if (raft_quiet(replica->raft)) return false;
    if (question->context == 0 || !range_read_lease_index(replica, &index)) return false;
    range_outbox_add(replica, &(struct raft_message){.kind = RAFT_MSG_READ_INDEX_RESPONSE,
                                                     .from = replica->replica_id,
                                                     .to = question->from,
                                                     .term = replica->lead_term,
                                                     .context = question->context,
                                                     .log.index = index});
    return true;
}

bool range_read_follower_hear(struct range_replica *replica, const struct raft_message *message) {
    /* The core would pass a question on, as if from a node that its asker is not on. */
    if (message->kind == RAFT_MSG_READ_INDEX)
        return replica->leads && !answer_by_lease(replica, message);
    if (message->kind != RAFT_MSG_READ_INDEX_RESPONSE) return true;
    /* The answer may be for an earlier process of this node, and so older than the reads here. */
    if (replica->leads || !range_read_round_is_open(replica, message->context)) return false;
    /* A leader answers only once its commit index is at an entry of its own term. Without this,
     * the reads would wait for the next append or heartbeat to hear that it is committed. */
    raft_learn_commit(replica->raft,
                      (struct raft_log_id){.term = message->term, .index = message->log.index});
    metric_add(&metric_range_follower_read_rounds_total, 1);
    return true;
}
