#include "rpc/kv/packed_rows.h"

#include "base/assert.h"
#include "base/codec.h"
#include "rpc/grpc/wire.h"

/* The numbers of fields in kv.proto. Below 16, a tag is one byte. */
#define FIELD_LIST 1U /* replies, rows or results */
#define FIELD_KEY 1U
#define FIELD_FOUND 1U
#define FIELD_VALUE 2U
#define FIELD_VERSION 3U
#define FIELD_LEASE 4U /* of a Row */
#define FIELD_EXPIRES_AT 5U
#define TAG(field, type) ((uint8_t)((field) << 3U | (type)))

#define VARINT_BITS 7U

_Static_assert(FLOTILLA__V1__PIPE_REPLY__RESPONSE_BATCH_GET < 16 &&
                   FLOTILLA__V1__PIPE_REPLY__RESPONSE_SCAN < 16,
               "their tags are one byte");

void kv_answer_init(struct kv_answer *answer, struct arena *arena, kv_request_case request_case,
                    const struct router_reply *reply) {
    struct router_reply rest = *reply;
    *answer = (struct kv_answer){0};
    if (reply->code == ROUTER_OK && (request_case == FLOTILLA__V1__PIPE_CALL__REQUEST_SCAN ||
                                     request_case == FLOTILLA__V1__PIPE_CALL__REQUEST_BATCH_GET)) {
        answer->rows = reply->rows;
        answer->row_count = reply->row_count;
        rest.row_count = 0;
    }
    kv_reply_to_proto(arena, request_case, &rest, &answer->message);
}

/* ---- sizes ---- */

static size_t varint_bytes(uint64_t value) {
    return (size_t)(63 - __builtin_clzll(value | 1U)) / VARINT_BITS + 1;
}

static size_t field_bytes(size_t len) {
    return 1 + varint_bytes(len) + len;
}

static bool has_keys(const struct kv_answer *answer) {
    return answer->message.response_case == FLOTILLA__V1__PIPE_REPLY__RESPONSE_SCAN;
}

static uint64_t lease_of(const struct range_row *row, bool has_key) {
    const int64_t lease = has_key ? row->meta.lease : 0;
    return ((uint64_t)lease << 1U) ^ (lease < 0 ? UINT64_MAX : 0); /* as a sint64 */
}

/* Of a Row, or else of a GetResponse. Empty values and zeros are left out, as in all of proto3. */
static size_t row_bytes(const struct range_row *row, bool has_key) {
    size_t bytes = has_key ? field_bytes(row->key.len) : 0;
    if (row->value.len > 0) bytes += field_bytes(row->value.len);
    if (row->version > 0) bytes += (has_key ? 0 : 2) + 1 + varint_bytes(row->version);
    if (lease_of(row, has_key) > 0) bytes += 1 + varint_bytes(lease_of(row, has_key));
    if (row->meta.deadline_ms > 0) bytes += 1 + varint_bytes(row->meta.deadline_ms);
    return bytes;
}

static size_t response_bytes(const struct kv_answer *answer) {
    size_t bytes = protobuf_c_message_get_packed_size(kv_reply_message(&answer->message));
    for (uint32_t i = 0; i < answer->row_count; i++)
        bytes += field_bytes(row_bytes(&answer->rows[i], has_keys(answer)));
    return bytes;
}

/* What protobuf-c packs of the reply: all of it, unless there are rows. */
static Flotilla__V1__PipeReply head_of(const struct kv_answer *answer) {
    Flotilla__V1__PipeReply head = answer->message;
    if (answer->row_count > 0) head.response_case = FLOTILLA__V1__PIPE_REPLY__RESPONSE__NOT_SET;
    return head;
}

static size_t reply_bytes(const struct kv_answer *answer) {
    const Flotilla__V1__PipeReply head = head_of(answer);
    const size_t bytes = protobuf_c_message_get_packed_size(&head.base);
    return answer->row_count > 0 ? bytes + field_bytes(response_bytes(answer)) : bytes;
}

size_t kv_answer_piped_bytes(const struct kv_answer *answer) {
    return field_bytes(reply_bytes(answer));
}

/* ---- bytes ---- */

static void begin_field(struct buf *out, uint32_t field, size_t len) {
    encode_u8(out, TAG(field, RPC_WIRE_BYTES));
    encode_varint(out, len);
}

static void pack_number(struct buf *out, uint32_t field, uint64_t number) {
    if (number == 0) return;
    encode_u8(out, TAG(field, RPC_WIRE_VARINT));
    encode_varint(out, number);
}

static void pack_row(struct buf *out, const struct range_row *row, bool has_key) {
    begin_field(out, FIELD_LIST, row_bytes(row, has_key));
    if (has_key) {
        begin_field(out, FIELD_KEY, row->key.len);
        buf_append(out, row->key);
    } else if (row->version > 0) {
        encode_u8(out, TAG(FIELD_FOUND, RPC_WIRE_VARINT));
        encode_u8(out, 1);
    }
    if (row->value.len > 0) {
        begin_field(out, FIELD_VALUE, row->value.len);
        buf_append(out, row->value);
    }
    pack_number(out, FIELD_VERSION, row->version);
    pack_number(out, FIELD_LEASE, lease_of(row, has_key));
    pack_number(out, FIELD_EXPIRES_AT, row->meta.deadline_ms);
}

/* The buffer has room for it. */
static void pack_message(struct buf *out, const ProtobufCMessage *message) {
    out->len += protobuf_c_message_pack(message, out->data + out->len);
    ASSERT_CMP(out->len, <=, out->cap);
}

static void pack_response(const struct kv_answer *answer, struct buf *out) {
    for (uint32_t i = 0; i < answer->row_count; i++)
        pack_row(out, &answer->rows[i], has_keys(answer));
    pack_message(out, kv_reply_message(&answer->message));
}

void kv_answer_pack_response(const struct kv_answer *answer, struct buf *out) {
    const size_t end = out->len + response_bytes(answer);
    buf_reserve(out, end - out->len + CODEC_VARINT_BYTES_MAX);
    pack_response(answer, out);
    ASSERT_CMP(out->len, ==, end);
}

void kv_answer_pack_piped(const struct kv_answer *answer, struct buf *out) {
    const Flotilla__V1__PipeReply head = head_of(answer);
    const size_t len = reply_bytes(answer);
    const size_t end = out->len + field_bytes(len);
    buf_reserve(out, end - out->len + CODEC_VARINT_BYTES_MAX);
    begin_field(out, FIELD_LIST, len);
    pack_message(out, &head.base);
    if (answer->row_count > 0) {
        begin_field(out, answer->message.response_case, response_bytes(answer));
        pack_response(answer, out);
    }
    ASSERT_CMP(out->len, ==, end);
}
