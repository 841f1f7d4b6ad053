/* Splitting a range in two where it stands: no data moves.
 *
 *   body := span_version varint ‖ conf_version varint ‖ right range id varint ‖ leader replica id
 *           varint ‖ key (to the end of the body)
 *
 * The two versions are those that it was made for: under others it is void.
 *
 * It is one entry of the parent's log, applied by every replica of the parent in its own time.
 *
 *   parent   keeps [start, key): descriptor and record change in the round of the entry
 *   right    [key, end) is a range of its own from then on. Its replica here is written in the same
 *            batch, so both halves or none are there after a crash; it takes part once that is
 *            durable (create.c). Rows, request records and locks lie where they lay. It
 *            inherits the last commit timestamp and the range state.
 *
 * The right half's group is born with the parent's replica ids, in a term in which all have voted
 * for the parent's leader: that one leads at once, and nobody else can win the term. The others
 * keep still for as long as they may have promised the parent's leader (L5 in raft/README.md): one
 * that stands still may go on reading the whole span until then.
 *
 * Who sleeps through the split and later gets a snapshot of the parent has no right half: its node
 * answers that one's leader, and gets a snapshot of it too. While the parent's replica here still
 * holds the whole span, the registry refuses such a snapshot: the split is on its way (spans.c). An
 * earlier replica of the right half may have been here and removed: then the span's rows are
 * deleted instead. (tests/models/splits.pml has all orders.) */
#include "range/split_merge/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "range/node/node.h"
#include "range/requests/requests.h"
#include "txn/reserved.h"

/* ---- asking ---- */

bool range_split_lies_inside(const struct range_descriptor *descriptor, struct slice key) {
    return slice_compare(key, slice_from_buf(&descriptor->start)) > 0 &&
           range_descriptor_contains(descriptor, key);
}

enum status range_split_propose(struct range_replica *replica, struct slice key, struct buf *text,
                                struct raft_log_id *ret_id) {
    enum status status = range_store_check_informed(replica->worker->store, text);
    if (status != STATUS_OK) return status;
    const struct range_descriptor *descriptor = &replica->descriptor;
    /* Users choose it: by a command, or as the bound of a scan that is sampled as load. */
    if (!range_may_begin_at(replica->worker->store, key)) {
        buf_printf(text, "range %" PRIu64 " cannot be split at a key of %zu bytes; the limit is %u",
                   descriptor->range_id, key.len, TXN_KEY_BYTES_MAX);
        return STATUS_INVALID;
    }
    if (!range_split_lies_inside(descriptor, key)) {
        buf_printf(text,
                   "range %" PRIu64 " cannot be split at %s: the key must come after its start %s",
                   descriptor->range_id, log_key(key), log_key(slice_from_buf(&descriptor->start)));
        if (descriptor->end.len > 0)
            buf_printf(text, " and before its end %s", log_key(slice_from_buf(&descriptor->end)));
        return STATUS_INVALID;
    }
    status = range_split_check_journals(replica, key, text);
    if (status != STATUS_OK) return status;
    uint64_t right_id;
    if (!range_replica_may_propose(replica) || descriptor->joint || range_merge_binds(replica))
        return STATUS_BUSY;
    /* Unsafe recovery tells by span_version which of two ranges has missed a split. */
    if (range_unsafe_recovery_pending(replica)) return STATUS_BUSY;
    if (!range_ids_take(replica->worker->store, &right_id)) return STATUS_BUSY;
    struct buf body = {0};
    encode_varint(&body, descriptor->epoch.span_version);
    encode_varint(&body, descriptor->epoch.conf_version);
    encode_varint(&body, right_id);
    encode_varint(&body, replica->replica_id);
    buf_append(&body, key);
    status = range_admin_propose(replica, RANGE_ENTRY_SPLIT, slice_from_buf(&body), true, ret_id);
    buf_done(&body);
    return status;
}

/* ---- the entry ---- */

enum status range_split_decode(struct slice body, struct range_split *ret_split) {
    struct decoder in = decoder_make(body);
    struct range_split split = {.epoch.span_version = decode_varint(&in)};
    split.epoch.conf_version = decode_varint(&in);
    split.right_id = decode_varint(&in);
    split.leader = decode_varint(&in);
    split.key = decode_fixed(&in, decoder_left(&in));
    bool sound = !in.failed && split.right_id != 0 && split.leader != 0 && split.key.len > 0 &&
                 txn_key_fits(split.key, true);
    if (!sound) return STATUS_CORRUPTION;
    *ret_split = split;
    return STATUS_OK;
}

enum status range_split_check(struct slice body, struct buf *why) {
    struct range_split split;
    enum status status = range_split_decode(body, &split);
    if (status != STATUS_OK) buf_printf(why, "its split is malformed");
    return status;
}
