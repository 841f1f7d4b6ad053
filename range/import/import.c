/* The entry's body is that of the request (range/protocol/import_message.h).
 *
 * 1. Applying an import twice leaves the same rows, so it may be sent any number of times.
 * 2. Its rows are void once the safe point has reached its `begun_ts`. A restore seals every range
 *    before it opens the cluster. So a late copy cannot bring back a key that a client has deleted,
 *    not even through a leader that has yet to hear of the opening. A table, and the rows of a
 *    claimant, are void after any seal, since another process may have begun earlier.
 * 3. A table is void unless the range has the replicas at which it was staged (stage.c). */
#include "range/import/internal.h"

#include "base/numbers.h"
#include "range/expiring/expiring.h"
#include "range/gc/gc.h"
#include "range/read/read.h"
#include "range/size/size.h"
#include "txn/evaluate.h"

bool range_import_fits(const struct range_replica *replica, const struct range_import *import) {
    return import->first_key.len == 0 ||
           (range_descriptor_contains(&replica->descriptor, import->first_key) &&
            range_descriptor_contains(&replica->descriptor, import->last_key));
}

enum range_import_answer range_import_judge_table(const struct range_replica *replica,
                                                  const struct range_import *import) {
    if (replica->range_state.safe_point > 0) return RANGE_IMPORT_SEALED;
    bool is_meant = import->table.range_id == range_replica_id(replica) &&
                    import->table.range_id <= STORAGE_TABLE_OWNER_MAX &&
                    import->table.conf_version == replica->descriptor.epoch.conf_version;
    return is_meant && range_import_fits(replica, import) ? RANGE_IMPORT_DONE
                                                          : RANGE_IMPORT_CHANGED;
}

enum status range_import_check(struct slice body, struct buf *why) {
    struct range_import import;
    if (range_import_decode(body, &import) && !import.is_increment) return STATUS_OK;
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
    replica->apply.generation = 0;
    txn_apply_forget(replica->worker->apply.txn);
    range_effects_forget(replica);
    range_size_written(replica, import->rows.len + import->table.bytes);
    if (import->seals) range_safe_point_start_at(replica, import->begun_ts);
    if (import->begins_history) range_history_begin(replica, import->begun_ts);
    if (import->seals) range_import_tidy(replica);
    range_forget_written(replica, 0);
}

void range_import_apply(struct range_replica *replica, const struct raft_entry *entry,
                        struct slice body) {
    const struct range_state *state = &replica->range_state;
    struct range_import import;
    if (!range_import_decode(body, &import))
        range_apply_fail(replica, entry, "its imported rows are malformed");
    /* A split came first; the sender hears BUSY. */
    if (!import.table.number && !range_import_fits(replica, &import)) return;
    struct range_reply reply = {.code = RANGE_REPLY_OK, .kind = RANGE_IMPORT};
    bool has_rows = import.first_key.len > 0;
    if (import.table.number)
        reply.as_of = range_import_judge_table(replica, &import);
    else if (import.claimant && state->safe_point > 0)
        reply.as_of = RANGE_IMPORT_SEALED;
    /* All runs of a standby's first copy have one `begun_ts`, and go on behind each other's seal.
     */
    const bool is_sealed = has_rows && state->safe_point >= import.begun_ts;
    if (reply.as_of == RANGE_IMPORT_DONE && is_sealed && state->safe_point > import.begun_ts) {
        reply.code = RANGE_REPLY_INVALID;
        reply.text = SLICE_LITERAL("another run of this restore has completed the range");
    } else if (reply.as_of == RANGE_IMPORT_DONE && !is_sealed) {
        if (has_rows && !range_import_store_rows(replica, entry, &import)) return;
        take(replica, &import);
        if (has_rows) range_expiring_imported(replica, entry);
        if (!import.table.number && !import.claimant)
            reply.as_of = txn_expiry_after(state->expiry, import.begun_ts).requests;
    }
    range_admin_answer(replica, entry->id, &reply);
}
