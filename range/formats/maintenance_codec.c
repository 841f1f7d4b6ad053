/* The bytes of maintenance.h that come from another process. */
#include "base/memory.h"
#include "raft/membership/id_set.h"
#include "range/maintenance.h"
#include "txn/reserved.h"

void range_maintenance_encode(struct buf *out, const struct range_maintenance *request) {
    encode_u8(out, (uint8_t)request->kind);
    encode_varint(out, request->range_id);
    encode_varint(out, request->check_id);
    encode_varint(out, request->node_id);
    encode_varint(out, request->floor);
    encode_varint(out, request->span_version);
    encode_u8(out, request->thaw);
    encode_bytes(out, request->start);
    encode_bytes(out, request->end);
    if (range_maintenance_erases(request->kind)) encode_varint(out, request->erase_ts);
    if (request->deleted.count > 0) encode_u8(out, (uint8_t)request->deleted.count);
    for (uint32_t i = 0; i < request->deleted.count; i++)
        encode_varint(out, request->deleted.ids[i]);
}

static void decode_deleted(struct decoder *in, struct raft_id_set *deleted) {
    deleted->count = decode_u8(in);
    if (deleted->count == 0 || deleted->count > RAFT_REPLICAS_MAX) in->failed = true;
    for (uint32_t i = 0; i < deleted->count && !in->failed; i++)
        deleted->ids[i] = decode_varint(in);
    if (!in->failed && !raft_id_set_valid(deleted)) in->failed = true;
}

enum status range_maintenance_decode(struct slice bytes, struct range_maintenance *ret_request) {
    struct decoder in = decoder_make(bytes);
    struct range_maintenance request = {.kind = (enum range_maintenance_kind)decode_u8(&in)};
    request.range_id = decode_varint(&in);
    request.check_id = decode_varint(&in);
    request.node_id = decode_varint(&in);
    request.floor = decode_varint(&in);
    request.span_version = decode_varint(&in);
    request.thaw = decode_u8(&in) != 0;
    request.start = decode_bytes(&in);
    request.end = decode_bytes(&in);
    if (range_maintenance_erases(request.kind)) {
        request.erase_ts = decode_varint(&in);
        if (request.start.len == 0 || request.check_id == 0 || !txn_key_fits(request.start, false))
            return STATUS_CORRUPTION;
    } else if (decoder_left(&in) > 0) {
        decode_deleted(&in, &request.deleted);
    }
    if (!txn_key_fits(request.start, true) || !txn_key_fits(request.end, true) ||
        (request.end.len > 0 && slice_compare(request.start, request.end) >= 0) ||
        (request.kind == RANGE_MAINTAIN_CREATE && request.floor == 0))
        return STATUS_CORRUPTION;
    if (!decoder_finished(&in) || request.kind < RANGE_MAINTAIN_CHECKSUM ||
        request.kind > RANGE_MAINTAIN_BAR_BOOKKEEPING || request.floor > RANGE_FLOOR_MAX)
        return STATUS_CORRUPTION;
    *ret_request = request;
    return STATUS_OK;
}

enum status range_checksum_decode(struct slice reply, struct range_checksum *result) {
    struct decoder in = decoder_make(reply);
    range_descriptor_done(&result->descriptor);
    *result = (struct range_checksum){0};
    uint8_t state = decode_u8(&in);
    if (state != RANGE_CHECKSUM_UNKNOWN) {
        result->index = decode_varint(&in);
        result->hash = decode_varint(&in);
        result->rows = decode_varint(&in);
        if (range_descriptor_decode(&in, &result->descriptor)) return STATUS_CORRUPTION;
    }
    if (!decoder_finished(&in) || state > RANGE_CHECKSUM_UNREADABLE) return STATUS_CORRUPTION;
    result->state = (enum range_checksum_state)state;
    return STATUS_OK;
}

static bool decode_tombstone(struct decoder *in, uint64_t node_id,
                             struct range_survivors *survivors) {
    struct range_deleted deleted = {.node_id = node_id, .range_id = decode_varint(in)};
    deleted.replica_id = decode_varint(in);
    if (in->failed) return false;
    MEMORY_RESERVE(survivors->deleted, survivors->deleted_cap, survivors->deleted_count + 1);
    survivors->deleted[survivors->deleted_count++] = deleted;
    return true;
}

enum status range_survivors_decode(struct slice reply, uint64_t node_id,
                                   struct range_survivors *survivors) {
    struct decoder in = decoder_make(reply);
    while (decoder_left(&in) > 0) {
        struct range_survivor survivor = {.node_id = node_id, .replica_id = decode_varint(&in)};
        if (survivor.replica_id == RAFT_NO_REPLICA) {
            if (!decode_tombstone(&in, node_id, survivors)) return STATUS_CORRUPTION;
            continue;
        }
        survivor.term = decode_varint(&in);
        survivor.last.term = decode_varint(&in);
        survivor.last.index = decode_varint(&in);
        survivor.last_commit_ts = decode_varint(&in);
        survivor.leads = decode_u8(&in) != 0;
        if (in.failed || range_descriptor_decode(&in, &survivor.descriptor))
            return STATUS_CORRUPTION;
        MEMORY_RESERVE(survivors->items, survivors->cap, survivors->count + 1);
        survivors->items[survivors->count++] = survivor;
    }
    return STATUS_OK;
}

void range_survivors_done(struct range_survivors *survivors) {
    for (size_t i = 0; i < survivors->count; i++)
        range_descriptor_done(&survivors->items[i].descriptor);
    memory_free(survivors->items);
    memory_free(survivors->deleted);
    *survivors = (struct range_survivors){0};
}
