/* An IMPORT request before the log.
 *
 * Processes that share a restore divide the ranges by claims. A claim is only advice, kept in the
 * leader's memory: two that fill one range send the same rows. What counts is the seal, which says
 * that the range is complete. So a claimant's seal must be for exactly the range's keys. */
#include "range/import/internal.h"

#include "txn/request_record.h"

/* A row that this program cannot read would stop every replica at the first command for its key. */
static bool is_readable(struct slice rows) {
    struct decoder in = decoder_make(rows);
    struct arena arena = {0};
    struct range_export_row row;
    struct txn_request_record record;
    struct slice value;
    bool readable = true;
    while (readable && range_export_row_decode(&in, &row))
        readable =
            row.kind == RANGE_EXPORT_RECORD
                ? txn_request_record_decode(row.value, &arena, &record) == STATUS_OK
                : row.kind == RANGE_EXPORT_DELETION || range_export_row_user_value(&row, &value);
    arena_done(&arena);
    return readable;
}

static enum status open_import(const struct range_replica *replica, struct slice bytes,
                               struct buf *text, struct range_import *ret_import) {
    const struct range_store *store = replica->worker->store;
    bool stages = range_import_stages(bytes, ret_import); /* those rows are checked later */
    bool is_sound = (stages || range_import_decode(bytes, ret_import)) &&
                    (ret_import->table.number || range_import_fits(replica, ret_import));
    bool is_new = is_sound && (ret_import->claimant || ret_import->table.number);
    bool is_increment = is_sound && ret_import->is_increment;
    bool is_standby = range_store_role(store) == CLUSTER_STANDBY;
    if (is_increment && !(is_standby && range_store_has(store, FEATURE_STANDBYS))) {
        buf_printf(text, "this node does not know its cluster as a standby");
        return STATUS_UNAVAILABLE;
    }
    if (!is_increment &&
        (is_standby || !range_store_restoring(store) ||
         !range_store_has(store, is_new ? FEATURE_STAGED_TABLES : FEATURE_BACKUPS))) {
        buf_printf(text, "this node knows of no restore that is under way");
        return STATUS_UNAVAILABLE;
    }
    if (!is_sound) {
        buf_printf(text, "the imported rows are malformed, or lie outside of the range");
        return STATUS_INVALID;
    }
    if (stages || ret_import->removes || is_readable(ret_import->rows)) return STATUS_OK;
    buf_printf(text, "the backup has rows that this release cannot read; upgrade the nodes");
    return STATUS_INVALID;
}

/* A sender that hears nothing sends its import again. Another entry would be as slow as the first,
 * and keep the next copies waiting, so the copy waits for the first. */
static bool is_under_way(const struct range_replica *replica, uint64_t hash,
                         struct raft_log_id *ret_id) {
    for (uint32_t i = 0; i < RANGE_IMPORTS_REMEMBERED; i++) {
        const struct range_proposed_import *known = &replica->worker->imports[i];
        if (known->range_id != range_replica_id(replica) || known->hash != hash ||
            known->id.term != replica->lead_term ||
            known->id.index <= replica->applied.applied.index)
            continue;
        *ret_id = known->id;
        return true;
    }
    return false;
}

static enum status propose(struct range_replica *replica, struct range_import import,
                           struct slice bytes, struct raft_log_id *ret_id) {
    struct range_worker *worker = replica->worker;
    const uint64_t hash = checksum64(bytes);
    if (is_under_way(replica, hash, ret_id)) return STATUS_OK;
    struct buf seal = {0};
    if (import.seals && !import.is_increment) {
        import.begins_history = range_store_has(worker->store, FEATURE_HISTORIES);
        range_import_encode(&seal, &import);
        bytes = slice_from_buf(&seal);
    }
    enum status status = range_admin_propose(
        replica, import.is_increment ? RANGE_ENTRY_INCREMENT : RANGE_ENTRY_IMPORT, bytes, false,
        ret_id);
    buf_done(&seal);
    if (status != STATUS_OK) return status;
    range_propose_only_above(replica, import.newest_ts);
    worker->imports[worker->imports_at++ % RANGE_IMPORTS_REMEMBERED] =
        (struct range_proposed_import){range_replica_id(replica), hash, *ret_id};
    return STATUS_OK;
}

/* For a claim, and for a claimant's seal, which needs no claim. */
static enum range_import_answer claim(struct range_replica *replica,
                                      const struct range_request *request,
                                      const struct range_import *import) {
    const uint64_t now_us = replica->worker->now_us;
    bool is_whole = slice_equal(request->start, slice_from_buf(&replica->descriptor.start)) &&
                    slice_equal(request->end, slice_from_buf(&replica->descriptor.end)) &&
                    !range_state_binds(&replica->range_state);
    bool is_free = replica->claim.claimant == import->claimant || now_us >= replica->claim.until_us;
    if (replica->range_state.safe_point > 0) return RANGE_IMPORT_SEALED;
    if (!is_whole || !(is_free || import->seals)) return RANGE_IMPORT_TAKEN;
    replica->claim.claimant = import->claimant;
    replica->claim.until_us = now_us + RANGE_IMPORT_CLAIM_US;
    return RANGE_IMPORT_DONE;
}

enum status range_import_admit(struct range_replica *replica, struct range_client *client,
                               const struct range_request *request, struct buf *text,
                               struct raft_log_id *ret_id) {
    const struct range_state *state = &replica->range_state;
    struct range_import import;
    enum status status = open_import(replica, request->import, text, &import);
    if (status != STATUS_OK) return status;
    *ret_id = (struct raft_log_id){0};
    if (import.table.number && import.rows.len > 0)
        return range_import_stage(replica, client, request, &import);
    if (!range_replica_may_propose(replica)) return STATUS_BUSY;
    if (!import.claimant || import.first_key.len > 0)
        return propose(replica, import, request->import, ret_id);
    if (state->safe_point > 0 && state->safe_point != state->history_ts) { /* no seal did that */
        buf_printf(text, "a range was written to or recovered meanwhile; restore without --share");
        return STATUS_INVALID;
    }
    enum range_import_answer answer = claim(replica, request, &import);
    if (import.seals && answer == RANGE_IMPORT_DONE)
        return propose(replica, import, request->import, ret_id);
    range_import_answer(replica->worker, client, request->call_id, answer);
    return STATUS_OK;
}
