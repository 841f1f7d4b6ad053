/* Merging a range with its right neighbour where both stand: no data moves.
 *
 * The log of the left range alone decides (tests/models/merges.pml has all orders):
 *
 *   left    MERGE_BEGIN   its log index is the id of the merge
 *   right     FREEZE      no write, no read, no other entry counts from here on (freeze.c)
 *           ... until all replicas of the right one have its log up to there
 *   left    ABSORB        each replica takes the place of the right one beside it (absorb.c)
 *   or left MERGE_END     rolled back: a neighbour is away, or has changed meanwhile
 *   right     THAW        its leader sees that in the left replica beside it
 *
 * Both have their replicas on the same nodes, all of them voters, and stay as they are until the
 * merge is over for both. Whoever leads one of the two does what is next; nobody remembers anything
 * that is not in the logs, so leaders may change at any point.
 *
 *   MERGE_BEGIN := span_version varint ‖ conf_version varint ‖ right range id varint ‖ its
 *                  span_version varint ‖ its conf_version varint
 *   ABSORB      := merge id varint ‖ log index varint, term varint of the FREEZE
 *   MERGE_END   := merge id varint
 */
#include "range/split_merge/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/numbers.h"
#include "range/metrics.h"
#include "range/node/node.h"
#include "range/peers/peers.h"
#include "range/requests/requests.h"

/* A merge is rolled back when it takes longer: so long a frozen range stands still at most. */
#define PATIENCE_ELECTIONS 10u
#define HOW_TO_ALIGN ": `flotilla admin operators add merge --range %" PRIu64 "` moves them first"

struct begin {
    struct range_epoch epoch; /* of the left range; it was made for this one */
    uint64_t right_id;
    struct range_epoch right_epoch;
};

/* ---- asking ---- */

static bool same_nodes(const struct range_descriptor *left, const struct range_descriptor *right) {
    bool same = left->replica_count == right->replica_count && !left->joint && !right->joint;
    for (uint32_t i = 0; same && i < left->replica_count; i++) {
        const struct range_replica_ref *other =
            range_descriptor_on_node(right, left->replicas[i].node_id);
        same = other && other->role == RANGE_VOTER && left->replicas[i].role == RANGE_VOTER;
    }
    return same;
}

/* The node of a replica that would hold the merge up; 0: there is none, as far as this leader
 * knows. A quiet one hears nobody: awake, it knows more when it is asked again. */
static uint64_t node_behind(struct range_replica *replica) {
    struct raft_view view;
    raft_view(replica->raft, &view);
    for (uint32_t i = 0; i < view.progress_count; i++) {
        const struct raft_progress_view *progress = &view.progress[i];
        if (progress->id == replica->replica_id) continue;
        if (progress->state == RAFT_REPLICATE && progress->recently_active &&
            progress->match + RANGE_PROMOTE_LAG_MAX >= view.commit)
            continue;
        raft_wake(replica->raft);
        range_replica_touch(replica);
        return range_replica_node_of(replica, progress->id);
    }
    return 0;
}

static enum status propose_begin(struct range_replica *left, const struct range_replica *right,
                                 struct raft_log_id *ret_id) {
    struct buf body = {0};
    encode_varint(&body, left->descriptor.epoch.span_version);
    encode_varint(&body, left->descriptor.epoch.conf_version);
    encode_varint(&body, range_replica_id(right));
    encode_varint(&body, right->descriptor.epoch.span_version);
    encode_varint(&body, right->descriptor.epoch.conf_version);
    enum status status =
        range_admin_propose(left, RANGE_ENTRY_MERGE_BEGIN, slice_from_buf(&body), true, ret_id);
    buf_done(&body);
    return status;
}

/* A merge keeps the later history, which would end a feed that lags on the other range's keys. */
static bool would_break_followers(const struct range_replica *left,
                                  const struct range_replica *right) {
    uint64_t left_ts = left->range_state.history_ts, right_ts = right->range_state.history_ts;
    return left_ts != right_ts &&
           atomic_load(&left->worker->store->history_held) < max_u64(left_ts, right_ts);
}

static enum status propose_with(struct range_replica *left, struct range_replica *right,
                                struct buf *text, struct raft_log_id *ret_id) {
    if (!right || right->life != RANGE_ACTIVE || range_merge_binds(right)) return STATUS_BUSY;
    if (range_store_restoring(left->worker->store)) return STATUS_BUSY; /* one may be sealed */
    if (!same_nodes(&left->descriptor, &right->descriptor)) {
        buf_printf(text,
                   "ranges %" PRIu64 " and %" PRIu64 " need all replicas to be voters "
                   "on the same nodes" HOW_TO_ALIGN,
                   range_replica_id(left), range_replica_id(right), range_replica_id(left));
        return STATUS_INVALID;
    }
    if (would_break_followers(left, right)) {
        buf_printf(text,
                   "ranges %" PRIu64 " and %" PRIu64 " cannot be merged while history from before "
                   "an unsafe recovery is kept; wait, or drop the feeds that it has ended",
                   range_replica_id(left), range_replica_id(right));
        return STATUS_UNAVAILABLE;
    }
    /* One leader for both sees all that is needed, before anybody has to stand still. */
    if (!right->leads) {
        uint64_t to_node = range_replica_leader_node(right);
        if (to_node != 0) range_transfer_to_node(left->worker, range_replica_id(left), to_node);
        return STATUS_BUSY;
    }
    uint64_t behind = node_behind(left);
    if (behind == 0) behind = node_behind(right);
    if (behind != 0) {
        buf_printf(text,
                   "ranges %" PRIu64 " and %" PRIu64 " cannot be merged now: node %" PRIu64
                   " does not answer, or is behind",
                   range_replica_id(left), range_replica_id(right), behind);
        return STATUS_UNAVAILABLE;
    }
    return propose_begin(left, right, ret_id);
}

enum status range_merge_propose(struct range_replica *replica, struct slice key, struct buf *text,
                                struct raft_log_id *ret_id) {
    struct range_worker *worker = replica->worker;
    struct range_neighbour right;
    if (key.len == 0 || !slice_equal(key, slice_from_buf(&replica->descriptor.end))) {
        buf_printf(text, "range %" PRIu64 " does not end at %s: there is nothing to merge",
                   range_replica_id(replica), log_key(key));
        return STATUS_INVALID;
    }
    enum status status = range_store_check_informed(worker->store, text);
    if (status != STATUS_OK) return status;
    if (!range_replica_may_propose(replica) || range_merge_binds(replica)) return STATUS_BUSY;
    uint64_t right_id = range_spans_begin_at(worker->store->spans, key);
    if (right_id == 0) { /* not for good: its snapshot may be on the way */
        buf_printf(text, "range %" PRIu64 " and the next are not on the same nodes" HOW_TO_ALIGN,
                   range_replica_id(replica), range_replica_id(replica));
        return STATUS_UNAVAILABLE;
    }
    if (!range_neighbour_hold(worker, right_id, &right)) return STATUS_BUSY;
    status = propose_with(replica, right.replica, text, ret_id);
    range_neighbour_release(&right);
    return status;
}

/* ---- the entries ---- */

static enum status decode_begin(struct slice body, struct begin *ret_begin) {
    struct decoder in = decoder_make(body);
    struct begin begin = {.epoch.span_version = decode_varint(&in)};
    begin.epoch.conf_version = decode_varint(&in);
    begin.right_id = decode_varint(&in);
    begin.right_epoch.span_version = decode_varint(&in);
    begin.right_epoch.conf_version = decode_varint(&in);
    if (!decoder_finished(&in) || begin.right_id == 0) return STATUS_CORRUPTION;
    *ret_begin = begin;
    return STATUS_OK;
}

enum status range_merge_check_begin(struct slice body, struct buf *why) {
    struct begin begin;
    enum status status = decode_begin(body, &begin);
    if (status != STATUS_OK) buf_printf(why, "its merge is malformed");
    return status;
}

static enum status decode_end(struct slice body, uint64_t *ret_merge_id) {
    struct decoder in = decoder_make(body);
    uint64_t merge_id = decode_varint(&in);
    if (!decoder_finished(&in) || merge_id == 0) return STATUS_CORRUPTION;
    *ret_merge_id = merge_id;
    return STATUS_OK;
}

enum status range_merge_check_end(struct slice body, struct buf *why) {
    uint64_t merge_id;
    enum status status = decode_end(body, &merge_id);
    if (status != STATUS_OK) buf_printf(why, "its end of a merge is malformed");
    return status;
}

void range_merge_apply_begin(struct range_replica *replica, const struct raft_entry *entry,
                             struct slice body) {
    struct begin begin = {0};
    enum status status = decode_begin(body, &begin);
    if (status != STATUS_OK) range_apply_fail(replica, entry, "its merge: %s", status_text(status));
    const struct range_epoch *own = &replica->descriptor.epoch;
    bool counts = begin.epoch.span_version == own->span_version &&
                  begin.epoch.conf_version == own->conf_version &&
                  !range_state_binds(&replica->range_state);
    log_info("range_merge_begin", "%s index=%" PRIu64 " right=%" PRIu64 " void=%d",
             replica->log_prefix, entry->id.index, begin.right_id, !counts);
    if (!counts) return;
    replica->range_state.merge = (struct range_merge){
        .id = entry->id.index, .right_id = begin.right_id, .right_epoch = begin.right_epoch};
    replica->apply.record_changed = true;
    replica->apply.broadcast_commit = replica->leads;
    /* A merge request is answered when the merge completes. */
    range_admin_take_requests(replica, entry->id, &replica->merges->requests);
    range_merge_follow(replica);
}

void range_merge_apply_end(struct range_replica *replica, const struct raft_entry *entry,
                           struct slice body) {
    uint64_t merge_id = 0;
    enum status status = decode_end(body, &merge_id);
    if (status != STATUS_OK)
        range_apply_fail(replica, entry, "its end of a merge: %s", status_text(status));
    struct range_merge *merge = &replica->range_state.merge;
    if (merge->id != merge_id || merge->over) return;
    log_warn("range_merge_rolled_back", "%s right=%" PRIu64 " merge=%" PRIu64, replica->log_prefix,
             merge->right_id, merge_id);
    metric_add(&metric_range_merges_rolled_back_total, 1);
    merge->over = true;
    replica->apply.record_changed = true;
    replica->apply.broadcast_commit = replica->leads;
    LIST_FOR_EACH_SAFE (node, &replica->merges->requests)
        range_pending_refuse_text(range_pending_of(node), RANGE_REPLY_UNAVAILABLE,
                                  SLICE_LITERAL("the merge was rolled back: a replica was down, or "
                                                "the right range changed meanwhile"));
}

/* ---- what is next ---- */

bool range_merge_binds(const struct range_replica *replica) {
    return range_state_binds(&replica->range_state) || !list_empty(&replica->merges->in_merging);
}

void range_merge_forget(struct range_replica *replica) {
    replica->range_state.merge = (struct range_merge){0};
    list_remove(&replica->merges->in_merging);
}

void range_merge_follow(struct range_replica *replica) {
    struct range_replica_merges *merges = replica->merges;
    list_remove(&merges->in_merging);
    if (replica->range_state.merge.id == 0) return;
    list_push_back(&replica->worker->merges->merging, &merges->in_merging);
    merges->since_us = replica->worker->now_us;
    merges->retry_us = 0;
}

/* How the right range stands to the merge, as its replica here has applied it. */
enum standing {
    STANDING_UNKNOWN, /* none here yet, or one that is behind the beginning of the merge */
    STANDING_AS_IT_WAS,
    STANDING_FROZEN,
    STANDING_ELSEWHERE, /* changed, or thawed: this merge will never freeze it again */
};

static enum standing stands(const struct range_replica *left, const struct range_replica *right) {
    const struct range_merge *merge = &left->range_state.merge;
    if (!right) return STANDING_UNKNOWN;
    const struct range_freeze *freeze = &right->range_state.freeze;
    const struct range_epoch *now = &right->descriptor.epoch, *then = &merge->right_epoch;
    if (freeze->left_id == range_replica_id(left) && freeze->merge_id == merge->id)
        return STANDING_FROZEN;
    if (now->span_version > then->span_version || now->conf_version > then->conf_version)
        return STANDING_ELSEWHERE;
    bool same = now->span_version == then->span_version && now->conf_version == then->conf_version;
    return same ? STANDING_AS_IT_WAS : STANDING_UNKNOWN;
}

static bool all_have(const struct range_replica *replica, uint64_t index) {
    struct raft_view view;
    raft_view(replica->raft, &view);
    for (uint32_t i = 0; i < view.progress_count; i++)
        if (view.progress[i].id != replica->replica_id &&
            (view.progress[i].match < index || view.progress[i].log_lost))
            return false;
    return true;
}

static uint64_t election_us(const struct range_worker *worker) {
    return worker->store->config.election_ticks * worker->store->config.tick_us;
}

/* Whoever leads the right range brings it to where the left one is led: it stands still anyway. */
static void bring_together(struct range_replica *left, struct range_replica *right) {
    uint64_t now_us = left->worker->now_us, to_node = range_replica_leader_node(left);
    if (left->leads || to_node == 0 || now_us < left->merges->retry_us) return;
    left->merges->retry_us = now_us + election_us(left->worker);
    range_transfer_to_node(right->worker, range_replica_id(right), to_node);
}

static void propose_end(struct range_replica *left) {
    struct buf body = {0};
    struct raft_log_id id;
    encode_varint(&body, left->range_state.merge.id);
    /* Refused: tried again with the next tick. */
    (void)!range_admin_propose(left, RANGE_ENTRY_MERGE_END, slice_from_buf(&body), true, &id);
    buf_done(&body);
}

/* The right range's part, where it is led, and then the left one's, where that is led. */
static void go_on(struct range_replica *left, struct range_replica *right, enum standing standing) {
    const struct range_merge *merge = &left->range_state.merge;
    bool right_proposes = right && right->raft && range_replica_may_propose(right);
    if (right_proposes && standing == STANDING_AS_IT_WAS && !range_merge_binds(right))
        (void)!range_freeze_propose(right, range_replica_id(left), merge); /* or the next tick */
    if (right_proposes && standing == STANDING_FROZEN) bring_together(left, right);
    if (!range_replica_may_propose(left)) return;
    /* Its leader has applied the freeze: nobody reads there any more, whatever his lease says. */
    bool ready = right_proposes && standing == STANDING_FROZEN &&
                 all_have(right, right->range_state.freeze.at.index);
    bool late = left->worker->now_us >=
                left->merges->since_us + PATIENCE_ELECTIONS * election_us(left->worker);
    if (ready)
        (void)!range_absorb_propose(left, right->range_state.freeze.at); /* or the next tick */
    else if (late || standing == STANDING_ELSEWHERE)
        propose_end(left);
}

/* Rolled back: the right range goes on, or, if it was never frozen, will not be. */
static void free_right(struct range_replica *left, struct range_replica *right,
                       enum standing standing) {
    if (standing == STANDING_ELSEWHERE) {
        list_remove(&left->merges->in_merging);
        return;
    }
    if (standing != STANDING_UNKNOWN && right->raft && range_replica_may_propose(right))
        (void)!range_thaw_propose(right, range_replica_id(left),
                                  &left->range_state.merge); /* or the next tick */
}

void range_merge_tick(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->merges->merging) {
        struct range_replica *left = RANGE_REPLICA_OF(node, range_replica_merges, in_merging);
        struct range_neighbour right;
        if (!range_neighbour_hold(worker, left->range_state.merge.right_id, &right)) continue;
        enum standing standing = stands(left, right.replica);
        if (left->range_state.merge.over)
            free_right(left, right.replica, standing);
        else
            go_on(left, right.replica, standing);
        range_neighbour_release(&right);
    }
}

/* ---- with the life and the role of the replica ---- */

void range_merge_attach(struct range_replica *replica) {
    list_init(&replica->merges->in_merging);
    list_init(&replica->merges->requests);
}

void range_merge_step_down(struct range_replica *replica) {
    range_pending_refuse_all(&replica->merges->requests, RANGE_REPLY_UNKNOWN);
}

void range_merge_detach(struct range_replica *replica) {
    range_merge_step_down(replica);
    list_remove(&replica->merges->in_merging);
}
