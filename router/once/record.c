#include "router/once/record.h"

#include "txn/reserved.h"

#define ROW_LETTER 'k'
#define SPREAD_BYTES 2U
#define FORMAT 1U
#define FLAG_PLAINTEXT 1U
#define FLAG_FENCE 2U
#define FLAG_ATTEMPT 4U
#define FLAG_DIGEST 8U
#define FLAG_OPERATIONS 16U

struct slice router_once_row_key(struct arena *arena, struct slice user, struct slice key) {
    const uint8_t head[1 + SPREAD_BYTES] = {ROW_LETTER};
    struct buf name = buf_from_slice(slice_make(head, sizeof(head)));
    encode_bytes(&name, user);
    buf_append(&name, key);
    uint64_t spread = checksum64(slice_make(name.data + sizeof(head), name.len - sizeof(head)));
    name.data[1] = (uint8_t)(spread >> 8);
    name.data[2] = (uint8_t)spread;
    struct slice row_key = txn_reserved_key(arena, slice_from_buf(&name));
    buf_done(&name);
    return row_key;
}

struct slice router_once_record_encode(struct arena *arena,
                                       const struct router_once_record *record) {
    struct buf out = {0};
    encode_u8(&out, FORMAT);
    encode_u8(&out,
              (uint8_t)((record->plaintext ? FLAG_PLAINTEXT : 0) |
                        (record->fence ? FLAG_FENCE : 0) | (record->attempt ? FLAG_ATTEMPT : 0) |
                        (record->digest.len > 0 ? FLAG_DIGEST : 0) |
                        (record->operations != 0 ? FLAG_OPERATIONS : 0)));
    encode_u8(&out, record->kind);
    encode_u64(&out, record->steps);
    encode_u8(&out, (uint8_t)record->refusal);
    encode_varint(&out, record->index);
    txn_amount_encode(&out, record->number);
    encode_bytes(&out, record->request_id);
    encode_bytes(&out, record->label);
    encode_bytes(&out, record->result);
    buf_append(&out, record->digest);
    if (record->operations != 0) encode_u64(&out, record->operations);
    struct slice bytes = arena_copy(arena, slice_from_buf(&out));
    buf_done(&out);
    return bytes;
}

static bool is_recorded(uint8_t refusal) {
    return refusal <= TXN_RESULT_LAST && txn_result_is_verdict(refusal) &&
           refusal != TXN_REFUSED_REQUEST_ID_REUSED && refusal != TXN_REFUSED_WRONG_RANGE &&
           refusal != TXN_REFUSED_MISMATCH;
}

bool router_once_record_decode(struct slice bytes, struct router_once_record *ret_record) {
    struct decoder in = decoder_make(bytes);
    uint8_t format = decode_u8(&in);
    uint8_t flags = decode_u8(&in);
    struct router_once_record record = {.plaintext = flags & FLAG_PLAINTEXT,
                                        .fence = flags & FLAG_FENCE,
                                        .attempt = flags & FLAG_ATTEMPT};
    record.kind = decode_u8(&in);
    record.steps = decode_u64(&in);
    uint8_t refusal = decode_u8(&in);
    uint64_t index = decode_varint(&in);
    record.number = txn_amount_decode(&in);
    record.request_id = decode_bytes(&in);
    record.label = decode_bytes(&in);
    record.result = decode_bytes(&in);
    if (flags & FLAG_DIGEST) record.digest = decode_fixed(&in, ROUTER_ONCE_DIGEST_BYTES);
    if (flags & FLAG_OPERATIONS) record.operations = decode_u64(&in);
    if ((flags & FLAG_OPERATIONS) && record.operations == 0) return false;
    if (!decoder_finished(&in) || format != FORMAT ||
        flags > (FLAG_PLAINTEXT | FLAG_FENCE | FLAG_ATTEMPT | FLAG_DIGEST | FLAG_OPERATIONS) ||
        !is_recorded(refusal) || index >= TXN_ATTEMPT_PARTS_MAX ||
        record.request_id.len > TXN_REQUEST_ID_BYTES_MAX ||
        record.result.len > ROUTER_ONCE_RESULT_BYTES_MAX)
        return false;
    record.refusal = (enum txn_result)refusal;
    record.index = (uint32_t)index;
    *ret_record = record;
    return true;
}

struct txn_outcome router_once_record_outcome(const struct router_once_record *record,
                                              uint64_t version) {
    return (struct txn_outcome){.result = record->refusal,
                                .replayed = true,
                                .commit_ts = record->refusal == TXN_DONE ? version : 0,
                                .index = record->index,
                                .number = record->number};
}
