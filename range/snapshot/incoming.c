/* A snapshot that is coming in (snapshot_receive.c): what is kept of it, what its sender is
 * answered, and every way in which it ends. */
#include "range/snapshot/internal.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "range/node/node.h"

void range_incoming_answer_frame(struct range_worker *worker, uint64_t to_node,
                                 const struct range_snapshot_frame *frame, uint64_t next,
                                 enum range_snapshot_verdict verdict) {
    const struct range_transport *transport = &worker->store->transport;
    range_snapshot_encode_ack(&worker->scratch, frame->range_id, frame->snapshot_id, next, verdict);
    transport->send_snapshot(transport->ctx, to_node, slice_from_buf(&worker->scratch));
}

void range_incoming_answer(const struct range_snapshot_receive *receive,
                           enum range_snapshot_verdict verdict) {
    struct range_snapshot_frame frame = {.range_id = receive->range_id,
                                         .snapshot_id = receive->snapshot_id};
    range_incoming_answer_frame(receive->worker, receive->from_node, &frame, receive->staged,
                                verdict);
}

static void receive_free(struct range_snapshot_receive *receive) {
    range_background_forget(&receive->job);
    list_remove(&receive->link);
    receive->worker->snapshots->receive_count--;
    range_snapshot_writer_done(&receive->writer);
    storage_batch_free(receive->batch);
    range_descriptor_done(&receive->descriptor);
    for (uint32_t i = 0; i < RANGE_SNAPSHOT_WINDOW; i++) {
        buf_done(&receive->staging[i]);
        buf_done(&receive->arrived[i]);
    }
    buf_done(&receive->raft_message);
    memory_free(receive);
}

/* Removing the files takes a while, too. */
static void discard(struct range_job *job) {
    range_snapshot_writer_done(&range_incoming_of_job(job)->writer);
}

static void discarded(struct range_job *job) {
    receive_free(range_incoming_of_job(job));
}

void range_incoming_discard(struct range_snapshot_receive *receive) {
    range_background_submit(receive->worker, &receive->job, discard, discarded);
}

void range_incoming_end(struct range_snapshot_receive *receive) {
    ASSERT(!receive->dropped);
    if (!receive->replica && !receive->born)
        range_spans_release(receive->worker->store->spans, receive->range_id);
    if (receive->replica) receive->replica->snapshots->receive = NULL;
    receive->replica = NULL;
    receive->dropped = true;
    if (!receive->job.busy) range_incoming_discard(receive);
}

void range_snapshot_drop_receive(struct range_replica *replica) {
    if (replica->snapshots->receive) range_incoming_end(replica->snapshots->receive);
}

struct range_snapshot_receive *range_incoming_find_birth(struct range_worker *worker,
                                                         uint64_t range_id) {
    LIST_FOR_EACH (node, &worker->snapshots->receives) {
        struct range_snapshot_receive *receive = range_incoming_of(node);
        if (!receive->replica && !receive->dropped && receive->range_id == range_id) return receive;
    }
    return NULL;
}

void range_snapshot_drop_birth(struct range_worker *worker, uint64_t range_id) {
    struct range_snapshot_receive *receive = range_incoming_find_birth(worker, range_id);
    if (receive) range_incoming_end(receive);
}

void range_snapshot_free_receives(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->snapshots->receives)
        receive_free(range_incoming_of(node));
}

void range_incoming_refuse_for_room(struct range_snapshot_receive *receive) {
    log_warn("range_snapshot_no_room",
             "node=%" PRIu64 " range=%" PRIu64 " from_node=%" PRIu64 " next=%" PRIu64,
             receive->worker->store->config.node_id, receive->range_id, receive->from_node,
             receive->staged);
    range_incoming_answer(receive, RANGE_SNAPSHOT_REFUSED);
    range_incoming_end(receive);
}

void range_snapshot_refuse_staged(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->snapshots->receives) {
        struct range_snapshot_receive *receive = range_incoming_of(node);
        if (!receive->complete && !receive->dropped && receive->bytes_max == 0)
            range_incoming_refuse_for_room(receive);
    }
}

/* The core would ignore it: the replica has got there by the log, or has heard of a later leader.
 */
static bool is_pointless(const struct range_snapshot_receive *receive) {
    const struct range_replica *replica = receive->replica;
    return replica && (raft_commit_index(replica->raft) >= receive->state.applied.index ||
                       raft_term(replica->raft) > receive->term);
}

static void expire(struct range_snapshot_receive *receive) {
    struct range_worker *worker = receive->worker;
    if (is_pointless(receive)) {
        range_incoming_answer(receive, RANGE_SNAPSHOT_INSTALLED);
        range_incoming_end(receive);
    } else if (worker->now_us >= receive->heard_us + RANGE_SNAPSHOT_ABANDON_US) {
        log_warn("range_snapshot_abandoned",
                 "node=%" PRIu64 " range=%" PRIu64 " from_node=%" PRIu64 " next=%" PRIu64,
                 worker->store->config.node_id, receive->range_id, receive->from_node,
                 receive->staged);
        range_incoming_end(receive);
    }
}

void range_snapshot_expire_receives(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->snapshots->receives)
        if (!range_incoming_of(node)->complete && !range_incoming_of(node)->dropped)
            expire(range_incoming_of(node));
}

void range_snapshot_drop_unneeded(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->snapshots->receives) {
        struct range_snapshot_receive *receive = range_incoming_of(node);
        struct range_replica *replica = receive->replica;
        if (!replica || !receive->complete || replica->life == RANGE_INSTALLING ||
            raft_has_ready(replica->raft))
            continue;
        range_incoming_answer(receive, RANGE_SNAPSHOT_INSTALLED);
        range_snapshot_drop_receive(replica);
    }
}
