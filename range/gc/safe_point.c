/* The safe point of a range: history below it may be gone, on some replicas sooner than on others.
 * An entry of the log raises it, and removes deleted keys.
 *
 *   body := safe point u64 ‖ swept u64 ‖ first key ‖ last key (length-prefixed; both empty: none)
 *
 * Deleted keys from the first to the last one are removed (txn/sweep.h), as far as they are the
 * range's and its safe point allows. `swept`: the leader found no others up to there. */
#include "range/gc/internal.h"

#include "range/metrics.h"
#include "range/requests/requests.h"
#include "txn/sweep.h"

enum status range_safe_point_propose(struct range_replica *replica,
                                     const struct range_safe_point *change,
                                     struct raft_log_id *ret_id) {
    struct buf body = {0};
    encode_u64(&body, change->safe_point);
    encode_u64(&body, change->swept);
    encode_bytes(&body, change->first);
    encode_bytes(&body, change->last);
    enum status status =
        range_admin_propose(replica, RANGE_ENTRY_SAFE_POINT, slice_from_buf(&body), false, ret_id);
    buf_done(&body);
    /* No command behind it may have a timestamp that is not above it: should the oracle go back,
     * that is found out before they reach the log (propose.c). */
    if (status == STATUS_OK) range_propose_only_above(replica, change->safe_point);
    return status;
}

static enum status decode(struct slice body, struct range_safe_point *ret_change) {
    struct decoder in = decoder_make(body);
    struct range_safe_point change = {.safe_point = decode_u64(&in), .swept = decode_u64(&in)};
    change.first = decode_bytes(&in);
    change.last = decode_bytes(&in);
    bool sound = decoder_finished(&in) && change.first.len <= TXN_KEY_BYTES_MAX &&
                 change.last.len <= TXN_KEY_BYTES_MAX &&
                 (change.first.len == 0) == (change.last.len == 0) &&
                 slice_compare(change.first, change.last) <= 0;
    if (!sound) return STATUS_CORRUPTION;
    *ret_change = change;
    return STATUS_OK;
}

enum status range_safe_point_check(struct slice body, struct buf *why) {
    struct range_safe_point change;
    enum status status = decode(body, &change);
    if (status != STATUS_OK) buf_printf(why, "its safe point is malformed");
    return status;
}

bool range_safe_point_alone(struct slice body) {
    struct range_safe_point change;
    return decode(body, &change) == STATUS_OK && change.first.len > 0;
}

/* The state never goes back, whatever an earlier leader has left in the log. */
static void raise_safe_point(struct range_replica *replica, uint64_t safe_point) {
    struct range_state *state = &replica->range_state;
    if (safe_point > state->safe_point) {
        state->safe_point = safe_point;
        replica->apply.record_changed = true;
    }
    /* Everything up to the safe point is in the log before it, so it is applied. */
    if (replica->apply.state.last_commit_ts < state->safe_point)
        replica->apply.state.last_commit_ts = state->safe_point;
}

static void raise_swept(struct range_replica *replica, uint64_t swept) {
    struct range_state *state = &replica->range_state;
    if (swept > state->safe_point) swept = state->safe_point;
    if (swept <= state->swept) return;
    state->swept = swept;
    replica->apply.record_changed = true;
}

/* False: so many keys have come between the first and the last one that some are left. */
static bool sweep(struct range_replica *replica, const struct raft_entry *entry,
                  const struct range_safe_point *change) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    struct slice start = slice_from_buf(&descriptor->start), limit;
    struct buf behind = buf_from_slice(change->last);
    buf_append_byte(&behind, 0); /* the smallest key behind the last one */
    limit = slice_from_buf(&behind);
    if (slice_compare(start, change->first) < 0) start = change->first;
    if (descriptor->end.len > 0 && slice_compare(slice_from_buf(&descriptor->end), limit) < 0)
        limit = slice_from_buf(&descriptor->end);
    struct txn_sweep result = {0};
    struct txn_span span = {.start = start,
                            .end = limit,
                            .safe_point = replica->range_state.safe_point,
                            .expiry = replica->range_state.expiry};
    enum status status = STATUS_OK;
    if (slice_compare(start, limit) < 0)
        status = txn_sweep(replica->worker->store->engine, &span, RANGE_SWEEP_APPLIED_MAX,
                           replica->worker->apply.batch, &result);
    if (status != STATUS_OK)
        range_apply_fail(replica, entry, "the storage engine: %s", status_text(status));
    metric_add(&metric_range_keys_swept_total, result.found);
    bool all = result.next.len == 0;
    txn_sweep_done(&result);
    buf_done(&behind);
    return all;
}

void range_safe_point_apply(struct range_replica *replica, const struct raft_entry *entry,
                            struct slice body) {
    struct range_safe_point change;
    enum status status = decode(body, &change);
    if (status != STATUS_OK)
        range_apply_fail(replica, entry, "its safe point: %s", status_text(status));
    raise_safe_point(replica, change.safe_point);
    if (change.first.len == 0 || sweep(replica, entry, &change))
        raise_swept(replica, change.swept);
    else
        replica->forgetting->sweep_safe_point = 0; /* the leader's search begins anew */
}
