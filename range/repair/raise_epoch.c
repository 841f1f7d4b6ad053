/* The entry by which a recovered range outdates every descriptor of the history that it lost. */
#include "range/repair/internal.h"

#include <inttypes.h>

#include "range/gc/gc.h"
#include "range/locks/locks.h"
#include "range/maintenance.h"
#include "range/read/read.h"
#include "range/replica/replica.h"
#include "range/requests/requests.h"
#include "range/split_merge/split_merge.h"
#include "storage/mvcc.h"
#include "txn/reserved.h"

struct raise {
    uint64_t floor, rest_id, history_ts;
    struct slice start, end; /* what is ceded; empty start: nothing */
    bool forgets;
};

static bool decode(struct slice body, struct raise *raise) {
    struct decoder in = decoder_make(body);
    *raise = (struct raise){.floor = decode_u64(&in)};
    bool has_span = decoder_left(&in) > 1;
    if (has_span) {
        raise->rest_id = decode_varint(&in);
        raise->start = decode_bytes(&in);
        raise->end = decode_bytes(&in);
        if (!txn_key_fits(raise->start, true) || !txn_key_fits(raise->end, true) ||
            (raise->end.len > 0 && slice_compare(raise->start, raise->end) >= 0))
            return false;
    }
    raise->forgets = decoder_left(&in) > 0;
    if (raise->forgets && decode_u8(&in) != 1) return false;
    if (decoder_left(&in) > 0) {
        raise->history_ts = decode_u64(&in);
        if (raise->history_ts == 0 || raise->history_ts == MVCC_TS_MAX) return false;
    }
    if (has_span && raise->rest_id == 0 && (raise->history_ts == 0 || raise->start.len > 0))
        return false;
    return raise->floor <= RANGE_FLOOR_MAX && decoder_finished(&in);
}

enum status range_raise_epoch_check(struct slice body, struct buf *why) {
    struct raise raise;
    if (decode(body, &raise)) return STATUS_OK;
    buf_printf(why, "its new epoch is malformed");
    return STATUS_CORRUPTION;
}

bool range_raise_epoch_alone(struct slice body) {
    return true;
}

/* The range ends at `key`; `right` gets what it had from there on. */
static void cut(struct range_replica *replica, struct slice key, struct range_descriptor *right) {
    range_lock_split(replica, key);
    range_descriptor_copy(right, &replica->descriptor);
    buf_assign(&right->start, key);
    buf_assign(&replica->descriptor.end, key);
}

static void cede(struct range_replica *replica, const struct raise *raise) {
    if (range_split_lies_inside(&replica->descriptor, raise->end)) {
        struct range_descriptor rest = {0};
        cut(replica, raise->end, &rest);
        rest.range_id = raise->rest_id;
        rest.epoch.conf_version++; /* as in a split */
        range_create_right_half(replica, &rest, RAFT_NO_REPLICA, false);
        range_descriptor_done(&rest);
    }
    struct range_descriptor ceded = {0};
    cut(replica, raise->start, &ceded);
    range_cede(replica, &ceded);
    range_descriptor_done(&ceded);
    range_merge_forget(replica);
    range_descriptor_done(&replica->sibling);
}

void range_raise_epoch_apply(struct range_replica *replica, const struct raft_entry *entry,
                             struct slice body) {
    struct range_epoch *epoch = &replica->descriptor.epoch;
    struct raise raise;
    if (!decode(body, &raise)) range_apply_fail(replica, entry, "its new epoch is malformed");
    uint64_t floor = raise.floor;
    if (range_state_binds(&replica->range_state) || raise.rest_id == range_replica_id(replica))
        return;
    range_permit_end(replica);
    if (raise.history_ts != 0)
        range_history_begin(replica, raise.history_ts);
    else if (raise.forgets)
        range_forgotten_keep(&replica->range_state.forgotten, UINT64_MAX);
    if (range_split_lies_inside(&replica->descriptor, raise.start)) cede(replica, &raise);
    if (epoch->conf_version < floor) epoch->conf_version = floor;
    if (epoch->span_version < floor) epoch->span_version = floor;
    replica->apply.record_changed = true;
    /* Nodes may have tombstones of replicas that only the lost history had. */
    if (replica->descriptor.next_replica_id < floor) replica->descriptor.next_replica_id = floor;
    range_propose_refuse_waiting(replica, RANGE_REPLY_STALE_EPOCH);
    range_lock_wait_refuse_all(replica, RANGE_REPLY_STALE_EPOCH);
    range_watch_refuse_all(replica, RANGE_REPLY_STALE_EPOCH);
    log_warn("range_unsafe_recovery", "%s index=%" PRIu64 " epoch=%" PRIu64, replica->log_prefix,
             entry->id.index, floor);
}
