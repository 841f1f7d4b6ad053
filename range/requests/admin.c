/* Admin commands on their way through the log: proposed by the leader, applied by their own files
 * (entry_kinds.c), answered here. */
#include "range/requests/internal.h"

#include "base/assert.h"

enum status range_admin_propose(struct range_replica *replica, enum range_entry_kind kind,
                                struct slice body, bool exclusive, struct raft_log_id *ret_id) {
    struct buf entry = {0};
    ASSERT(range_replica_may_propose(replica));
    if (replica->range_state.freeze.left_id != 0 && kind != RANGE_ENTRY_THAW) return STATUS_BUSY;
    range_entry_begin(&entry, kind, range_store_version(replica->worker->store));
    buf_append(&entry, body);
    struct payload *payload = payload_copy(slice_from_buf(&entry));
    buf_done(&entry);
    range_replica_touch(replica);
    enum status status = raft_propose(replica->raft, payload, ret_id);
    payload_unref(payload);
    if (status != STATUS_OK) return STATUS_BUSY;
    replica->admin_index = ret_id->index;
    if (exclusive) replica->exclusive_index = ret_id->index;
    return STATUS_OK;
}

void range_admin_follow(struct range_replica *replica) {
    if (!replica->apply.broadcast_commit) return;
    replica->apply.broadcast_commit = false;
    raft_tell_commit(replica->raft);
}

void range_admin_wait(struct range_pending *pending) {
    ASSERT(pending->state == RANGE_PENDING_ADMIN);
    list_push_back(&pending->replica->admin->requests, &pending->link);
    range_pending_release_frame(pending);
}

void range_admin_answer(struct range_replica *replica, struct raft_log_id id,
                        const struct range_reply *reply) {
    LIST_FOR_EACH_SAFE (node, &replica->admin->requests) {
        struct range_pending *pending = range_pending_of(node);
        if (pending->id.index != id.index || pending->id.term != id.term) continue;
        struct range_reply own = *reply;
        own.call_id = pending->call_id;
        range_client_reply(replica->worker, pending->client, &own);
        range_pending_free(pending);
    }
}

void range_admin_settle(struct range_replica *replica, struct raft_log_id applied) {
    LIST_FOR_EACH_SAFE (node, &replica->admin->requests) {
        struct range_pending *pending = range_pending_of(node);
        if (pending->id.index <= applied.index) range_pending_refuse(pending, RANGE_REPLY_BUSY);
    }
}

void range_admin_take_requests(struct range_replica *replica, struct raft_log_id id,
                               struct list_node *into) {
    LIST_FOR_EACH_SAFE (node, &replica->admin->requests) {
        struct range_pending *pending = range_pending_of(node);
        if (pending->id.index != id.index || pending->id.term != id.term) continue;
        list_remove(node);
        list_push_back(into, node);
    }
}

/* ---- with the life and the role of the replica ---- */

void range_admin_attach(struct range_replica *replica) {
    list_init(&replica->admin->requests);
}

void range_admin_lead(struct range_replica *replica) {
    replica->exclusive_index = 0;
    replica->admin_index = 0;
}

void range_admin_step_down(struct range_replica *replica) {
    range_pending_refuse_all(&replica->admin->requests, RANGE_REPLY_UNKNOWN);
}
