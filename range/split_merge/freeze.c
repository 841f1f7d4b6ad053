/* The right one of two ranges that are merged (merge.c) stands still, and goes on when the merge is
 * rolled back.
 *
 *   body := left range id varint ‖ merge id varint ‖ span_version varint ‖ conf_version varint
 *
 * The versions are those of the right range when the merge began. A FREEZE counts for them alone,
 * and raises the span_version: so each merge freezes once, whatever is proposed again or late. A
 * THAW that finds nothing frozen raises it as well: then a FREEZE that is still on its way is void.
 */
#include "range/split_merge/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "range/locks/locks.h"
#include "range/read/read.h"
#include "range/requests/requests.h"

struct freeze {
    uint64_t left_id, merge_id;
    struct range_epoch epoch;
};

static enum status propose(struct range_replica *right, enum range_entry_kind kind,
                           uint64_t left_id, const struct range_merge *merge) {
    struct buf body = {0};
    struct raft_log_id id;
    encode_varint(&body, left_id);
    encode_varint(&body, merge->id);
    encode_varint(&body, merge->right_epoch.span_version);
    encode_varint(&body, merge->right_epoch.conf_version);
    enum status status = range_admin_propose(right, kind, slice_from_buf(&body), true, &id);
    buf_done(&body);
    return status;
}

enum status range_freeze_propose(struct range_replica *right, uint64_t left_id,
                                 const struct range_merge *merge) {
    return propose(right, RANGE_ENTRY_FREEZE, left_id, merge);
}

enum status range_thaw_propose(struct range_replica *right, uint64_t left_id,
                               const struct range_merge *merge) {
    return propose(right, RANGE_ENTRY_THAW, left_id, merge);
}

static enum status decode(struct slice body, struct freeze *ret_freeze) {
    struct decoder in = decoder_make(body);
    struct freeze freeze = {.left_id = decode_varint(&in)};
    freeze.merge_id = decode_varint(&in);
    freeze.epoch.span_version = decode_varint(&in);
    freeze.epoch.conf_version = decode_varint(&in);
    if (!decoder_finished(&in) || freeze.left_id == 0 || freeze.merge_id == 0)
        return STATUS_CORRUPTION;
    *ret_freeze = freeze;
    return STATUS_OK;
}

enum status range_freeze_check(struct slice body, struct buf *why) {
    struct freeze freeze;
    enum status status = decode(body, &freeze);
    if (status != STATUS_OK) buf_printf(why, "its freeze or thaw is malformed");
    return status;
}

static struct freeze decode_or_fail(struct range_replica *replica, const struct raft_entry *entry,
                                    struct slice body) {
    struct freeze freeze = {0};
    enum status status = decode(body, &freeze);
    if (status != STATUS_OK)
        range_apply_fail(replica, entry, "its freeze or thaw: %s", status_text(status));
    return freeze;
}

static bool is_of(const struct range_descriptor *descriptor, const struct freeze *freeze) {
    return descriptor->epoch.span_version == freeze->epoch.span_version &&
           descriptor->epoch.conf_version == freeze->epoch.conf_version;
}

/* Everybody who believes in the versions so far has to ask again. */
static void raise_span_version(struct range_replica *replica) {
    replica->descriptor.epoch.span_version++;
    replica->apply.record_changed = true;
    range_propose_refuse_waiting(replica, RANGE_REPLY_STALE_EPOCH);
    range_lock_wait_refuse_all(replica, RANGE_REPLY_STALE_EPOCH);
    /* Nobody is told any more that nothing else happens here: that is not for this range to say. */
    range_watch_refuse_all(replica, RANGE_REPLY_STALE_EPOCH);
}

void range_freeze_apply(struct range_replica *replica, const struct raft_entry *entry,
                        struct slice body) {
    struct freeze freeze = decode_or_fail(replica, entry, body);
    bool counts = is_of(&replica->descriptor, &freeze) && !replica->descriptor.joint &&
                  !range_state_binds(&replica->range_state);
    log_info("range_freeze", "%s index=%" PRIu64 " left=%" PRIu64 " merge=%" PRIu64 " void=%d",
             replica->log_prefix, entry->id.index, freeze.left_id, freeze.merge_id, !counts);
    if (!counts) return;
    replica->range_state.freeze = (struct range_freeze){
        .left_id = freeze.left_id, .merge_id = freeze.merge_id, .at = entry->id};
    replica->apply.broadcast_commit = replica->leads;
    raise_span_version(replica);
}

void range_thaw_apply(struct range_replica *replica, const struct raft_entry *entry,
                      struct slice body) {
    struct freeze freeze = decode_or_fail(replica, entry, body);
    struct range_freeze *own = &replica->range_state.freeze;
    bool thaws = own->left_id == freeze.left_id && own->merge_id == freeze.merge_id;
    bool outdates = own->left_id == 0 && is_of(&replica->descriptor, &freeze);
    log_info("range_thaw", "%s index=%" PRIu64 " left=%" PRIu64 " merge=%" PRIu64 " void=%d",
             replica->log_prefix, entry->id.index, freeze.left_id, freeze.merge_id,
             !thaws && !outdates);
    if (!thaws && !outdates) return;
    *own = (struct range_freeze){0};
    replica->apply.broadcast_commit = replica->leads;
    replica->apply.record_changed = true;
    if (outdates) raise_span_version(replica);
}
