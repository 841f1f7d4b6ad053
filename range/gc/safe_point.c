/* The safe point of a range: history below it may be gone, on some replicas sooner than on others.
 * An entry of the log raises it, and removes deleted keys.
 *
 *   body := safe point u64 ‖ swept u64 ‖ first key ‖ last key (length-prefixed; both empty: none) ‖
 *           1 (u8), if it summarizes (from cluster version 6 on) ‖ [floor u64]
 *
 * A 2 in place of that 1 (from cluster version 8 on) also flattens the summary, for an erasure. A 3
 * (from version 11 on) sweeps the first clears at or below the safe point, and names no keys.
 *
 * Deleted keys from the first to the last one are removed (txn/sweep.h), as far as they are the
 * range's and its safe point allows. `swept`: the leader found no others up to there.
 *
 * From the first entry that summarizes, the range notes what any entry removes
 * (formats/forgotten.h). The note and the removal are one write.
 *
 * Before cluster version 7, an unsafe recovery sets the summary's floor to UINT64_MAX. The next
 * entry that raises the safe point brings a floor from after the end of the lost history. */
#include "range/gc/internal.h"

#include "base/numbers.h"
#include "range/disk/disk.h"
#include "range/metrics.h"
#include "range/read/read.h"
#include "range/requests/requests.h"
#include "range/size/size.h"
#include "storage/view.h"
#include "txn/reserved.h"

#define CLEAR_STEPS_SHARE 4U /* of a command's, for one sweep of clears */

enum { SUMMARIZES = 1, FLATTENS = 2, SWEEPS_CLEARS = 3 };

static uint8_t mode_of(const struct range_safe_point *change) {
    if (change->sweeps_clears) return SWEEPS_CLEARS;
    return change->flattens ? FLATTENS : SUMMARIZES;
}

enum status range_safe_point_propose(struct range_replica *replica,
                                     const struct range_safe_point *change,
                                     struct raft_log_id *ret_id) {
    struct buf body = {0};
    encode_u64(&body, change->safe_point);
    encode_u64(&body, change->swept);
    encode_bytes(&body, change->first);
    encode_bytes(&body, change->last);
    encode_u8(&body, mode_of(change));
    if (change->floor > 0) encode_u64(&body, change->floor);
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
    change.summarizes = decoder_left(&in) > 0;
    uint8_t mode = change.summarizes ? decode_u8(&in) : SUMMARIZES;
    if (mode < SUMMARIZES || mode > SWEEPS_CLEARS ||
        (mode == SWEEPS_CLEARS && change.first.len > 0))
        return STATUS_CORRUPTION;
    change.sweeps_clears = mode == SWEEPS_CLEARS;
    change.flattens = mode == FLATTENS;
    if (decoder_left(&in) > 0) change.floor = decode_u64(&in);
    bool sound = decoder_finished(&in) && txn_key_fits(change.first, true) &&
                 txn_key_fits(change.last, true) &&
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
    return decode(body, &change) == STATUS_OK && (change.first.len > 0 || change.sweeps_clears);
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

void range_safe_point_start_at(struct range_replica *replica, uint64_t ts) {
    raise_safe_point(replica, ts);
    raise_swept(replica, ts);
    range_size_deleted(replica); /* later versions may be deletions */
    if (!replica->range_state.forgotten.kept) return;
    range_forgotten_keep(&replica->range_state.forgotten, ts);
    replica->apply.record_changed = true;
}

void range_history_begin(struct range_replica *replica, uint64_t ts) {
    replica->range_state.history_ts = max_u64(replica->range_state.history_ts, ts);
    replica->apply.state.last_commit_ts = max_u64(replica->apply.state.last_commit_ts, ts);
    replica->apply.record_changed = true;
    range_effects_forget(replica);
}

/* Where the entry sweeps. The span borrows `behind`. */
static struct txn_span swept_span(const struct range_replica *replica,
                                  const struct range_safe_point *change, struct buf *behind) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    buf_assign(behind, change->last);
    buf_append_byte(behind, 0); /* the smallest key behind the last one */
    struct txn_span span = {.start = slice_from_buf(&descriptor->start),
                            .end = slice_from_buf(behind),
                            .safe_point =
                                max_u64(replica->range_state.safe_point, change->safe_point),
                            .expiry = replica->range_state.expiry};
    if (slice_compare(span.start, change->first) < 0) span.start = change->first;
    if (change->sweeps_clears ||
        (descriptor->end.len > 0 && slice_compare(slice_from_buf(&descriptor->end), span.end) < 0))
        span.end = slice_from_buf(&descriptor->end);
    return span;
}

/* The same on all replicas. */
static uint64_t clear_steps(const struct range_store *store) {
    return range_limit(store->config.command_steps_max, TXN_COMMAND_STEPS_MAX) / CLEAR_STEPS_SHARE +
           1;
}

/* The same reads as the sweep, without its effects. */
static enum status rehearse(const struct range_store *store, struct storage_engine *view,
                            const struct txn_want *want) {
    struct txn_span span = {.start = want->key, .end = want->end, .safe_point = want->version};
    struct storage_batch *batch = storage_batch_new(store->engine);
    struct txn_sweep result = {0};
    enum status status = txn_sweep(view, &span, RANGE_SWEEP_APPLIED_MAX, batch, &result);
    txn_sweep_done(&result);
    storage_batch_free(batch);
    return status;
}

static enum status rehearse_clears(const struct range_store *store, struct storage_engine *view,
                                   const struct txn_want *want) {
    const struct txn_span span = {
        .start = want->key, .end = want->end, .safe_point = want->version};
    const struct txn_sweep_work work = {storage_batch_new(store->engine), clear_steps(store), true};
    struct txn_sweep result = {0};
    enum status status = txn_sweep_clears(view, &span, work, &result);
    txn_sweep_done(&result);
    storage_batch_free(work.batch);
    return status;
}

static void note_removed(void *ctx, struct slice key, uint64_t deleted_ts) {
    range_forgotten_note(ctx, key, deleted_ts);
}

/* Sweeps into the round's batch, and notes in the summary what goes. */
static enum status remove_keys(struct range_replica *replica, const struct txn_span *span,
                               bool of_clears, struct txn_sweep *ret_result) {
    struct storage_engine *engine = replica->worker->store->engine;
    struct range_forgotten *summary = &replica->range_state.forgotten;
    struct range_forgotten_edit *edit = NULL;
    if (replica->apply.fetched) engine = storage_fetched_player(replica->apply.fetched, engine);
    if (summary->kept) {
        const struct range_forgotten_keys own = {slice_from_buf(&replica->descriptor.start),
                                                 slice_from_buf(&replica->descriptor.end)};
        edit = range_forgotten_edit_begin(summary, own);
        replica->apply.record_changed = true;
    }
    *ret_result = (struct txn_sweep){.on_found = edit ? note_removed : NULL, .ctx = edit};
    const struct txn_sweep_work work = {replica->worker->apply.batch,
                                        clear_steps(replica->worker->store), false};
    enum status status =
        of_clears ? txn_sweep_clears(engine, span, work, ret_result)
                  : txn_sweep(engine, span, RANGE_SWEEP_APPLIED_MAX, work.batch, ret_result);
    if (edit) range_forgotten_edit_end(edit);
    return status;
}

/* Whatever the range has dropped so far lies at or below its safe point. */
static void begin_summary(struct range_replica *replica, const struct range_safe_point *change) {
    struct range_state *state = &replica->range_state;
    if (!change->summarizes || state->forgotten.kept) return;
    range_forgotten_keep(&state->forgotten, state->safe_point);
    replica->apply.record_changed = true;
}

static void settle_floor(struct range_replica *replica, uint64_t floor) {
    struct range_forgotten *summary = &replica->range_state.forgotten;
    if (floor == 0 || summary->floor != UINT64_MAX) return;
    summary->floor = floor;
    replica->apply.record_changed = true;
}

static void flatten_summary(struct range_replica *replica) {
    range_forgotten_flatten(&replica->range_state.forgotten);
    replica->apply.record_changed = true;
}

/* BUSY: the disk pool fetches its rows. TOO_LARGE: so many keys have come between the first and the
 * last one that some are left. */
static enum status sweep(struct range_replica *replica, const struct range_safe_point *change,
                         const struct txn_span *span) {
    const struct range_store *store = replica->worker->store;
    struct storage_fetched *fetched = replica->apply.fetched;
    struct txn_want want = {TXN_WANT_INTERVAL, span->start, span->end, span->safe_point};
    range_fetch_fn *read = change->sweeps_clears ? rehearse_clears : rehearse;
    if (span->end.len > 0 && slice_compare(span->start, span->end) >= 0) return STATUS_OK;
    enum status status = fetched ? STATUS_OK : read(store, store->cached, &want);
    if (status == STATUS_BUSY) {
        struct range_fetch *fetch = range_fetch_new(store, read);
        (void)range_fetch_add(fetch, &want); /* the only one */
        range_fetch_submit(replica, fetch);
    }
    if (status != STATUS_OK) return status;
    struct txn_sweep result;
    begin_summary(replica, change);
    status = remove_keys(replica, span, change->sweeps_clears, &result);
    metric_add(&metric_range_keys_swept_total, result.found);
    range_size_swept(replica, result.removed_bytes);
    if (status == STATUS_OK && result.next.len > 0) status = STATUS_TOO_LARGE;
    txn_sweep_done(&result);
    return status;
}

void range_safe_point_apply(struct range_replica *replica, const struct raft_entry *entry,
                            struct slice body) {
    struct range_safe_point change;
    enum status status = decode(body, &change);
    if (status != STATUS_OK)
        range_apply_fail(replica, entry, "its safe point: %s", status_text(status));
    if (change.first.len > 0 || change.sweeps_clears) {
        struct buf behind = {0};
        struct txn_span span = swept_span(replica, &change, &behind);
        status = sweep(replica, &change, &span);
        buf_done(&behind);
    }
    replica->apply.held = status == STATUS_BUSY;
    if (replica->apply.held) return;
    if (status != STATUS_OK && status != STATUS_TOO_LARGE)
        range_apply_fail(replica, entry, "the storage engine: %s", status_text(status));
    begin_summary(replica, &change);
    settle_floor(replica, change.floor);
    if (change.flattens) flatten_summary(replica);
    raise_safe_point(replica, change.safe_point);
    if (status == STATUS_OK)
        raise_swept(replica, change.swept);
    else
        replica->forgetting->sweep_safe_point = 0; /* the leader's search begins anew */
}
