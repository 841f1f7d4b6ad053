#include "range/repair/internal.h"

#include <inttypes.h>

#include "base/assert.h"
#include "range/compare/compare.h"
#include "range/gc/gc.h"
#include "range/inbox/inbox.h"
#include "range/maintenance.h"
#include "range/node/node.h"
#include "storage/engine_impl.h"

static void add_replica(void *reply, const struct range_status *status) {
    encode_varint(reply, status->replica_id);
    encode_varint(reply, status->term);
    encode_varint(reply, status->last.term);
    encode_varint(reply, status->last.index);
    encode_varint(reply, status->last_commit_ts);
    encode_u8(reply, status->leads);
    range_descriptor_encode(reply, status->descriptor);
}

/* Not that of an absorbed range, which is not to be revived. */
static enum status add_tombstone(struct slice bytes, struct buf *reply) {
    struct range_replica_record record;
    enum status status = range_replica_record_decode(bytes, &record);
    if (status != STATUS_OK) return status;
    if (record.tombstone && record.range_state.freeze.left_id == 0 &&
        !range_descriptor_replica(&record.descriptor, record.replica_id)) {
        encode_varint(reply, RAFT_NO_REPLICA);
        encode_varint(reply, record.descriptor.range_id);
        encode_varint(reply, record.replica_id);
    }
    range_descriptor_done(&record.descriptor);
    return STATUS_OK;
}

static enum status add_tombstones(struct range_store *store, struct buf *reply) {
    struct storage_iterator *iterator = storage_iterator_new(
        store->engine, NULL, STORAGE_META, range_record_begin(), range_record_end());
    enum status status = STATUS_OK;
    storage_iterator_seek_first(iterator);
    for (; status == STATUS_OK && storage_iterator_valid(iterator); storage_iterator_next(iterator))
        status = add_tombstone(storage_iterator_value(iterator), reply);
    if (status == STATUS_OK) status = storage_iterator_status(iterator);
    storage_iterator_free(iterator);
    if (status != STATUS_OK) {
        buf_clear(reply);
        buf_printf(reply, "it cannot read its replica records: %s; check its disk",
                   status_text(status));
    }
    return status;
}

static void add_checksum(struct range_store *store, uint64_t check_id, struct buf *reply) {
    struct range_checksum result = {0};
    range_checksums_get(store->checksums, check_id, &result);
    encode_u8(reply, (uint8_t)result.state);
    if (result.state == RANGE_CHECKSUM_UNKNOWN) return;
    encode_varint(reply, result.index);
    encode_varint(reply, result.hash);
    encode_varint(reply, result.rows);
    range_descriptor_encode(reply, &result.descriptor);
    range_descriptor_done(&result.descriptor);
}

static enum status fence(struct range_store *store, uint64_t node_id, struct buf *reply) {
    enum status status = node_id == store->config.node_id
                             ? STATUS_INVALID
                             : range_fence_add(store->fence, store->engine, node_id);
    if (status == STATUS_OK)
        log_warn("range_node_fenced", "node=%" PRIu64 " lost_node=%" PRIu64, store->config.node_id,
                 node_id);
    else
        buf_printf(reply, "it cannot note node %" PRIu64 " as lost: %s", node_id,
                   status_text(status));
    return status;
}

static void create_empty(struct range_store *store, const struct range_maintenance *request) {
    struct range_descriptor descriptor = {
        .start = buf_from_slice(request->start),
        .end = buf_from_slice(request->end),
        .epoch = {request->floor, request->floor},
        .next_replica_id = 2,
        .replica_count = 1,
        .replicas = {{.replica_id = 1, .node_id = store->config.node_id, .role = RANGE_VOTER}}};
    if (range_ids_take(store, &descriptor.range_id)) range_store_create(store, &descriptor, true);
    range_descriptor_done(&descriptor);
}

enum status range_store_maintain(struct range_store *store, struct slice bytes, struct buf *reply) {
    struct range_maintenance request;
    if (range_maintenance_decode(bytes, &request) != STATUS_OK) {
        buf_printf(reply, "it cannot read the request: use a binary of the same version");
        return STATUS_CORRUPTION;
    }
    if (request.kind != RANGE_MAINTAIN_REPLICAS) {
        enum status status = range_store_check_informed(store, reply);
        if (status != STATUS_OK) return status;
    }
    switch (request.kind) {
    case RANGE_MAINTAIN_CHECKSUM:
    case RANGE_MAINTAIN_RECOVER:
    case RANGE_MAINTAIN_DISCARD:
        range_inbox_maintenance(store, request.range_id, bytes);
        break;
    case RANGE_MAINTAIN_CHECKSUM_RESULT:
        add_checksum(store, request.check_id, reply);
        break;
    case RANGE_MAINTAIN_REPLICAS:
        range_store_status(store, add_replica, reply);
        return add_tombstones(store, reply);
    case RANGE_MAINTAIN_CREATE:
        create_empty(store, &request);
        break;
    case RANGE_MAINTAIN_FENCE:
        return fence(store, request.node_id, reply);
    case RANGE_MAINTAIN_BAR_BOOKKEEPING:
        atomic_store(&store->bar_until_us, clock_monotonic_us(store->clock) + RANGE_BAR_US);
        atomic_store(&store->bar_floor, request.floor);
        break;
    case RANGE_MAINTAIN_ERASE_LIST:
        return range_erase_list(store, request.start, reply);
    case RANGE_MAINTAIN_ERASE_TIDY:
        range_inbox_maintenance_for_all(store, bytes);
        break;
    case RANGE_MAINTAIN_ERASE_SEARCH:
    case RANGE_MAINTAIN_ERASE_PURGE:
        return range_erase_begin(store, &request, reply);
    case RANGE_MAINTAIN_ERASE_RESULT:
        range_erase_result(store, request.check_id, reply);
        break;
    }
    return STATUS_OK;
}

void range_maintenance_take(struct range_worker *worker, struct slice bytes) {
    struct range_maintenance request;
    enum status status = range_maintenance_decode(bytes, &request);
    ASSERT(status == STATUS_OK); /* checked on arrival */
    if (request.kind == RANGE_MAINTAIN_ERASE_TIDY) {
        range_tidy(worker, request.start);
        return;
    }
    struct range_replica *replica = range_worker_find(worker, request.range_id);
    if (!replica || replica->life != RANGE_ACTIVE) return;
    if (request.kind == RANGE_MAINTAIN_CHECKSUM) /* refused: the command asks again */
        (void)range_checksum_propose(replica, request.check_id, RANGE_CHECKSUM_AT_ONCE);
    else if (request.kind == RANGE_MAINTAIN_DISCARD)
        range_unsafe_recovery_discard(replica, &request);
    else
        range_unsafe_recovery_step(replica, &request);
}
