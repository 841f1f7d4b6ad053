/* The left one of two ranges that are merged (merge.c) takes the right one's place.
 *
 * By its log: each replica waits until the right one beside it is as the FREEZE left it, and takes
 * over its keys, its last commit timestamp and its safe point, in one batch with its tombstone. The
 * right one's log is complete on each node by then, so nobody has to be asked for it.
 *
 * By a snapshot: who has slept through the merge gets what both had. Whatever other replicas hold
 * the snapshot's keys goes in the same operation, if the snapshot proves that their ranges are no
 * more: a range keeps its first key for life, so one whose first key is in a later span of another
 * range was absorbed. */
#include "range/replica/internal.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/numbers.h"
#include "range/formats/raft_frame.h"
#include "range/formats/verdict.h"
#include "range/metrics.h"
#include "range/node/node.h"
#include "storage/engine_impl.h"
#include "txn/evaluate.h"

/* ---- the right replica ---- */

/* Its log has all that it needs, but perhaps nobody is left who tells it that it is committed. */
static bool is_as_frozen(struct range_replica *right, struct raft_log_id freeze) {
    if (right->raft && right->applied.applied.index < freeze.index) {
        raft_learn_commit(right->raft, freeze);
        range_replica_touch(right);
    }
    return range_replica_is_idle(right) && right->applied.applied.index >= freeze.index;
}

/* It is removed, and its tombstone says where its keys are: with a range of which this
 * `epoch` is known. */
static void end_replica(struct range_replica *right, uint64_t left_id, struct range_epoch epoch,
                        struct storage_batch *batch) {
    range_positions_keep(right); /* should the batch with its tombstone not be written */
    range_log_unshare(right);
    raft_log_destroy(&right->host.log, batch);
    right->removed_at = right->applied.applied;
    range_replica_retire(right);
    right->descriptor.epoch.span_version = epoch.span_version;
    right->range_state = (struct range_state){.freeze = right->range_state.freeze};
    right->range_state.freeze.left_id = left_id;
    range_life_enter(right, RANGE_TOMBSTONE);
    range_owners_note_gone(right->worker->store->owners, range_replica_id(right),
                           right->replica_id);
    range_replica_put_record(right, batch);
}

/* ---- by the log ---- */

static void answer_requests(struct range_replica *left) {
    LIST_FOR_EACH_SAFE (node, &left->merges->requests) {
        struct range_pending *pending = range_pending_of(node);
        struct range_reply reply = {.call_id = pending->call_id,
                                    .code = RANGE_REPLY_OK,
                                    .kind = RANGE_MERGE,
                                    .descriptor = &left->descriptor};
        range_client_reply(left->worker, pending->client, &reply);
        range_pending_free(pending);
    }
}

static void take_over(struct range_replica *left, struct range_replica *right) {
    struct range_descriptor *descriptor = &left->descriptor;
    struct range_apply_state *state = &left->apply.state;
    descriptor->epoch.span_version =
        1 + max_u64(descriptor->epoch.span_version, right->descriptor.epoch.span_version);
    buf_assign(&descriptor->end, slice_from_buf(&right->descriptor.end));
    state->last_commit_ts = max_u64(state->last_commit_ts, right->applied.last_commit_ts);
    range_state_join_forgotten(&left->range_state, &right->range_state);
    left->range_state.safe_point =
        max_u64(left->range_state.safe_point, right->range_state.safe_point);
    if (right->range_state.swept < left->range_state.swept)
        left->range_state.swept = right->range_state.swept;
    (void)txn_expiry_raise(&left->range_state.expiry, right->range_state.expiry); /* saved below */
    left->range_state.history_ts =
        max_u64(left->range_state.history_ts, right->range_state.history_ts);
    range_locks_move(right, left->worker);
    range_forget_gained(left);
    left->range_state.cohesive |= right->range_state.cohesive;
    left->range_state.has_deadlines |= right->range_state.has_deadlines;
    range_size_merged(left, right);
    range_compared_join(&left->range_state.compared, &right->range_state.compared);
    left->range_state.merge = (struct range_merge){0};
    left->apply.generation = 0;
    left->apply.record_changed = true;
    left->apply.broadcast_commit = left->leads;
    range_spans_join(left->worker->store->spans, descriptor->range_id, range_replica_id(right));
    end_replica(right, descriptor->range_id, descriptor->epoch, left->worker->apply.batch);
}

void range_absorb_apply(struct range_replica *left, const struct raft_entry *entry,
                        struct slice body) {
    struct range_absorb absorb = {0};
    enum status status = range_absorb_decode(body, &absorb);
    if (status != STATUS_OK) range_apply_fail(left, entry, "its merge: %s", status_text(status));
    const struct range_merge *merge = &left->range_state.merge;
    if (merge->id != absorb.merge_id || merge->over) return; /* it was rolled back before */
    struct range_neighbour right;
    uint64_t right_id = merge->right_id;
    if (!range_neighbour_hold(left->worker, right_id, &right)) {
        left->apply.held = true;
        return;
    }
    if (!right.replica || right.replica->life == RANGE_TOMBSTONE)
        range_apply_fail(left, entry, "range %" PRIu64 ", which it absorbs, is not here", right_id);
    left->apply.held = !is_as_frozen(right.replica, absorb.freeze);
    if (!left->apply.held) take_over(left, right.replica);
    /* Of the keys that come, this worker may remember what they were when it last had them. */
    if (!left->apply.held && right.held) txn_apply_forget(left->worker->apply.txn);
    range_neighbour_release(&right);
    if (left->apply.held) return;
    range_renewals_begin(left);
    range_expiring_begin(left);
    range_merge_follow(left);
    range_effects_forget(left);            /* it has not seen what the right one did */
    range_descriptor_done(&left->sibling); /* it may be the one that is no more */
    range_propose_refuse_waiting(left, RANGE_REPLY_STALE_EPOCH);
    range_lock_wait_refuse_all(left, RANGE_REPLY_STALE_EPOCH);
    answer_requests(left);
    metric_add(&metric_range_merges_total, 1);
    log_info("range_absorbed", "%s index=%" PRIu64 " right=%" PRIu64 " span_version=%" PRIu64,
             left->log_prefix, entry->id.index, right_id, left->descriptor.epoch.span_version);
}

/* ---- by a snapshot ---- */

/* A range keeps its first key as long as it lives: a split leaves it there, and so does a merge
 * with its right neighbour. And whoever holds a key next has a higher span_version. */
static bool is_no_more(const struct range_descriptor *old, const struct range_descriptor *newer) {
    return newer->range_id != old->range_id &&
           newer->epoch.span_version > old->epoch.span_version &&
           range_descriptor_contains(newer, slice_from_buf(&old->start));
}

typedef enum status overlapped_fn(struct range_replica *other, const struct range_descriptor *newer,
                                  struct storage_batch *batch);

/* Calls `each` for the replicas of other ranges that hold keys of the descriptor. */
static enum status each_overlapped(struct range_worker *worker,
                                   const struct range_descriptor *descriptor, overlapped_fn *each,
                                   struct storage_batch *batch) {
    struct buf start = buf_from_slice(slice_from_buf(&descriptor->start));
    struct slice end = slice_from_buf(&descriptor->end);
    struct buf next = {0};
    enum status status = STATUS_OK;
    uint64_t other_id;
    while (status == STATUS_OK &&
           (other_id = range_spans_other(worker->store->spans, descriptor->range_id,
                                         slice_from_buf(&start), end, &next)) != 0) {
        struct range_neighbour other;
        status = STATUS_BUSY;
        if (!range_neighbour_hold(worker, other_id, &other)) break;
        if (other.replica) status = each(other.replica, descriptor, batch);
        range_neighbour_release(&other);
        buf_assign(&start, slice_from_buf(&next));
        if (next.len == 0 || (end.len > 0 && slice_compare(slice_from_buf(&next), end) >= 0)) break;
    }
    buf_done(&start);
    buf_done(&next);
    return status;
}

static enum status judge(struct range_replica *other, const struct range_descriptor *newer,
                         struct storage_batch *batch) {
    (void)batch;
    if (!is_no_more(&other->descriptor, newer)) return STATUS_INVALID;
    return other->life == RANGE_ACTIVE ? STATUS_OK : STATUS_BUSY;
}

enum status range_absorb_judge(struct range_worker *worker,
                               const struct range_descriptor *descriptor) {
    return each_overlapped(worker, descriptor, judge, NULL);
}

static enum status may_end(struct range_replica *other, const struct range_descriptor *newer,
                           struct storage_batch *batch) {
    (void)newer;
    (void)batch;
    return other->life == RANGE_TOMBSTONE || range_replica_is_idle(other) ? STATUS_OK : STATUS_BUSY;
}

static enum status end_overlapped(struct range_replica *other, const struct range_descriptor *newer,
                                  struct storage_batch *batch) {
    if (other->life == RANGE_TOMBSTONE) return STATUS_OK; /* the last time */
    if (!range_replica_is_idle(other)) return STATUS_BUSY;
    ASSERT(is_no_more(&other->descriptor, newer));
    log_info("range_overlapped", "%s by=%" PRIu64, other->log_prefix, newer->range_id);
    range_locks_forget(other);
    end_replica(other, newer->range_id, newer->epoch, batch);
    return STATUS_OK;
}

bool range_absorb_overlapped(struct range_worker *worker, const struct range_descriptor *descriptor,
                             struct storage_batch *batch) {
    return each_overlapped(worker, descriptor, may_end, batch) == STATUS_OK &&
           each_overlapped(worker, descriptor, end_overlapped, batch) == STATUS_OK;
}

/* ---- for those who are asked about it, or are told ---- */

bool range_absorb_is_tombstone(const struct range_replica *tombstone) {
    return tombstone->life == RANGE_TOMBSTONE && tombstone->range_state.freeze.left_id != 0;
}

/* Whoever has absorbed it may have been absorbed since. */
#define REDIRECTS_MAX 8u

bool range_absorb_redirect(struct range_worker *worker, struct range_client *client,
                           const struct range_request *request) {
    uint64_t range_id = request->range_id;
    for (uint32_t i = 0; i < REDIRECTS_MAX; i++) {
        struct range_neighbour holder;
        if (!range_neighbour_try(worker, range_id, &holder)) return false;
        const struct range_replica *replica = holder.replica;
        bool lives = replica && replica->raft;
        struct range_reply reply = {.call_id = request->call_id,
                                    .code = RANGE_REPLY_STALE_EPOCH,
                                    .descriptor = lives ? &replica->descriptor : NULL};
        if (lives) range_client_reply(worker, client, &reply);
        range_id =
            replica && range_absorb_is_tombstone(replica) ? replica->range_state.freeze.left_id : 0;
        range_neighbour_release(&holder);
        if (lives || range_id == 0) return lives;
    }
    return false;
}

void range_absorb_tell(const struct range_replica *tombstone, uint64_t node_id,
                       uint64_t replica_id) {
    struct range_removed_notice notice = {.replica_id = replica_id,
                                          .committed = tombstone->removed_at,
                                          .descriptor = tombstone->descriptor};
    notice.descriptor.range_id = tombstone->range_state.freeze.left_id; /* who has its keys */
    range_outbox_add_removed(tombstone->worker, node_id, range_replica_id(tombstone), &notice);
}

/* Whether somebody here, who ends where it begins, may be behind the entry that absorbs it. */
static bool is_needed(const struct range_replica *replica, uint64_t span_version) {
    struct range_worker *worker = replica->worker;
    struct range_neighbour left;
    uint64_t left_id =
        range_spans_end_at(worker->store->spans, slice_from_buf(&replica->descriptor.start));
    if (left_id == 0) return false;
    if (!range_neighbour_try(worker, left_id, &left)) return true; /* asked again */
    bool needed = !left.replica || (range_life_takes_part(left.replica->life) &&
                                    left.replica->descriptor.epoch.span_version < span_version);
    range_neighbour_release(&left);
    return needed;
}

void range_absorb_notified(struct range_replica *replica, const struct range_descriptor *newer) {
    if (is_no_more(&replica->descriptor, newer) && !is_needed(replica, newer->epoch.span_version))
        range_remove_begin(replica);
}

void range_absorb_overlaps(struct range_worker *worker, uint64_t range_id, struct slice newer) {
    struct range_replica *replica = range_worker_find(worker, range_id);
    struct range_descriptor descriptor = {0};
    struct decoder in = decoder_make(newer);
    if (!replica || replica->life != RANGE_ACTIVE) return;
    enum status status = range_descriptor_decode(&in, &descriptor);
    ASSERT(status == STATUS_OK); /* it was encoded here */
    range_absorb_notified(replica, &descriptor);
    range_descriptor_done(&descriptor);
}
