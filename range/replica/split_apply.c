/* A replica applies a split (split.c has the rules). */
#include "range/replica/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "range/formats/entry.h"
#include "range/metrics.h"
#include "txn/evaluate.h"

/* An add that was accepted since the split was proposed has yet to write its entry there. */
static bool cuts_journal(const struct range_replica *replica, const struct raft_entry *entry,
                         struct slice key) {
    const struct txn_span span = {.start = slice_from_buf(&replica->descriptor.start),
                                  .end = slice_from_buf(&replica->descriptor.end),
                                  .rules = range_entry_rules(payload_slice(entry->payload))};
    return txn_apply_split_cuts_journal(replica->worker->apply.txn, &span, key);
}

static bool fits(const struct range_replica *replica, const struct raft_entry *entry,
                 const struct range_split *split) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    const struct range_replica_ref *leader = range_descriptor_replica(descriptor, split->leader);
    return split->epoch.span_version == descriptor->epoch.span_version &&
           split->epoch.conf_version == descriptor->epoch.conf_version && !descriptor->joint &&
           leader && leader->role == RANGE_VOTER &&
           range_split_lies_inside(descriptor, split->key) &&
           split->right_id != descriptor->range_id && !range_state_binds(&replica->range_state) &&
           !cuts_journal(replica, entry, split->key);
}

/* conf_version rises, so that a range that was born by a split is never taken for one whose
 * replicas placement is yet to create (stray.c). */
static void make_halves(struct range_descriptor *left, struct range_descriptor *right,
                        const struct range_split *split) {
    left->epoch.span_version++;
    range_descriptor_copy(right, left);
    right->range_id = split->right_id;
    right->epoch.conf_version++;
    buf_assign(&right->start, split->key);
    buf_assign(&left->end, split->key);
}

/* Those who wait with a timestamp or without were checked against the whole span; nothing of them
 * is in the log. Reads find out when they are served. */
static void refuse_waiting(struct range_replica *replica) {
    range_propose_refuse_waiting(replica, RANGE_REPLY_STALE_EPOCH);
    range_lock_wait_refuse_all(replica, RANGE_REPLY_STALE_EPOCH);
    range_watch_refuse_all(replica, RANGE_REPLY_STALE_EPOCH);
}

void range_split_apply(struct range_replica *replica, const struct raft_entry *entry,
                       struct slice body) {
    struct range_split split;
    enum status status = range_split_decode(body, &split);
    if (status != STATUS_OK) range_apply_fail(replica, entry, "its split: %s", status_text(status));
    if (!fits(replica, entry, &split)) {
        log_warn("range_split_void", "%s index=%" PRIu64, replica->log_prefix, entry->id.index);
        return;
    }
    struct range_descriptor right = {0};
    range_permit_end(replica);
    range_lock_split(replica, split.key);
    make_halves(&replica->descriptor, &right, &split);
    range_merge_forget(replica);
    range_rates_forget(replica);
    replica->apply.record_changed = true;
    replica->apply.broadcast_commit = replica->leads;
    bool leads =
        replica->leads && replica->replica_id == split.leader && !replica->worker->declines;
    range_create_right_half(replica, &right, split.leader, leads);
    log_info("range_split", "%s index=%" PRIu64 " right=%" PRIu64 " key=%s span_version=%" PRIu64,
             replica->log_prefix, entry->id.index, right.range_id, log_key(split.key),
             right.epoch.span_version);
    metric_add(&metric_range_splits_total, 1);
    range_descriptor_copy(&replica->sibling, &right);
    refuse_waiting(replica);
    struct range_reply reply = {.code = RANGE_REPLY_OK,
                                .kind = RANGE_SPLIT,
                                .descriptor = &replica->descriptor,
                                .sibling = &right};
    range_admin_answer(replica, entry->id, &reply);
    range_descriptor_done(&right);
}
