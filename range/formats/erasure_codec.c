/* The bytes of erasure.h. */
#include <string.h>

#include "base/memory.h"
#include "range/erasure.h"
#include "txn/command.h"
#include "txn/reserved.h"

#define ONCE_LETTER 'k'
#define ONCE_FORMAT 1U
#define ONCE_FIXED_BYTES 11U /* flags, kind, steps and refusal */

bool range_erasure_in_key(struct slice key, struct slice prefix) {
    if (!txn_key_is_reserved(key)) return slice_has_prefix(key, prefix);
    const struct slice name = txn_reserved_name(key);
    return memmem(name.data, name.len, prefix.data, prefix.len) != NULL;
}

bool range_erasure_in_bounds(const struct range_descriptor *descriptor, struct slice prefix) {
    return range_erasure_in_key(slice_from_buf(&descriptor->start), prefix) ||
           range_erasure_in_key(slice_from_buf(&descriptor->end), prefix);
}

bool range_erasure_overlaps(const struct range_descriptor *descriptor, struct slice prefix) {
    return range_descriptor_contains(descriptor, prefix) ||
           slice_has_prefix(slice_from_buf(&descriptor->start), prefix);
}

bool range_erasure_has_result(struct slice key, struct slice value) {
    if (!txn_key_is_reserved(key) || txn_reserved_name(key).data[0] != ONCE_LETTER) return false;
    struct decoder in = decoder_make(value);
    if (decode_u8(&in) != ONCE_FORMAT) return true;
    (void)decode_fixed(&in, ONCE_FIXED_BYTES);
    (void)decode_varint(&in);     /* the index */
    (void)txn_amount_decode(&in); /* the number */
    (void)decode_bytes(&in);      /* the request id */
    (void)decode_bytes(&in);      /* the label */
    return decode_bytes(&in).len > 0 || in.failed;
}

void range_erasure_result_encode(struct buf *out, const struct storage_erase_result *result) {
    encode_u8(out, (uint8_t)result->phase);
    for (unsigned i = 0; i < STORAGE_ERASE_COUNTS; i++)
        encode_varint(out, result->counts[i]);
    encode_varint(out, result->newest_ts);
}

enum status range_erasure_result_decode(struct slice reply,
                                        struct storage_erase_result *ret_result) {
    struct decoder in = decoder_make(reply);
    const uint8_t phase = decode_u8(&in);
    struct storage_erase_result result = {0};
    for (unsigned i = 0; i < STORAGE_ERASE_COUNTS; i++)
        result.counts[i] = decode_varint(&in);
    result.newest_ts = decode_varint(&in);
    if (!decoder_finished(&in) || phase > STORAGE_ERASE_NO_ROOM) return STATUS_CORRUPTION;
    result.phase = (enum storage_erase_phase)phase;
    *ret_result = result;
    return STATUS_OK;
}

void range_erasure_node_encode(struct buf *out, const struct range_erasure_node *node) {
    encode_varint(out, node->now_us);
    encode_varint(out, node->tidied_us);
    encode_varint(out, node->retention_ms);
    encode_varint(out, node->request_window_ms);
    encode_varint(out, node->summaries);
    encode_varint(out, node->removed_bounds);
}

void range_erasure_replica_encode(struct buf *out, const struct range_erasure_replica *replica) {
    encode_varint(out, replica->commit_index);
    encode_varint(out, replica->log_first_index);
    range_descriptor_encode(out, &replica->descriptor);
}

enum status range_erasure_node_decode(struct slice reply, uint64_t node_id,
                                      struct range_erasure_replicas *replicas,
                                      struct range_erasure_node *ret_node) {
    struct decoder in = decoder_make(reply);
    struct range_erasure_node node = {.now_us = decode_varint(&in)};
    node.tidied_us = decode_varint(&in);
    node.retention_ms = decode_varint(&in);
    node.request_window_ms = decode_varint(&in);
    node.summaries = decode_varint(&in);
    node.removed_bounds = decode_varint(&in);
    while (!in.failed && decoder_left(&in) > 0) {
        struct range_erasure_replica replica = {.node_id = node_id};
        replica.commit_index = decode_varint(&in);
        replica.log_first_index = decode_varint(&in);
        if (in.failed || range_descriptor_decode(&in, &replica.descriptor) != STATUS_OK)
            return STATUS_CORRUPTION;
        MEMORY_RESERVE(replicas->items, replicas->cap, replicas->count + 1);
        replicas->items[replicas->count++] = replica;
    }
    if (in.failed) return STATUS_CORRUPTION;
    *ret_node = node;
    return STATUS_OK;
}

void range_erasure_replicas_done(struct range_erasure_replicas *replicas) {
    for (size_t i = 0; i < replicas->count; i++)
        range_descriptor_done(&replicas->items[i].descriptor);
    memory_free(replicas->items);
    *replicas = (struct range_erasure_replicas){0};
}
