/* Ranges that go quiet between their writes.
 *
 * Where writes are spread over many ranges, heartbeats fill the gaps and outnumber the appends. So
 * a worker that leads many lets a range go quiet in place of its first heartbeat, and its own beats
 * carry the liveness (liveness.c). Beats renew no lease, so a range that is being read stays awake
 * for as long as ever.
 *
 * Such a range wakes again soon. A quiet replica therefore keeps its buffers for a while. */
#include "range/peers/internal.h"

#include "range/peers/peers.h"

void range_resting_offer(struct range_replica *replica) {
    uint32_t leads_min = replica->worker->store->config.resting_leads_min;
    if (leads_min > 0 && atomic_load(&replica->worker->leader_count) >= leads_min)
        raft_quiesce_early(replica->raft, RANGE_RESTING_UNREAD_US);
}

static void shrink(struct range_replica *replica) {
    if (raft_quiet(replica->raft) && !replica->unsynced && !raft_has_ready(replica->raft))
        raft_shrink(replica->raft);
}

void range_resting_begin(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    if (worker->store->config.resting_leads_min == 0) {
        shrink(replica);
    } else if (list_empty(&replica->waking->in_resting)) {
        replica->waking->shrink_us = worker->now_us + RANGE_RESTING_SHRINK_US;
        list_push_back(&worker->liveness->resting, &replica->waking->in_resting);
    }
}

void range_resting_tick(struct range_worker *worker) {
    struct list_node *resting = &worker->liveness->resting;
    for (uint32_t i = 0; i < RANGE_WAKES_PER_TICK && !list_empty(resting); i++) {
        struct range_replica *replica =
            RANGE_REPLICA_OF(resting->next, range_replica_waking, in_resting);
        if (worker->now_us < replica->waking->shrink_us) return;
        list_remove(&replica->waking->in_resting);
        shrink(replica);
    }
}
