/* An IMPORT request before the log.
 *
 * Processes that share a restore divide the ranges by claims. A claim is only advice, kept in the
 * leader's memory: two that fill one range send the same rows. What counts is the seal, which says
 * that the range is complete. So a claimant's seal must be for exactly the range's keys. */
#include "range/import/internal.h"

#include "txn/request_record.h"

enum import_kind {
    IMPORT_MALFORMED,  /* or outside of the range */
    IMPORT_ROWS,       /* rows, or the seal of a restore that runs alone */
    IMPORT_CLAIM,      /* a claimant without rows, which may seal */
    IMPORT_TABLE_PART, /* for this replica to stage; stage.c checks its rows */
    IMPORT_TABLE,      /* installs a table that was staged */
    IMPORT_INCREMENT,  /* for a standby */
};

/* ---- decoding and checking ---- */

static enum import_kind decode_import(const struct range_replica *replica, struct slice bytes,
                                      struct range_import *ret_import) {
    if (range_import_stages(bytes, ret_import)) return IMPORT_TABLE_PART;
    if (!range_import_decode(bytes, ret_import)) return IMPORT_MALFORMED;
    if (ret_import->table.number) return IMPORT_TABLE;
    if (!range_import_fits(replica, ret_import)) return IMPORT_MALFORMED;
    if (ret_import->is_increment) return IMPORT_INCREMENT;
    return ret_import->claimant && ret_import->first_key.len == 0 ? IMPORT_CLAIM : IMPORT_ROWS;
}

static enum status check_standby(const struct range_store *store, struct buf *text) {
    if (range_store_role(store) == CLUSTER_STANDBY) return STATUS_OK;
    buf_printf(text, "this node does not know its cluster as a standby");
    return STATUS_UNAVAILABLE;
}

static enum status check_restore(const struct range_store *store, struct buf *text) {
    if (range_store_role(store) != CLUSTER_STANDBY && range_store_restoring(store))
        return STATUS_OK;
    buf_printf(text, "this node knows of no restore that is under way");
    return STATUS_UNAVAILABLE;
}

/* UNAVAILABLE: as far as this node knows, its cluster takes no such import now. */
static enum status check_cluster(const struct range_store *store, enum import_kind kind,
                                 struct buf *text) {
    return kind == IMPORT_INCREMENT ? check_standby(store, text) : check_restore(store, text);
}

static bool is_readable_deletion(struct slice value) {
    struct decoder in = decoder_make(value);
    return value.len == 0 || (decode_varint(&in) > 0 && decoder_finished(&in));
}

static bool is_readable(const struct range_export_row *row, struct arena *arena) {
    struct txn_request_record record;
    struct slice value;
    if (row->kind == RANGE_EXPORT_DELETION) return is_readable_deletion(row->value);
    if (row->kind == RANGE_EXPORT_RECORD)
        return txn_request_record_decode(row->value, arena, &record) == STATUS_OK;
    return range_export_row_user_value(row, &value);
}

/* A row that this program cannot read would stop every replica at the first command for its key. */
static bool are_readable(struct slice rows) {
    struct decoder in = decoder_make(rows);
    struct arena arena = {0};
    struct range_export_row row;
    bool readable = true;
    while (readable && range_export_row_decode(&in, &row))
        readable = is_readable(&row, &arena);
    arena_done(&arena);
    return readable;
}

/* INVALID: the import's rows must not reach the log. */
static enum status check_rows(enum import_kind kind, const struct range_import *import,
                              struct buf *text) {
    switch (kind) {
    case IMPORT_MALFORMED:
        buf_printf(text, "the imported rows are malformed, or lie outside of the range");
        return STATUS_INVALID;
    case IMPORT_ROWS:
    case IMPORT_INCREMENT:
        if (import->removes || are_readable(import->rows)) break;
        buf_printf(text, "the backup has rows that this release cannot read; upgrade the nodes");
        return STATUS_INVALID;
    case IMPORT_CLAIM:
    case IMPORT_TABLE_PART:
    case IMPORT_TABLE:
        break;
    }
    return STATUS_OK;
}

/* In an older cluster, a replica might not read such a row, and no range would look for it when it
 * is due. UNAVAILABLE, because this node may just not have heard of the upgrade yet. */
static enum status check_deadlines(const struct range_store *store, struct slice rows,
                                   struct buf *text) {
    if (range_store_has(store, FEATURE_DEADLINES)) return STATUS_OK;
    struct decoder in = decoder_make(rows);
    for (struct range_export_row row; range_export_row_decode(&in, &row);) {
        if (range_export_row_deadline_ms(&row) == 0) continue;
        buf_printf(text,
                   "the backup has keys with a ttl, which need cluster version %u; run `flotilla "
                   "admin upgrade finalize` on this cluster",
                   feature_version(FEATURE_DEADLINES));
        return STATUS_UNAVAILABLE;
    }
    return STATUS_OK;
}

/* ---- proposing ---- */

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
        import.begins_history = true;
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

/* ---- claims ---- */

/* Gives the range to the claimant for a while. A seal also takes it from another claimant. */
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

/* Answers a claim at once, or proposes its seal. */
static enum status admit_claim(struct range_replica *replica, struct range_client *client,
                               const struct range_request *request,
                               const struct range_import *import, struct buf *text,
                               struct raft_log_id *ret_id) {
    const struct range_state *state = &replica->range_state;
    if (state->safe_point > 0 && state->safe_point != state->history_ts) { /* no seal did that */
        buf_printf(text, "a range was written to or recovered meanwhile; restore without --share");
        return STATUS_INVALID;
    }
    enum range_import_answer answer = claim(replica, request, import);
    if (import->seals && answer == RANGE_IMPORT_DONE)
        return propose(replica, *import, request->import, ret_id);
    range_import_answer(replica->worker, client, request->call_id, answer);
    return STATUS_OK;
}

/* ---- the request ---- */

enum status range_import_admit(struct range_replica *replica, struct range_client *client,
                               const struct range_request *request, struct buf *text,
                               struct raft_log_id *ret_id) {
    struct range_import import;
    const enum import_kind kind = decode_import(replica, request->import, &import);
    enum status status = check_cluster(replica->worker->store, kind, text);
    if (status == STATUS_OK) status = check_rows(kind, &import, text);
    if (status == STATUS_OK) status = check_deadlines(replica->worker->store, import.rows, text);
    if (status != STATUS_OK) return status;
    *ret_id = (struct raft_log_id){0};
    if (kind == IMPORT_TABLE_PART) return range_import_stage(replica, client, request, &import);
    if (!range_replica_may_propose(replica)) return STATUS_BUSY;
    if (kind == IMPORT_CLAIM) return admit_claim(replica, client, request, &import, text, ret_id);
    return propose(replica, import, request->import, ret_id);
}
