/* Ready work whose promises wait for the disk. */
#include "range/replica/internal.h"

#include "base/memory.h"
#include "range/metrics.h"

void range_work_wait_for_sync(struct range_worker *worker, const struct range_work *work) {
    MEMORY_RESERVE(worker->ready->works, worker->ready->work_cap, worker->ready->work_count + 1);
    worker->ready->works[worker->ready->work_count++] = *work;
    work->replica->unsynced = true;
    worker->log_needs_sync |= work->must_sync;
    if (work->install) range_worker_require_sync(worker);
}

void range_work_release(const struct range_work *work) {
    struct range_replica *replica = work->replica;
    range_replica_touch(replica);
    raft_append_done(replica->raft, &work->append);
    for (uint32_t i = 0; i < work->message_count; i++) {
        const struct raft_message *message = &work->messages[i];
        if (message->to != replica->replica_id) {
            range_outbox_add(replica, message);
        } else if (raft_step(replica->raft, message) != STATUS_OK) {
            /* Its own promise came too late: the term has moved on. */
            metric_add(&metric_range_raft_messages_dropped_total, 1);
        }
    }
    range_replica_follow_role(replica);
}

void range_work_detach(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    for (uint32_t i = 0; i < worker->ready->work_count; i++)
        if (worker->ready->works[i].replica == replica) worker->ready->works[i].replica = NULL;
}
