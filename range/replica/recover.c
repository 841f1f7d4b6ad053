/* Starting from what the engine holds: every replica record becomes a replica again, and goes on
 * from its persisted applied index. */
#include "range/replica/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "range/node/internal.h"
#include "range/node/node.h"
#include "range/size/size.h"
#include "range/snapshot/snapshot.h"
#include "storage/clears/clears.h"
#include "storage/engine_impl.h"
#include "storage/shared_log.h"

/* One sentence for the operator: what is broken, and what to do. */
static enum status explain(struct buf *error, uint64_t range_id, const char *what,
                           enum status status) {
    buf_printf(error, "range %" PRIu64 ": %s: %s; %s", range_id, what, status_text(status),
               status == STATUS_UNSUPPORTED
                   ? "it was written by a newer version of flotilla: start that version"
                   : "remove this node's data directory and let it join as a new node, the other "
                     "replicas have the data");
    return status;
}

/* What recovery knows beside the replica records. */
struct recovery {
    struct range_store *store;
    struct range_position_table positions;
    struct storage_batch *batch; /* puts every state into a row of its own (P4 of positions.c) */
    uint64_t count;
};

/* The state that goes with the effects in the engine: of its own row, or of a newer one. */
static enum status read_apply_state(struct recovery *recovery, struct range_replica *replica) {
    struct buf bytes = {0};
    enum status status = raft_log_get_state(&replica->host.log, RAFT_LOG_APPLY_STATE, &bytes);
    if (status == STATUS_OK)
        status = range_apply_state_decode(slice_from_buf(&bytes), &replica->applied);
    buf_done(&bytes);
    if (status == STATUS_OK &&
        range_positions_resolve(&recovery->positions, range_replica_id(replica),
                                replica->replica_id, &replica->applied))
        range_replica_put_apply_state(replica, recovery->batch, &replica->applied);
    return status == STATUS_NOT_FOUND ? STATUS_CORRUPTION : status;
}

static enum status recover_replica(struct recovery *recovery,
                                   const struct range_replica_record *record, struct buf *error) {
    struct range_store *store = recovery->store;
    uint64_t range_id = record->descriptor.range_id;
    struct range_worker *worker = range_store_owner(store, range_id);
    struct range_replica *replica = range_replica_new(worker, record);
    uint64_t holder;
    if (record->tombstone) {
        range_owners_note_gone(store->owners, range_id, record->replica_id);
        return STATUS_OK;
    }
    if (!range_spans_take(store->spans, range_id, slice_from_buf(&record->descriptor.start),
                          slice_from_buf(&record->descriptor.end), &holder))
        return explain(error, range_id, "another range has a part of its keys", STATUS_CORRUPTION);
    enum status status = raft_log_open(&replica->host.log, store->engine, range_id);
    if (status != STATUS_OK) return explain(error, range_id, "its log cannot be read", status);
    struct raft_hard_state hard_state = {0};
    status = raft_host_read_hard_state(&replica->host, &hard_state);
    if (status == STATUS_NOT_FOUND) status = STATUS_CORRUPTION; /* written at its birth */
    if (status != STATUS_OK) return explain(error, range_id, "its hard state is bad", status);
    status = read_apply_state(recovery, replica);
    if (status != STATUS_OK) return explain(error, range_id, "its apply state is bad", status);
    if (!raft_host_consistent(&replica->host, &hard_state))
        return explain(error, range_id, "its log and its states do not fit together",
                       STATUS_CORRUPTION);
    status = range_snapshot_check_interrupted(store->engine, &record->descriptor);
    if (status != STATUS_OK)
        return explain(error, range_id, "its last snapshot does not read back", status);
    status = txn_locks_load(worker->locks, store->engine, slice_from_buf(&record->descriptor.start),
                            slice_from_buf(&record->descriptor.end));
    if (status != STATUS_OK) return explain(error, range_id, "its locks cannot be read", status);
    if (!range_descriptor_replica(&record->descriptor, record->replica_id)) {
        range_remove_begin(replica); /* it had applied its removal when the node stopped */
        return STATUS_OK;
    }
    range_replica_activate(replica, &hard_state, true);
    range_long_log_recall(replica);
    status = range_size_recall(replica);
    if (status != STATUS_OK) return explain(error, range_id, "its measure cannot be read", status);
    range_status_publish(replica);
    return STATUS_OK;
}

static enum status recover_record(struct recovery *recovery, struct slice key, struct slice value,
                                  struct buf *error) {
    const struct range_store_config *config = &recovery->store->config;
    struct decoder in = decoder_make(key);
    (void)decode_fixed(&in, range_record_begin().len); /* the prefix that was iterated over */
    uint64_t range_id = decode_u64_be(&in);
    struct range_replica_record record;
    enum status status = range_replica_record_decode(value, &record);
    if (status != STATUS_OK) return explain(error, range_id, "its replica record is bad", status);
    const struct range_replica_ref *own =
        range_descriptor_replica(&record.descriptor, record.replica_id);
    if (!decoder_finished(&in) || record.descriptor.range_id != range_id) {
        status = explain(error, range_id, "its replica record is bad", STATUS_CORRUPTION);
    } else if (!record.tombstone && own && own->node_id != config->node_id) {
        buf_printf(error,
                   "range %" PRIu64 ": its replica here belongs to node %" PRIu64
                   " but this is node %" PRIu64 "; is this another node's data directory?",
                   range_id, own->node_id, config->node_id);
        status = STATUS_MISMATCH;
    } else {
        status = recover_replica(recovery, &record, error);
    }
    range_descriptor_done(&record.descriptor);
    return status;
}

static enum status recover_records(struct recovery *recovery, struct buf *error) {
    struct storage_iterator *iterator = storage_iterator_new(
        recovery->store->engine, NULL, STORAGE_META, range_record_begin(), range_record_end());
    enum status status = STATUS_OK;
    storage_iterator_seek_first(iterator);
    while (status == STATUS_OK && storage_iterator_valid(iterator)) {
        status = recover_record(recovery, storage_iterator_key(iterator),
                                storage_iterator_value(iterator), error);
        storage_iterator_next(iterator);
        recovery->count++;
    }
    if (status == STATUS_OK) {
        status = storage_iterator_status(iterator);
        if (status != STATUS_OK)
            buf_printf(error, "the replica records cannot be read: %s", status_text(status));
    }
    storage_iterator_free(iterator);
    return status;
}

static enum status recover_shared_logs(const struct range_store *store, struct buf *error) {
    enum status status = shared_log_recover(store->engine);
    if (status != STATUS_OK)
        buf_printf(error, "the shared logs cannot be recovered: %s", status_text(status));
    return status;
}

static enum status recover_positions(struct recovery *recovery, struct buf *error) {
    enum status status =
        range_positions_read(recovery->store->engine, recovery->batch, &recovery->positions);
    if (status != STATUS_OK)
        buf_printf(error, "the apply states cannot be read: %s", status_text(status));
    return status;
}

static enum status write_recovered(struct recovery *recovery, struct buf *error) {
    if (storage_batch_count(recovery->batch) == 0) return STATUS_OK;
    enum status status = storage_write(recovery->store->engine, recovery->batch, STORAGE_BUFFERED);
    if (status != STATUS_OK)
        buf_printf(error, "the apply states cannot be written: %s", status_text(status));
    return status;
}

enum status range_recover(struct range_store *store, struct buf *error) {
    storage_clears_forget(store->engine, SLICE_EMPTY, SLICE_EMPTY); /* of an earlier store */
    struct recovery recovery = {.store = store, .batch = storage_batch_new(store->engine)};
    enum status status = recover_shared_logs(store, error);
    if (status == STATUS_OK) status = recover_positions(&recovery, error);
    if (status == STATUS_OK) status = recover_records(&recovery, error);
    if (status == STATUS_OK) status = write_recovered(&recovery, error);
    if (status == STATUS_OK)
        log_info("range_recovered", "node=%" PRIu64 " ranges=%" PRIu64, store->config.node_id,
                 recovery.count);
    range_position_table_done(&recovery.positions);
    storage_batch_free(recovery.batch);
    return status;
}
