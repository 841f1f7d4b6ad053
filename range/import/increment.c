/* The entry that brings a standby's range some rows of its primary. Its body is that of an IMPORT
 * request (range/protocol/import_message.h), and its rows go into the round's batch.
 *
 * 1. The entries of one increment have one `begun_ts`, and name each version and record once. They
 *    may come in any order, and any number of times.
 * 2. An entry is void once the range has a later timestamp, from an increment or from a write after
 *    the promotion. A late copy could otherwise put back a request's earlier record.
 * 3. No read sees the rows before placement has raised the moment above them (read/read_at.c). */
#include "range/import/internal.h"

#include "range/expiring/expiring.h"
#include "range/gc/gc.h"
#include "range/read/read.h"
#include "range/size/size.h"
#include "storage/clears/clears.h"
#include "txn/evaluate.h"

enum status range_increment_check(struct slice body, struct buf *why) {
    struct range_import increment;
    if (range_import_decode(body, &increment) && increment.is_increment) return STATUS_OK;
    buf_printf(why, "its increment is malformed");
    return STATUS_CORRUPTION;
}

/* Returns how many of the rows are deletions. A row below the safe point is a late copy, and the
 * deletion that once hid it may be gone. */
static uint64_t write_rows(struct range_replica *replica, const struct range_import *increment) {
    struct storage_batch *batch = replica->worker->apply.batch;
    struct range_import_rows rows = {.in = decoder_make(increment->rows)};
    uint64_t deletions = 0;
    while (range_import_rows_next(&rows)) {
        const struct slice key = slice_from_buf(&rows.key);
        if (rows.row.ts <= replica->range_state.safe_point) continue;
        if (increment->removes)
            storage_batch_delete(batch, rows.family, key);
        else
            storage_batch_put(batch, rows.family, key, slice_from_buf(&rows.value));
        deletions += rows.row.kind == RANGE_EXPORT_DELETION;
    }
    range_import_rows_done(&rows);
    return deletions;
}

static void take(struct range_replica *replica, const struct range_import *increment) {
    replica->apply.state.last_commit_ts = increment->begun_ts;
    const uint64_t deletions = write_rows(replica, increment);
    storage_clears_written_in(replica->worker->store->engine, replica->worker->apply.batch,
                              slice_from_buf(&replica->descriptor.start),
                              slice_from_buf(&replica->descriptor.end));
    replica->apply.generation = 0;
    txn_apply_forget(replica->worker->apply.txn);
    range_effects_forget(replica);
    range_size_written(replica, increment->rows.len);
    range_forget_written(replica, deletions);
    if (increment->seals) range_history_begin(replica, increment->begun_ts);
}

void range_increment_apply(struct range_replica *replica, const struct raft_entry *entry,
                           struct slice body) {
    struct range_import increment;
    if (!range_import_decode(body, &increment))
        range_apply_fail(replica, entry, "its increment is malformed");
    if (!range_import_fits(replica, &increment)) return; /* a split came first: BUSY */
    struct range_reply reply = {.code = RANGE_REPLY_OK, .kind = RANGE_IMPORT};
    if (increment.begun_ts < replica->apply.state.last_commit_ts)
        reply.as_of = RANGE_IMPORT_TAKEN;
    else
        take(replica, &increment);
    if (increment.rows.len > 0) range_expiring_imported(replica, entry);
    range_admin_answer(replica, entry->id, &reply);
}
