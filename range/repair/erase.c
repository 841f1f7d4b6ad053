/* A node's answers to the requests of an erasure (range/erasure.h). */
#include "range/repair/internal.h"

#include "range/erasure.h"
#include "range/gc/gc.h"
#include "txn/reserved.h"

static enum status look_at_record(struct slice bytes, struct slice prefix,
                                  struct range_erasure_node *node) {
    struct range_replica_record record;
    enum status status = range_replica_record_decode(bytes, &record);
    if (status != STATUS_OK) return status;
    node->summaries += range_forgotten_names(&record.range_state.forgotten, prefix);
    node->removed_bounds += record.tombstone && range_erasure_in_bounds(&record.descriptor, prefix);
    range_descriptor_done(&record.descriptor);
    return STATUS_OK;
}

static enum status look_at_records(struct range_store *store, struct slice prefix,
                                   struct range_erasure_node *node) {
    struct storage_iterator *iterator = storage_iterator_new(
        store->engine, NULL, STORAGE_META, range_record_begin(), range_record_end());
    enum status status = STATUS_OK;
    storage_iterator_seek_first(iterator);
    for (; status == STATUS_OK && storage_iterator_valid(iterator); storage_iterator_next(iterator))
        status = look_at_record(storage_iterator_value(iterator), prefix, node);
    if (status == STATUS_OK) status = storage_iterator_status(iterator);
    storage_iterator_free(iterator);
    return status;
}

static void add_replica(void *reply, const struct range_status *status) {
    const struct range_erasure_replica replica = {.commit_index = status->commit_index,
                                                  .log_first_index = status->log_first_index,
                                                  .descriptor = *status->descriptor};
    range_erasure_replica_encode(reply, &replica);
}

enum status range_erase_list(struct range_store *store, struct slice prefix, struct buf *reply) {
    struct range_erasure_node node = {.now_us = clock_monotonic_us(store->clock),
                                      .tidied_us = range_tidied_us(store),
                                      .retention_ms = store->settings.retention_ms,
                                      .request_window_ms = store->settings.request_window_ms};
    enum status status = look_at_records(store, prefix, &node);
    if (status != STATUS_OK) {
        buf_printf(reply, "it cannot read its replica records: %s; check its disk",
                   status_text(status));
        return status;
    }
    range_erasure_node_encode(reply, &node);
    range_store_status(store, add_replica, reply);
    return STATUS_OK;
}

void range_erase_result(struct range_store *store, uint64_t id, struct buf *reply) {
    struct storage_erase_result result = storage_erase_result(store->engine, id);
    range_erasure_result_encode(reply, &result);
}

enum status range_erase_begin(struct range_store *store, const struct range_maintenance *request,
                              struct buf *reply) {
    const struct storage_erasure erasure = {.id = request->check_id,
                                            .prefix = request->start,
                                            .reserved_start = txn_reserved_start(),
                                            .ts = request->erase_ts,
                                            .purges = request->kind == RANGE_MAINTAIN_ERASE_PURGE,
                                            .is_opaque = range_erasure_has_result};
    enum status status = storage_erase_begin(store->engine, &erasure);
    if (status != STATUS_OK && status != STATUS_BUSY) {
        buf_printf(reply, "its engine cannot erase: %s", status_text(status));
        return status;
    }
    range_erase_result(store, erasure.id, reply); /* after BUSY: that it has not begun */
    return STATUS_OK;
}
