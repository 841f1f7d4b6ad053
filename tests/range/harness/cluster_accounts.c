#include "tests/range/harness/cluster_accounts.h"

#include "base/assert.h"
#include "range/worker/worker.h"

static struct range_pending *pending_at(const struct range_worker *worker, size_t i) {
    return CONTAINER_OF(worker->clients->deadlines.entries[i].node, struct range_pending, deadline);
}

static void count_overdue_waiters(const struct range_worker *worker, int32_t refs) {
    LIST_FOR_EACH (node, &worker->all) {
        const struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_all);
        for (uint32_t i = 0; i < replica->expiring->waiter_count; i++)
            replica->expiring->waiters[i].client->refs += (uint32_t)refs;
    }
}

/* Takes the references of all pending requests away, finds none left, and gives them back. */
static void check_references(struct range_worker *worker) {
    struct range_worker_clients *clients = worker->clients;
    size_t held_bytes = 0;
    for (size_t i = 0; i < clients->deadlines.count; i++) {
        const struct range_pending *pending = pending_at(worker, i);
        pending->client->refs--;
        if (pending->frame && --pending->frame->refs == 0 && pending->frame->session)
            held_bytes += pending->frame->link.bytes;
    }
    count_overdue_waiters(worker, -1);
    ASSERT_CMP(clients->held_bytes, ==, held_bytes);
    for (struct idmap_node *node = NULL; (node = idmap_next(&clients->by_session, node));)
        ASSERT_CMP(CONTAINER_OF(node, struct range_client, by_session)->refs, ==, 0);
    count_overdue_waiters(worker, 1);
    for (size_t i = 0; i < clients->deadlines.count; i++)
        ASSERT(!pending_at(worker, i)->frame || pending_at(worker, i)->frame->refs == 0);
    for (size_t i = 0; i < clients->deadlines.count; i++) {
        const struct range_pending *pending = pending_at(worker, i);
        pending->client->refs++;
        if (pending->frame) pending->frame->refs++;
    }
}

static void check_pendings(const struct range_worker *worker) {
    uint32_t watches = 0, lock_waits = 0;
    size_t wait_bytes = 0;
    for (size_t i = 0; i < worker->clients->deadlines.count; i++) {
        const struct range_pending *pending = pending_at(worker, i);
        const struct range_replica *replica = pending->replica;
        ASSERT(replica->worker == worker && replica->raft && !list_empty(&pending->link));
        ASSERT(!range_pending_in_log(pending) || !pending->frame);
        ASSERT((pending->lock != NULL) == (pending->state >= RANGE_PENDING_LOCKED_COMMAND));
        ASSERT(pending->frame || !pending->bytes.data); /* what it borrows is kept */
        ASSERT(list_empty(&replica->lock_waits->behind_locks.requests) ||
               !list_empty(&replica->lock_waits->behind_locks.in_worker));
        ASSERT(list_empty(&replica->lock_waits->behind_claims.requests) ||
               !list_empty(&replica->lock_waits->behind_claims.in_worker));
        watches += pending->state == RANGE_PENDING_WATCH;
        lock_waits += pending->lock != NULL;
        if (pending->state == RANGE_PENDING_LOCKED_COMMAND) wait_bytes += pending->bytes.len;
    }
    ASSERT_CMP(worker->clients->watch_count, ==, watches);
    ASSERT_CMP(worker->clients->lock_wait_count, ==, lock_waits);
    ASSERT_CMP(worker->clients->lock_wait_bytes, ==, wait_bytes);
    ASSERT((worker->clients->free_count == 0) == (worker->clients->free_pendings == NULL));
}

/* Nothing that was said stays behind, nor does a session that nothing is under way of. */
static void check_flushed(const struct range_worker *worker) {
    for (struct idmap_node *node = NULL; (node = idmap_next(&worker->clients->by_session, node));) {
        const struct range_client *client = CONTAINER_OF(node, struct range_client, by_session);
        ASSERT(client->frame.len == 0 && (client->refs > 0 || !list_empty(&client->in_dirty)));
    }
    ASSERT(list_empty(&worker->outbox->dirty) && list_empty(&worker->report->stale));
    ASSERT_CMP(storage_batch_count(worker->apply.batch), ==, 0);
    ASSERT(worker->ready->work_count == 0 || worker->log_needs_sync);
}

static void check_oracle(const struct range_worker *worker) {
    ASSERT_CMP(worker->oracle.asked - worker->oracle.answered, <=, RANGE_ORACLE_ASKS_MAX);
    ASSERT(worker->oracle.answered < worker->oracle.asked || !worker->oracle.time_wanted);
    LIST_FOR_EACH (node, &worker->reads->timed) {
        const struct range_pending *pending = range_pending_of(node);
        ASSERT(pending->replica->worker == worker && pending->replica->leads);
        ASSERT_CMP(pending->answer, <=, worker->oracle.asked + worker->oracle.time_wanted);
    }
}

/* No wake-up is lost. */
static void check_woken(const struct range_replica *replica) {
    ASSERT(!raft_has_ready(replica->raft) || !list_empty(&replica->in_touched));
    ASSERT(!replica->unsynced || replica->worker->ready->work_count > 0);
    LIST_FOR_EACH (node, &replica->reads->indexed)
        ASSERT(replica->worker->reads->left ||
               range_pending_of(node)->index > replica->applied.applied.index);
    const struct range_replica_watches *watches = replica->watches;
    ASSERT((list_empty(&watches->arrived) && list_empty(&watches->due)) ||
           (replica->leads && !list_empty(&watches->in_changed)));
    ASSERT(list_empty(&watches->ahead) || replica->leads);
    ASSERT(list_empty(&watches->asleep) == (!watches->index.root && !watches->exporting.root));
    LIST_FOR_EACH (node, &watches->asleep)
        ASSERT(replica->leads && replica->life == RANGE_ACTIVE && range_pending_of(node)->sleeper);
    LIST_FOR_EACH (node, &replica->admin->requests)
        ASSERT_CMP(range_pending_of(node)->id.index, >, replica->applied.applied.index);
}

/* History is looked after by the leader, and the engine gets to hear of the safe point. */
static void check_forgetting(const struct range_replica *replica) {
    const struct range_replica_forgetting *forgetting = replica->forgetting;
    uint64_t safe_point = replica->range_state.safe_point;
    if (!replica->leads)
        ASSERT(list_empty(&forgetting->in_due));
    else if (replica->applied.last_commit_ts > safe_point)
        ASSERT(!list_empty(&forgetting->in_due));
    ASSERT(replica->leads || (!forgetting->sweep_safe_point && !forgetting->proposed_index));
    ASSERT(forgetting->engine_safe_point == safe_point || !list_empty(&forgetting->in_publishing));
    ASSERT_CMP(forgetting->engine_safe_point, <=, safe_point);
    ASSERT_CMP(replica->range_state.swept, <=, safe_point);
    ASSERT_CMP(safe_point, <=, replica->applied.last_commit_ts);
}

/* A list of the worker has none but its own replicas, and none that has left. */
static void check_members(const struct range_worker *worker, const struct list_node *list,
                          size_t offset) {
    LIST_FOR_EACH (node, list) {
        const struct range_whole_replica *whole = (const void *)((const char *)node - offset);
        const struct range_replica *replica = &whole->shared;
        ASSERT(node->next->prev == node && replica->worker == worker && replica->raft);
    }
}

#define CHECK_MEMBERS(worker, list, link) \
    check_members(worker, &(worker)->list, offsetof(struct range_whole_replica, link))

void cluster_check_accounts(struct range_worker *worker) {
    check_references(worker);
    check_pendings(worker);
    check_flushed(worker);
    check_oracle(worker);
    CHECK_MEMBERS(worker, awake, shared.in_awake);
    CHECK_MEMBERS(worker, commands->waiting, commands.in_waiting);
    CHECK_MEMBERS(worker, reads->reading, reads.in_reading);
    CHECK_MEMBERS(worker, watches->changed, watches.in_changed);
    CHECK_MEMBERS(worker, lock_waits->behind_locks, lock_waits.behind_locks.in_worker);
    CHECK_MEMBERS(worker, liveness->waking, waking.in_waking);
    CHECK_MEMBERS(worker, forgetting->due, forgetting.in_due);
    CHECK_MEMBERS(worker, forgetting->busy, forgetting.in_due);
    CHECK_MEMBERS(worker, forgetting->unsynced, forgetting.in_publishing);
    CHECK_MEMBERS(worker, forgetting->synced, forgetting.in_publishing);
    LIST_FOR_EACH (node, &worker->all) {
        const struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_all);
        if (replica->life != RANGE_ACTIVE) continue;
        check_woken(replica);
        check_forgetting(replica);
    }
}

uint32_t cluster_count_calls(struct slice frame) {
    struct decoder calls;
    struct slice call;
    uint32_t count = 0;
    ASSERT(range_frame_open(frame, &calls) == STATUS_OK);
    while (range_frame_next(&calls, &call))
        count++;
    return count;
}

bool cluster_mailboxes_empty(struct range_store *store) {
    for (uint32_t i = 0; i < store->worker_count; i++)
        if (atomic_load(&store->workers[i]->queued) > 0) return false;
    return true;
}
