/* A range goes on without its replicas on fenced nodes (fence.c), also when they were its majority.
 *
 * Nothing is rewritten. The survivor that unsafe_plan.h has chosen is elected by all surviving
 * voters (raft_force_quorum) and commits its whole log. Splits, merges and joint configurations
 * that were half done end by their own rules. Then, by entries of the log:
 *
 *   THAW         if it is frozen for a merge that no survivor of its left neighbour has heard of
 *   RAISE_EPOCH  above what routers and placement may remember of the lost history; replica ids too
 *   a change     removes the lost replicas; a learner that leads becomes a voter
 *
 * Surviving nodes may lack replicas that the descriptor lists. The request has those that were
 * `deleted`, and as node_id one more node without its voter. These replicas are not waited for, and
 * are removed with the lost ones.
 *
 *   RAISE_EPOCH := floor u64 [‖ range id varint ‖ start, end: varint length ‖ bytes]
 *                  [‖ 1 u8 [‖ history_ts u64]]
 *
 * The second part is for a range that has missed splits. It cedes [start, end), which newer ranges
 * have, and deletes its rows there. What it has behind `end` becomes a range of that id with the
 * old span_version, and is recovered in its turn.
 *
 * The third part is there because a watcher may have heard of writes that are lost. From
 * cluster version 7 on it begins a new history (formats/state.h), and the second part is always
 * there, with the id 0 if nothing is ceded. In cluster version 6 it only makes the floor of
 * the range's summary unknown (gc/safe_point.c).
 *
 * Whatever is refused here is tried again by the next step. */
#include "range/repair/internal.h"

#include "base/assert.h"
#include "raft/membership/force.h"
#include "raft/membership/id_set.h"
#include "range/admin/admin.h"
#include "range/maintenance.h"
#include "range/node/node.h"
#include "range/replica/replica.h"
#include "range/requests/requests.h"
#include "range/split_merge/split_merge.h"

static struct raft_id_set lost_replicas(const struct range_replica *replica) {
    struct raft_id_set lost = {0};
    for (uint32_t i = 0; i < replica->descriptor.replica_count; i++) {
        const struct range_replica_ref *ref = &replica->descriptor.replicas[i];
        if (range_fence_has(replica->worker->store->fence, ref->node_id))
            ASSERT(raft_id_set_add(&lost, ref->replica_id));
    }
    return lost;
}

static bool lists_any(const struct range_descriptor *descriptor, const struct raft_id_set *set) {
    for (uint32_t i = 0; i < set->count; i++)
        if (range_descriptor_replica(descriptor, set->ids[i])) return true;
    return false;
}

static void propose_thaw(struct range_replica *replica) {
    const struct range_freeze *freeze = &replica->range_state.freeze;
    (void)!range_thaw_propose(replica, freeze->left_id,
                              &(struct range_merge){.id = freeze->merge_id});
}

static void propose_epoch(struct range_replica *replica, const struct range_maintenance *request) {
    struct buf body = {0};
    struct raft_log_id id;
    uint64_t rest_id = 0, history_ts;
    if (!range_unsafe_recovery_history_ts(replica->worker, &history_ts)) return;
    if (request->start.len > 0 &&
        (replica->descriptor.joint || !range_ids_take(replica->worker->store, &rest_id)))
        return;
    encode_u64(&body, request->floor);
    encode_varint(&body, rest_id);
    encode_bytes(&body, request->start);
    encode_bytes(&body, request->end);
    encode_u8(&body, 1);
    encode_u64(&body, history_ts);
    range_propose_only_above(replica, history_ts);
    (void)!range_admin_propose(replica, RANGE_ENTRY_RAISE_EPOCH, slice_from_buf(&body), true, &id);
    buf_done(&body);
}

static void propose_removal(struct range_replica *replica, const struct raft_id_set *lost,
                            const struct raft_id_set *deleted, uint64_t absent) {
    struct range_replica_change changes[RANGE_REPLICAS_MAX];
    uint32_t count = 0;
    struct buf text = {0};
    struct raft_log_id id;
    for (uint32_t i = 0; i < replica->descriptor.replica_count; i++) {
        const struct range_replica_ref *ref = &replica->descriptor.replicas[i];
        if (raft_id_set_has(lost, ref->replica_id) || raft_id_set_has(deleted, ref->replica_id) ||
            ref->replica_id == absent)
            changes[count++] = (struct range_replica_change){RANGE_REMOVE, ref->node_id};
        else if (ref->replica_id == replica->replica_id && ref->role == RANGE_LEARNER)
            changes[count++] = (struct range_replica_change){RANGE_PROMOTE, ref->node_id};
    }
    const struct range_request request = {.change_count = count, .changes = changes};
    (void)!range_change_propose(replica, &request, &text, &id);
    buf_done(&text);
}

void range_unsafe_recovery_step(struct range_replica *replica,
                                const struct range_maintenance *request) {
    const struct raft_id_set lost = lost_replicas(replica);
    if (lost.count == 0 && !lists_any(&replica->descriptor, &request->deleted)) return;
    const struct range_replica_ref *ref =
        range_descriptor_on_node(&replica->descriptor, request->node_id);
    uint64_t absent = ref ? ref->replica_id : RAFT_NO_REPLICA;
    if (request->floor != 0) {
        range_replica_touch(replica);
        raft_force_without(replica->raft, &request->deleted, absent);
        raft_force_quorum(replica->raft, &lost, request->floor);
        range_replica_follow_role(replica);
    }
    if (!range_replica_may_propose(replica)) return;
    if (replica->range_state.freeze.left_id != 0 && request->thaw) {
        propose_thaw(replica);
        return;
    }
    if (range_state_binds(&replica->range_state)) return;
    /* Its log may have brought a merge since the plan was made, and keys of a newer range. */
    if (replica->descriptor.epoch.span_version != request->span_version) return;
    if (replica->descriptor.epoch.conf_version < request->floor || request->start.len > 0)
        propose_epoch(replica, request);
    else
        propose_removal(replica, &lost, &request->deleted, absent);
}

void range_unsafe_recovery_discard(struct range_replica *replica,
                                   const struct range_maintenance *request) {
    if (replica->descriptor.epoch.span_version == request->span_version &&
        range_fence_takes_majority(replica->worker->store->fence, &replica->descriptor))
        range_remove_begin(replica);
}
