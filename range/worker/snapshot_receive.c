/* Receiving snapshots: stage, step, install.
 *
 *   header    checked against this replica; an ingest is opened, nothing visible changes
 *   chunks    in sequence; checked and staged beside the turns (background.c), each acknowledged
 *             with the next one expected when that is done. The last one takes as long as the whole
 *             content takes to reach the disk
 *   complete  the MSG_SNAPSHOT of the header is stepped into the Raft core
 *   ready     the core wants it (range_snapshot_stage), or does not need it any more
 *             (range_snapshot_drop_unneeded)
 *   install   after the log batch is durable: the range's content, log, hard state, apply state and
 *             replica record change in one atomic engine operation, beside the turns again. Until
 *             it is read back nobody else writes to any of them: the replica is INSTALLING
 *
 * A replica that joins the range begins here (birth): nothing of it exists until the last chunk has
 * arrived, when the same atomic operation makes it. No core has to be asked, there is none. Its
 * node may have voted for it (ballot.c): once the replica is CREATING it does so no more, and the
 * installation begins when the last vote, which it takes over, is durable.
 *
 * One that stays silent for RANGE_SNAPSHOT_ABANDON_US, or is of no use any more, is dropped with
 * what was staged. It stays in the list, without a replica, until the files are gone. */
#include "range/worker/worker.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "raft/message_codec.h"
#include "range/formats/snapshot.h"
#include "range/import/import.h"
#include "range/metrics.h"
#include "storage/engine_impl.h"
#include "txn/evaluate.h"

/* ---- header ---- */

/* One that has slept through a split gets less than it holds. The rest goes with its installation,
 * and is free for the snapshot of the right half. One that has slept through a merge gets more:
 * what is in the way are replicas of ranges that are no more, and goes, too (absorb.c). */
static enum range_snapshot_verdict judge_span(struct range_worker *worker,
                                              const struct range_descriptor *descriptor) {
    enum status status = range_absorb_judge(worker, descriptor);
    if (status == STATUS_BUSY) return RANGE_SNAPSHOT_BUSY;
    return status == STATUS_OK ? RANGE_SNAPSHOT_CONTINUE : RANGE_SNAPSHOT_REFUSED;
}

/* The header and the Raft message in it speak of the same snapshot, in which this node has the
 * replica that it is sent to. */
static bool coherent(const struct range_worker *worker, const struct range_snapshot_frame *frame,
                     const struct range_snapshot_header *header,
                     const struct raft_message *message) {
    const struct range_replica_ref *own =
        range_descriptor_on_node(&header->descriptor, worker->store->config.node_id);
    if (message->kind != RAFT_MSG_SNAPSHOT || !message->snapshot || message->term == 0)
        return false;
    if (header->descriptor.range_id != frame->range_id) return false;
    if (!own || own->replica_id != message->to) return false;
    struct raft_conf_state conf = range_conf_from_descriptor(&header->descriptor);
    return range_conf_equal(&conf, &message->snapshot->conf) &&
           message->snapshot->id.index == header->state.applied.index &&
           message->snapshot->id.term == header->state.applied.term &&
           header->state.applied.index > 0 && message->term >= header->state.applied.term;
}

static void open_receive(struct range_worker *worker, struct range_replica *replica,
                         const struct range_snapshot_frame *frame,
                         const struct range_snapshot_header *header, uint64_t term,
                         struct storage_ingest *ingest) {
    struct range_snapshot_receive *receive = MEMORY_NEW(struct range_snapshot_receive);
    receive->worker = worker;
    receive->replica = replica;
    receive->range_id = frame->range_id;
    receive->snapshot_id = frame->snapshot_id;
    receive->from_node = header->from_node;
    receive->term = term;
    receive->state = header->state;
    receive->range_state = header->range_state;
    range_descriptor_copy(&receive->descriptor, &header->descriptor);
    receive->raft_message = buf_from_slice(header->raft_message);
    range_snapshot_writer_init(&receive->writer, ingest, &header->descriptor);
    receive->staged = 1;
    receive->heard_us = worker->now_us;
    list_push_back(&worker->snapshots->receives, &receive->link);
    worker->snapshots->receive_count++;
    if (replica) replica->snapshots->receive = receive;
}

/* An older one, if there is, was given up by its sender and dropped before. */
static enum range_snapshot_verdict begin_receive(struct range_worker *worker,
                                                 struct range_replica *replica,
                                                 const struct range_snapshot_frame *frame,
                                                 const struct range_snapshot_header *header,
                                                 uint64_t term) {
    const bool full = worker->room.room != RANGE_ROOM_ROOMY;
    const uint64_t bytes_max = full && replica ? range_shrink_bytes_max(replica) : 0;
    if (worker->snapshots->receive_count >=
            range_limit(worker->store->config.snapshots_max, RANGE_SNAPSHOT_RECEIVES_MAX) ||
        (full && bytes_max == 0))
        return RANGE_SNAPSHOT_BUSY;
    struct storage_ingest *ingest = NULL;
    enum status status = storage_ingest_new(worker->store->engine, &ingest);
    if (status == STATUS_BUSY) return RANGE_SNAPSHOT_BUSY;
    if (status != STATUS_OK)
        range_worker_fatal(worker, "staging of a snapshot", frame->range_id, status);
    open_receive(worker, replica, frame, header, term, ingest);
    if (replica) replica->snapshots->receive->bytes_max = bytes_max;
    return RANGE_SNAPSHOT_CONTINUE;
}

/* Steps the header's message; the core decides what it means. */
static bool step_raft_message(struct range_replica *replica, struct slice bytes) {
    struct raft_message message;
    struct decoder in = decoder_make(bytes);
    arena_reset(&replica->worker->arena);
    if (raft_decode_message(&in, &replica->worker->arena, &message) != STATUS_OK) return false;
    range_replica_touch(replica);
    enum status status = raft_step(replica->raft, &message);
    raft_message_done(&message);
    range_replica_follow_role(replica);
    return status == STATUS_OK;
}

static enum range_snapshot_verdict judge_for_replica(struct range_replica *replica,
                                                     const struct range_snapshot_frame *frame,
                                                     const struct range_snapshot_header *header,
                                                     const struct raft_message *message) {
    if (message->to != replica->replica_id || message->term < raft_term(replica->raft))
        return RANGE_SNAPSHOT_REFUSED;
    /* One that was promised to the core whole is not to be taken from under it. */
    if (replica->life == RANGE_INSTALLING ||
        (replica->snapshots->receive && replica->snapshots->receive->complete))
        return RANGE_SNAPSHOT_BUSY;
    if (header->state.applied.index <= raft_commit_index(replica->raft))
        /* Not needed: the core answers it with where this replica really is. */
        return step_raft_message(replica, header->raft_message) ? RANGE_SNAPSHOT_INSTALLED
                                                                : RANGE_SNAPSHOT_REFUSED;
    enum range_snapshot_verdict verdict = judge_span(replica->worker, &header->descriptor);
    if (verdict != RANGE_SNAPSHOT_CONTINUE) return verdict;
    range_snapshot_drop_receive(replica);
    return begin_receive(replica->worker, replica, frame, header, message->term);
}

/* For a range that has no replica here, or had one under a lower id. */
static enum range_snapshot_verdict judge_birth(struct range_worker *worker,
                                               const struct range_snapshot_frame *frame,
                                               const struct range_snapshot_header *header,
                                               const struct raft_message *message) {
    const struct range_replica *held = range_worker_find_any(worker, frame->range_id);
    if (held && held->life != RANGE_TOMBSTONE) return RANGE_SNAPSHOT_BUSY; /* not for long */
    if (held && message->to <= held->replica_id) return RANGE_SNAPSHOT_REFUSED;
    range_snapshot_drop_birth(worker, frame->range_id);
    uint64_t holder;
    struct range_spans *spans = worker->store->spans;
    /* A parent that is yet to apply the split, a removed replica whose rows are being deleted, or
     * this very range, which a split gives to another worker just now. Or one that nobody has told
     * yet that its range is no more. */
    if (!range_spans_take(spans, frame->range_id, slice_from_buf(&header->descriptor.start),
                          slice_from_buf(&header->descriptor.end), &holder)) {
        range_inbox_overlapped(worker->store, holder, &header->descriptor);
        return RANGE_SNAPSHOT_REFUSED;
    }
    enum range_snapshot_verdict verdict = begin_receive(worker, NULL, frame, header, message->term);
    if (verdict != RANGE_SNAPSHOT_CONTINUE) range_spans_release(spans, frame->range_id);
    return verdict;
}

static enum range_snapshot_verdict judge_header(struct range_worker *worker,
                                                struct range_replica *replica,
                                                const struct range_snapshot_frame *frame,
                                                const struct range_snapshot_header *header) {
    struct raft_message message;
    struct decoder in = decoder_make(header->raft_message);
    enum range_snapshot_verdict verdict = RANGE_SNAPSHOT_REFUSED;
    arena_reset(&worker->arena);
    if (raft_decode_message(&in, &worker->arena, &message) != STATUS_OK) return verdict;
    if (!decoder_finished(&in) || !coherent(worker, frame, header, &message))
        verdict = RANGE_SNAPSHOT_REFUSED;
    else if (replica)
        verdict = judge_for_replica(replica, frame, header, &message);
    else
        verdict = judge_birth(worker, frame, header, &message);
    raft_message_done(&message);
    return verdict;
}

static void take_header(struct range_worker *worker, struct range_replica *replica,
                        uint64_t from_node, const struct range_snapshot_frame *frame) {
    struct range_snapshot_receive *receive =
        replica ? replica->snapshots->receive : range_incoming_find_birth(worker, frame->range_id);
    if (receive && receive->snapshot_id == frame->snapshot_id) { /* sent again */
        /* One that is complete is answered when it is installed: were its last chunk acknowledged
         * before, and that answer lost, its sender would have nothing left to ask with. */
        if (!receive->complete)
            range_incoming_answer_frame(worker, from_node, frame, receive->staged,
                                        RANGE_SNAPSHOT_CONTINUE);
        return;
    }
    if (replica && replica->snapshots->finished == frame->snapshot_id) {
        range_incoming_answer_frame(worker, from_node, frame, 0, RANGE_SNAPSHOT_INSTALLED);
        return;
    }
    struct range_snapshot_header header;
    enum range_snapshot_verdict verdict = RANGE_SNAPSHOT_REFUSED;
    if (range_snapshot_decode_header(frame->body, &header) == STATUS_OK) {
        if (header.from_node == from_node) verdict = judge_header(worker, replica, frame, &header);
        range_descriptor_done(&header.descriptor);
    }
    range_incoming_answer_frame(worker, from_node, frame,
                                verdict == RANGE_SNAPSHOT_CONTINUE ? 1 : 0, verdict);
}

/* ---- chunks ---- */

static void refuse(struct range_snapshot_receive *receive) {
    log_warn("range_snapshot_refused",
             "node=%" PRIu64 " range=%" PRIu64 " from_node=%" PRIu64 " sequence=%" PRIu64,
             receive->worker->store->config.node_id, receive->range_id, receive->from_node,
             receive->staged);
    range_incoming_answer(receive, RANGE_SNAPSHOT_REFUSED);
    range_incoming_end(receive);
}

static void stage_chunks(struct range_job *job) {
    struct range_snapshot_receive *receive = range_incoming_of_job(job);
    for (uint32_t i = 0; i < receive->staging_count && !receive->damaged; i++) {
        enum status status =
            range_snapshot_writer_take(&receive->writer, slice_from_buf(&receive->staging[i]));
        if (status != STATUS_OK && status != STATUS_INVALID)
            range_worker_fatal(receive->worker, "staging of a snapshot", receive->range_id, status);
        receive->damaged = status == STATUS_INVALID;
    }
}

static void give_birth(struct range_snapshot_receive *receive);

/* All of it has arrived, and is on the disk. */
static void complete(struct range_snapshot_receive *receive) {
    receive->complete = true;
    if (!receive->replica)
        give_birth(receive);
    else if (!step_raft_message(receive->replica, slice_from_buf(&receive->raft_message)))
        refuse(receive);
    else if (raft_snapshot_waits(receive->replica->raft))
        /* The core has the snapshot's configuration already, and the installation may wait for a
         * long sync or a neighbour. No older entry may be applied meanwhile. */
        range_apply_skip(receive->replica);
}

static void stage_arrived(struct range_snapshot_receive *receive);

static void chunks_staged(struct range_job *job) {
    struct range_snapshot_receive *receive = range_incoming_of_job(job);
    if (receive->dropped) {
        range_incoming_discard(receive);
        return;
    }
    receive->staged += receive->staging_count;
    receive->staging_count = 0;
    if (receive->damaged) {
        refuse(receive);
    } else if (range_shrink_is_in_vain(receive)) {
        range_incoming_refuse_for_room(receive);
    } else if (receive->writer.whole) {
        complete(receive);
    } else {
        range_incoming_answer(receive, RANGE_SNAPSHOT_CONTINUE);
        stage_arrived(receive);
    }
}

static void stage_arrived(struct range_snapshot_receive *receive) {
    if (receive->job.busy || receive->arrived_count == 0) return;
    for (uint32_t i = 0; i < receive->arrived_count; i++) {
        struct buf body = receive->arrived[i];
        receive->arrived[i] = receive->staging[i];
        receive->staging[i] = body;
    }
    receive->staging_count = receive->arrived_count;
    receive->arrived_count = 0;
    range_background_submit(receive->worker, &receive->job, stage_chunks, chunks_staged);
}

/* ---- birth ---- */

/* The tombstone of an earlier replica is overwritten by the record of this one. */
static struct range_replica *make_replica(struct range_snapshot_receive *receive,
                                          const struct raft_message *message) {
    struct range_replica *tombstone = range_worker_find_any(receive->worker, receive->range_id);
    struct range_replica_record record = {.replica_id = message->to,
                                          .descriptor = receive->descriptor,
                                          .conf = message->snapshot->conf,
                                          .range_state = receive->range_state};
    ASSERT(!tombstone || tombstone->life == RANGE_TOMBSTONE);
    if (tombstone) range_replica_free(tombstone);
    struct range_replica *replica = range_replica_new(receive->worker, &record);
    replica->applied = receive->state;
    replica->snapshots->finished = receive->snapshot_id;
    return replica;
}

static void install(struct range_job *job) {
    struct range_snapshot_receive *receive = range_incoming_of_job(job);
    enum status status = range_snapshot_install_checked(receive);
    if (status != STATUS_OK)
        range_worker_fatal(receive->worker, "installation of a snapshot", receive->range_id,
                           status);
}

static void note_installed(const struct range_snapshot_receive *receive, bool birth) {
    txn_apply_forget(receive->worker->apply.txn);
    range_lock_reload(receive->worker, &receive->descriptor);
    metric_add(&metric_range_snapshots_installed_total, 1);
    log_info("range_snapshot_installed",
             "node=%" PRIu64 " range=%" PRIu64 " index=%" PRIu64 " birth=%d",
             receive->worker->store->config.node_id, receive->range_id,
             receive->state.applied.index, birth);
}

/* The replica takes part from now on, and its core answers the leader. */
static void born(struct range_job *job) {
    struct range_snapshot_receive *receive = range_incoming_of_job(job);
    struct range_replica *replica = range_worker_find_any(receive->worker, receive->range_id);
    ASSERT(replica && replica->life == RANGE_CREATING);
    note_installed(receive, true);
    range_replica_activate(replica, &receive->hard_state, false);
    range_size_received(replica, receive->writer.row_bytes);
    if (!step_raft_message(replica, slice_from_buf(&receive->raft_message)))
        log_warn("range_birth_unanswered", "%s", replica->log_prefix); /* it will be probed */
    range_incoming_answer(receive, RANGE_SNAPSHOT_INSTALLED);
    range_step_early(receive->worker, receive->range_id);
    range_incoming_end(receive);
}

void range_snapshot_synced(struct range_worker *worker) {
    LIST_FOR_EACH (node, &worker->snapshots->receives) {
        struct range_snapshot_receive *receive = range_incoming_of(node);
        if (!receive->waits_for_batch) continue;
        receive->waits_for_batch = false;
        range_background_submit(worker, &receive->job, install, born);
    }
}

/* The replica comes into being; until that is durable it takes part in nothing. */
static void give_birth(struct range_snapshot_receive *receive) {
    struct range_worker *worker = receive->worker;
    struct raft_message message;
    struct decoder in = decoder_make(slice_from_buf(&receive->raft_message));
    arena_reset(&worker->arena);
    enum status status = raft_decode_message(&in, &worker->arena, &message);
    ASSERT(status == STATUS_OK); /* the header was judged by it */
    receive->hard_state =
        (struct raft_hard_state){.term = message.term, .commit = receive->state.applied.index};
    /* Or it has not voted. */
    (void)range_ballot_take_over(worker, receive->range_id, &receive->hard_state);
    struct range_replica *replica = make_replica(receive, &message);
    raft_message_done(&message);
    receive->born = true;
    receive->batch = storage_batch_new(worker->store->engine);
    range_replica_put_birth(replica, receive->batch, &receive->hard_state);
    receive->waits_for_batch = true;
    range_worker_require_sync(worker);
}

/* ---- taking chunks ---- */

static void take_next_chunk(struct range_snapshot_receive *receive, uint64_t from_node,
                            const struct range_snapshot_frame *frame) {
    receive->heard_us = receive->worker->now_us;
    uint64_t expected = receive->staged + receive->staging_count + receive->arrived_count;
    if (receive->complete) {
        /* Reading a large range back takes longer than a sender bears silence. It would then stop
         * keeping the log, and the replica would need another snapshot at once. */
        range_incoming_answer(receive, RANGE_SNAPSHOT_BUSY);
    } else if (frame->sequence == expected && receive->arrived_count < RANGE_SNAPSHOT_WINDOW) {
        buf_assign(&receive->arrived[receive->arrived_count++], frame->body);
        stage_arrived(receive);
    } else { /* sent again, or too early: its sender hears that somebody is here */
        range_incoming_answer_frame(receive->worker, from_node, frame, receive->staged,
                                    RANGE_SNAPSHOT_CONTINUE);
    }
}

static void take_any_chunk(struct range_worker *worker, struct range_replica *replica,
                           uint64_t from_node, const struct range_snapshot_frame *frame) {
    struct range_snapshot_receive *receive =
        replica ? replica->snapshots->receive : range_incoming_find_birth(worker, frame->range_id);
    if (receive && receive->snapshot_id == frame->snapshot_id) {
        take_next_chunk(receive, from_node, frame);
        return;
    }
    bool finished = replica && replica->snapshots->finished == frame->snapshot_id;
    range_incoming_answer_frame(worker, from_node, frame, 0,
                                finished ? RANGE_SNAPSHOT_INSTALLED : RANGE_SNAPSHOT_UNKNOWN);
}

void range_snapshot_frame(struct range_worker *worker, uint64_t from_node, struct slice bytes) {
    struct range_snapshot_frame frame;
    if (range_snapshot_decode(bytes, &frame) != STATUS_OK) return; /* checked on arrival */
    struct range_replica *replica = range_worker_find(worker, frame.range_id);
    if (replica) raft_set_now(replica->raft, worker->now_us);
    if (frame.kind == RANGE_SNAPSHOT_HEADER) {
        take_header(worker, replica, from_node, &frame);
    } else if (frame.kind == RANGE_SNAPSHOT_CHUNK) {
        take_any_chunk(worker, replica, from_node, &frame);
    } else if (replica) {
        enum range_snapshot_verdict verdict;
        if (range_snapshot_decode_ack(frame.body, &verdict) == STATUS_OK)
            range_snapshot_acknowledged(replica, frame.snapshot_id, frame.sequence, verdict);
    }
}

/* ---- install ---- */

bool range_snapshot_has_way(struct range_replica *replica) {
    struct range_snapshot_receive *receive = replica->snapshots->receive;
    if (!raft_snapshot_waits(replica->raft)) return true;
    ASSERT(receive && receive->complete);
    if (!receive->batch) receive->batch = storage_batch_new(replica->worker->store->engine);
    return range_absorb_overlapped(replica->worker, &receive->descriptor, receive->batch);
}

struct storage_batch *range_snapshot_stage(struct range_replica *replica,
                                           const struct raft_snapshot *snapshot) {
    struct range_snapshot_receive *receive = replica->snapshots->receive;
    /* The core saw the snapshot only because the last chunk had arrived. */
    ASSERT(receive && receive->complete);
    ASSERT_CMP(snapshot->id.index, ==, receive->state.applied.index);
    ASSERT_CMP(snapshot->id.term, ==, receive->state.applied.term);
    ASSERT_CMP(snapshot->id.index, >, replica->applied.applied.index);
    range_apply_skip(replica);
    /* The row that it shares with others may be written anew before this is installed. */
    range_replica_put_apply_state(replica, replica->worker->log_batch, &replica->applied);
    if (!receive->batch) receive->batch = storage_batch_new(replica->worker->store->engine);
    receive->conf = snapshot->conf;
    range_log_unshare(replica);
    raft_log_reset(&replica->host.log, receive->batch, snapshot->id.index);
    replica->log_bytes = 0;
    return receive->batch;
}

/* What was proposed for positions inside the snapshot is decided, but not visible from here. So may
 * be commands of the entry behind it: a snapshot has what was applied, also in the middle of an
 * entry. (It may be the one that was proposed here: another leader's took its place in this log,
 * and was replaced by it once more.) */
static void settle_proposed(struct range_replica *replica, uint64_t index) {
    LIST_FOR_EACH_SAFE (node, &replica->commands->proposed) {
        struct range_pending *pending = range_pending_of(node);
        if (pending->id.index <= index + 1) range_pending_refuse(pending, RANGE_REPLY_UNKNOWN);
    }
}

/* What the replica consists of changes with what the engine holds. */
static void adopt(struct range_replica *replica, const struct range_snapshot_receive *receive) {
    struct range_descriptor before = {0};
    range_descriptor_copy(&before, &replica->descriptor);
    range_descriptor_copy(&replica->descriptor, &receive->descriptor);
    range_change_follow(replica, &before);
    replica->conf = receive->conf;
    replica->range_state = receive->range_state;
    replica->applied = receive->state;
    replica->apply.generation = 0;
    range_effects_forget(replica);
    range_forget_gained(replica);
    range_size_received(replica, receive->writer.row_bytes);
    range_compare_overtaken(replica);
    range_unfit_follow(replica);
    replica->applying->entry_commands = RANGE_ENTRY_APPLIED_UNKNOWN;
    range_descriptor_done(&before);
}

/* It holds what its descriptor says, and no more; whoever was in its way is no more. */
static void keep_span(const struct range_replica *replica) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    struct range_spans *spans = replica->worker->store->spans;
    uint64_t holder;
    while (!range_spans_change(spans, descriptor->range_id, slice_from_buf(&descriptor->start),
                               slice_from_buf(&descriptor->end), &holder))
        range_spans_release(spans, holder);
}

static void reach_to(struct buf *end, struct slice other) {
    bool further =
        end->len > 0 && (other.len == 0 || slice_compare(other, slice_from_buf(end)) > 0);
    if (further) buf_assign(end, other);
}

/* Where the last of those ends whose place the snapshot takes: the replica as it was, and whom
 * range_absorb_overlapped has ended. */
static void find_reach(const struct range_replica *replica, const struct range_descriptor *now,
                       struct buf *ret_end) {
    struct buf start = buf_from_slice(slice_from_buf(&now->start)), end = {0};
    buf_assign(ret_end, slice_from_buf(&replica->descriptor.end));
    reach_to(ret_end, slice_from_buf(&now->end));
    while (range_spans_other(replica->worker->store->spans, now->range_id, slice_from_buf(&start),
                             slice_from_buf(&now->end), &end) != 0) {
        reach_to(ret_end, slice_from_buf(&end));
        if (end.len == 0) break;
        buf_assign(&start, slice_from_buf(&end));
    }
    buf_done(&start);
    buf_done(&end);
}

/* Their rows went with the installation. To be called while those keys are still held. */
static void forget_locks_behind(const struct range_replica *replica,
                                const struct range_descriptor *kept) {
    struct range_descriptor behind = {.range_id = kept->range_id, .start = kept->end};
    find_reach(replica, kept, &behind.end);
    if (!slice_equal(slice_from_buf(&behind.start), slice_from_buf(&behind.end)))
        range_lock_reload(replica->worker, &behind);
    buf_done(&behind.end);
}

static void installed(struct range_job *job) {
    struct range_snapshot_receive *receive = range_incoming_of_job(job);
    struct range_replica *replica = receive->replica;
    struct range_work work = receive->work;
    forget_locks_behind(replica, &receive->descriptor);
    note_installed(receive, false);
    adopt(replica, receive);
    keep_span(replica);
    settle_proposed(replica, replica->applied.applied.index);
    range_life_enter(replica, RANGE_ACTIVE);
    range_merge_follow(replica);
    range_watch_changed(replica);
    range_lock_wait_look(replica);
    range_forget_follow(replica);
    range_import_tidy(replica);
    replica->snapshots->finished = receive->snapshot_id;
    range_incoming_answer(receive, RANGE_SNAPSHOT_INSTALLED);
    range_incoming_end(receive);
    range_work_release(&work);
}

/* What was held and the snapshot has not: it is not among the staged content's spans. */
static void put_rest_deletion(const struct range_descriptor *held,
                              const struct range_descriptor *kept, struct storage_batch *batch) {
    struct range_descriptor before = {.start = held->start, .end = kept->start};
    struct range_descriptor behind = {.start = kept->end, .end = held->end};
    if (!slice_equal(slice_from_buf(&held->start), slice_from_buf(&kept->start)))
        range_remove_put_rows_deletion(&before, batch);
    if (!slice_equal(slice_from_buf(&held->end), slice_from_buf(&kept->end)))
        range_remove_put_rows_deletion(&behind, batch);
}

void range_snapshot_install(const struct range_work *work) {
    struct range_replica *replica = work->replica;
    struct range_snapshot_receive *receive = replica->snapshots->receive;
    struct range_replica_record record = {.replica_id = replica->replica_id,
                                          .descriptor = receive->descriptor,
                                          .conf = receive->conf,
                                          .range_state = receive->range_state};
    ASSERT(replica->life == RANGE_INSTALLING);
    range_replica_put_apply_state(replica, receive->batch, &receive->state);
    range_replica_record_put(&record, receive->batch);
    struct range_descriptor held = {.start = replica->descriptor.start};
    find_reach(replica, &receive->descriptor, &held.end);
    put_rest_deletion(&held, &receive->descriptor, receive->batch);
    buf_done(&held.end);
    range_positions_forget(replica);
    receive->work = *work;
    receive->work.install = false;
    range_background_submit(replica->worker, &receive->job, install, installed);
}
