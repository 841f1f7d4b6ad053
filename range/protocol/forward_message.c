#include "range/protocol/forward_message.h"

#include "base/access/access.h"
#include "base/codec.h"

void range_forward_encode(struct buf *frame, const struct range_forward_message *message) {
    if (frame->len == 0) encode_u8(frame, RANGE_FORWARD_FRAME_MARK);
    encode_u8(frame, (uint8_t)message->kind);
    encode_varint(frame, message->id);
    switch (message->kind) {
    case RANGE_FORWARD_OFFER:
        encode_varint(frame, message->load.writes);
        for (uint32_t i = 0; i < RANGE_FORWARD_WORDS; i++)
            encode_u64(frame, message->load.ranges[i]);
        break;
    case RANGE_FORWARD_WRITE:
        encode_varint(frame, message->deadline_us);
        encode_u64(frame, message->age);
        encode_bytes(frame, message->user);
        encode_bytes(frame, message->command);
        break;
    case RANGE_FORWARD_ACCEPTED:
        encode_varint(frame, message->clock_us);
        break;
    case RANGE_FORWARD_DECIDED:
        txn_outcome_encode(frame, &message->outcome);
        break;
    case RANGE_FORWARD_UNSHARED:
    case RANGE_FORWARD_FULL:
    case RANGE_FORWARD_RETURNED:
    case RANGE_FORWARD_UNKNOWN:
        break;
    }
}

struct decoder range_forward_open(struct slice frame) {
    struct decoder in = decoder_make(frame);
    if (decode_u8(&in) != RANGE_FORWARD_FRAME_MARK) in.failed = true;
    return in;
}

static bool decode_load(struct decoder *in, struct range_forward_load *load) {
    const uint64_t writes = decode_varint(in);
    load->writes = (uint32_t)writes;
    for (uint32_t i = 0; i < RANGE_FORWARD_WORDS; i++)
        load->ranges[i] = decode_u64(in);
    return writes <= UINT32_MAX;
}

static bool decode_body(struct decoder *in, struct arena *arena,
                        struct range_forward_message *message) {
    switch (message->kind) {
    case RANGE_FORWARD_OFFER:
        return decode_load(in, &message->load);
    case RANGE_FORWARD_WRITE:
        message->deadline_us = decode_varint(in);
        message->age = decode_u64(in);
        message->user = decode_bytes(in);
        message->command = decode_bytes(in);
        return message->user.len <= ACCESS_NAME_BYTES_MAX;
    case RANGE_FORWARD_ACCEPTED:
        message->clock_us = decode_varint(in);
        return true;
    case RANGE_FORWARD_DECIDED:
        return txn_outcome_decode(in, arena, &message->outcome) == STATUS_OK;
    case RANGE_FORWARD_UNSHARED:
    case RANGE_FORWARD_FULL:
    case RANGE_FORWARD_RETURNED:
    case RANGE_FORWARD_UNKNOWN:
        return true;
    }
    return false;
}

bool range_forward_next(struct decoder *in, struct arena *arena,
                        struct range_forward_message *message) {
    if (decoder_left(in) == 0) return false;
    *message = (struct range_forward_message){.kind = (enum range_forward_kind)decode_u8(in)};
    message->id = decode_varint(in);
    if (!decode_body(in, arena, message)) in->failed = true;
    return !in->failed;
}

void range_forward_load_note(struct range_forward_load *load, struct slice user,
                             uint64_t range_id) {
    const uint64_t bit = (checksum64(user) + range_id) % RANGE_FORWARD_BITS;
    load->ranges[bit / RANGE_FORWARD_WORD_BITS] |= UINT64_C(1) << (bit % RANGE_FORWARD_WORD_BITS);
}

void range_forward_load_unite(struct range_forward_load *load,
                              const struct range_forward_load *other) {
    for (uint32_t i = 0; i < RANGE_FORWARD_WORDS; i++)
        load->ranges[i] |= other->ranges[i];
}

uint32_t range_forward_load_ranges(const struct range_forward_load *load) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < RANGE_FORWARD_WORDS; i++)
        count += (uint32_t)__builtin_popcountll(load->ranges[i]);
    return count;
}
