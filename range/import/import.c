/* The entry's body is that of the request (range/protocol/import_message.h).
 *
 * 1. Applying an import twice leaves the same rows, so it may be sent any number of times.
 * 2. Its rows are void once the safe point has reached its `begun_ts`. A restore seals every range
 *    before it opens the cluster. So a late copy cannot bring back a key that a client has deleted,
 *    not even through a leader that has yet to hear of the opening. */
#include "range/import/import.h"

#include "base/numbers.h"
#include "range/gc/gc.h"
#include "range/import/internal.h"
#include "range/protocol/import_message.h"
#include "range/read/read.h"
#include "range/requests/requests.h"
#include "range/size/size.h"
#include "txn/evaluate.h"
#include "txn/request_record.h"

static bool fits(const struct range_replica *replica, const struct range_import *import) {
    return import->rows.len == 0 ||
           (range_descriptor_contains(&replica->descriptor, import->first_key) &&
            range_descriptor_contains(&replica->descriptor, import->last_key));
}

/* A row that this program cannot read would stop every replica at the first command for its key. */
static bool is_readable(struct slice rows) {
    struct decoder in = decoder_make(rows);
    struct arena arena = {0};
    struct range_export_row row;
    struct txn_request_record record;
    struct slice value;
    bool readable = true;
    while (readable && range_export_row_decode(&in, &row))
        readable = row.kind == RANGE_EXPORT_RECORD
                       ? txn_request_record_decode(row.value, &arena, &record) == STATUS_OK
                       : range_export_row_user_value(&row, &value);
    arena_done(&arena);
    return readable;
}

enum status range_import_propose(struct range_replica *replica, struct slice bytes,
                                 struct buf *text, struct raft_log_id *ret_id) {
    const struct range_store *store = replica->worker->store;
    struct range_import import;
    if (!range_store_restoring(store) || !range_store_has(store, FEATURE_BACKUPS)) {
        buf_printf(text, "this node knows of no restore that is under way");
        return STATUS_UNAVAILABLE;
    }
    if (!range_import_decode(bytes, &import) || !fits(replica, &import)) {
        buf_printf(text, "the imported rows are malformed, or lie outside of the range");
        return STATUS_INVALID;
    }
    if (!is_readable(import.rows)) {
        buf_printf(text, "the backup has rows that this release cannot read; upgrade the nodes");
        return STATUS_INVALID;
    }
    if (!range_replica_may_propose(replica)) return STATUS_BUSY;
    struct buf seal = {0};
    if (import.seals) {
        import.begins_history = range_store_has(store, FEATURE_HISTORIES);
        range_import_encode(&seal, &import);
        bytes = slice_from_buf(&seal);
    }
    enum status status = range_admin_propose(replica, RANGE_ENTRY_IMPORT, bytes, false, ret_id);
    buf_done(&seal);
    if (status == STATUS_OK) range_propose_only_above(replica, import.newest_ts);
    return status;
}

enum status range_import_check(struct slice body, struct buf *why) {
    struct range_import import;
    if (range_import_decode(body, &import)) return STATUS_OK;
    buf_printf(why, "its imported rows are malformed");
    return STATUS_CORRUPTION;
}

/* The rows bypass the round's overlay, so no other entry of the round would see them. */
bool range_import_alone(struct slice body) {
    return true;
}

static void take(struct range_replica *replica, const struct range_import *import) {
    replica->apply.state.last_commit_ts =
        max_u64(replica->apply.state.last_commit_ts, import->newest_ts);
    txn_apply_forget(replica->worker->apply.txn);
    range_effects_forget(replica);
    range_size_written(replica, import->rows.len);
    if (import->seals) range_safe_point_start_at(replica, import->begun_ts);
    if (import->begins_history) range_history_begin(replica, import->begun_ts);
    range_forget_written(replica, 0);
}

void range_import_apply(struct range_replica *replica, const struct raft_entry *entry,
                        struct slice body) {
    const struct range_state *state = &replica->range_state;
    struct range_import import;
    if (!range_import_decode(body, &import))
        range_apply_fail(replica, entry, "its imported rows are malformed");
    if (!fits(replica, &import)) return; /* a split came first; the sender hears BUSY */
    struct range_reply reply = {.code = RANGE_REPLY_OK, .kind = RANGE_IMPORT};
    if (import.rows.len > 0 && state->safe_point >= import.begun_ts) {
        reply.code = RANGE_REPLY_INVALID;
        reply.text = SLICE_LITERAL("another run of this restore has completed the range");
    } else {
        if (import.rows.len > 0 && !range_import_store_rows(replica, entry, &import)) return;
        take(replica, &import);
        reply.as_of = txn_expiry_after(state->expiry, import.begun_ts).requests;
    }
    range_admin_answer(replica, entry->id, &reply);
}
