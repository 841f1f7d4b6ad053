/* The ready work of the Raft cores, of all touched ranges together.
 *
 * What a work holds goes three ways. Messages that promise nothing (a leader's appends and
 * heartbeats) leave at once, so that followers write while this node writes (thesis 10.2.1).
 * Entries and hard states go into the one log batch of the turn. Messages that promise something
 * (votes, append responses) wait in `works` until that batch is durable. Committed entries wait for
 * the apply round (apply.c).
 *
 * Order within one range. Its works become durable in the order they were taken: they are in one
 * batch, or in consecutive ones. A promise of a range with nothing unsynced leaves at once; as soon
 * as something of the range is unsynced, all its later promises wait behind it (`unsynced`).
 *
 * Which entries and hard states are written: raft/host/host.h.
 *
 * A snapshot is not written with the batch: its installation begins in range_ready_synced, after
 * everything that this range had in the batch is durable. It is an engine operation of its own,
 * beside the turns, that holds the log's restart, the hard state and the entries of the same work,
 * and ends some turns later with the release of that work. Until then the core stands still: no
 * other work is taken from it, no message and no tick reaches it. */
#include "range/worker/worker.h"

#include "base/assert.h"
#include "raft/slow_sync.h"
#include "range/metrics.h"
#include "storage/engine_impl.h"

static void send_messages(struct range_replica *replica, const struct raft_message *messages,
                          uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        range_outbox_add(replica, &messages[i]);
}

static void release(const struct range_work *work) {
    if (!work->replica) return; /* removed since */
    if (work->install)
        range_snapshot_install(work); /* releases it in the end */
    else
        range_work_release(work);
}

/* What of a ready work needs no disk. */
static void pass_on(struct range_replica *replica, const struct raft_ready *ready) {
    range_permit_review(replica);
    send_messages(replica, ready->messages, ready->message_count);
    for (uint32_t i = 0; i < ready->read_state_count; i++)
        range_read_indexed(replica, &ready->read_states[i]);
}

static void take_messages(struct range_replica *replica) {
    struct raft_ready ready;
    raft_ready_messages(replica->raft, &ready);
    pass_on(replica, &ready);
}

static void take_work(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    struct raft_ready ready;
    raft_set_cache_bytes_max(replica->raft, range_store_restoring(worker->store)
                                                ? RANGE_CACHE_RESTORING_BYTES_MAX
                                                : RANGE_CACHE_BYTES_MAX);
    raft_ready(replica->raft, &ready);
    pass_on(replica, &ready);
    struct range_work work = {.replica = replica,
                              .append = ready.append,
                              .messages = ready.messages_after_append,
                              .message_count = ready.message_after_append_count,
                              .must_sync = ready.must_sync,
                              .install = ready.snapshot != NULL};
    struct storage_batch *batch =
        work.install ? range_snapshot_stage(replica, ready.snapshot) : worker->log_batch;
    if (work.install) range_life_enter(replica, RANGE_INSTALLING);
    range_log_choose_rows(replica, &ready, worker->ready->work_count > 0 && !replica->unsynced);
    replica->log_bytes += raft_host_put_work(&replica->host, batch, &ready, &worker->scratch);
    if (ready.committed_count > 0) range_apply_add(replica, ready.committed, ready.committed_count);
    if (replica->unsynced || ready.must_sync || work.install)
        range_work_wait_for_sync(worker, &work);
    else
        release(&work);
    range_replica_follow_role(replica);
}

static void prefetch_touched(const struct range_worker *worker, const struct list_node *next) {
    if (next == &worker->touched) return;
    range_prefetch_lists(CONTAINER_OF(next, struct range_replica, in_touched));
    const struct list_node *second = next->next;
    if (second == &worker->touched) return;
    const struct range_replica *replica = CONTAINER_OF(second, struct range_replica, in_touched);
    range_prefetch_replica(replica);
    range_prefetch_core(replica);
}

/* Takes what is ready, until every touched range is quiet or has had its share of the turn. */
void range_ready_take(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->touched) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_touched);
        if (!replica->raft) {
            list_remove(node);
            continue;
        }
        prefetch_touched(worker, node_next);
        for (uint32_t i = 0; i < RANGE_READY_ROUNDS_MAX; i++) {
            if (replica->life == RANGE_INSTALLING || !raft_has_ready(replica->raft)) break;
            if (worker->long_sync->exclusive) {
                take_messages(replica);
                break;
            }
            if (replica->snapshots->receive && !range_snapshot_has_way(replica)) break;
            take_work(replica);
        }
        range_permit_review(replica);
        range_replica_follow_quiet(replica);
        range_status_stale(replica);
        /* A snapshot may have ended the neighbour that came next, and taken it off this list. */
        if (node_next != &worker->touched) node_next = node->next;
        /* One that installs a snapshot is touched when it is in. */
        if (replica->life == RANGE_INSTALLING || !raft_has_ready(replica->raft)) list_remove(node);
    }
}

static void prefetch_works(const struct range_worker *worker, uint32_t at) {
    const struct range_work *works = worker->ready->works;
    if (at + 4 < worker->ready->work_count && works[at + 4].replica) {
        range_prefetch_replica(works[at + 4].replica);
        range_prefetch_core(works[at + 4].replica);
    }
    if (at + 2 < worker->ready->work_count && works[at + 2].replica)
        range_prefetch_lists(works[at + 2].replica);
}

/* A work that came after the batch was sealed goes on waiting if it has written something, and so
 * do the later works of its range. */
void range_ready_synced(struct range_worker *worker) {
    struct range_worker_ready *ready = worker->ready;
    /* Releasing takes no new ready work, so nothing is added to the array meanwhile. */
    uint32_t count = ready->work_count, kept = 0;
    for (uint32_t i = 0; i < count; i++)
        if (ready->works[i].replica) ready->works[i].replica->unsynced = false;
    for (uint32_t i = 0; i < count; i++) {
        struct range_work work = ready->works[i];
        prefetch_works(worker, i);
        if (i >= ready->sealed_count && work.replica &&
            (work.must_sync || work.install || work.replica->unsynced)) {
            work.replica->unsynced = true;
            ready->works[kept++] = work;
        } else {
            release(&work);
        }
    }
    ASSERT_CMP(ready->work_count, ==, count);
    ready->work_count = kept;
    ready->sealed_count = 0;
}
