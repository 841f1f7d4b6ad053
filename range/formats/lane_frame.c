#include "range/formats/lane_frame.h"

#include "range/formats/raft_frame.h"
#include "range/limits.h"

enum { MARKED = 2, RECEIPT = 3, PIECE = 4 };

_Static_assert(RANGE_RAFT_FRAME_VERSION < MARKED, "the first byte tells the forms apart");

bool range_is_lane_frame(struct slice bytes) {
    return bytes.len > 0 && bytes.data[0] >= MARKED && bytes.data[0] <= PIECE;
}

void range_lane_frame_encode(struct buf *out, const struct range_lane_frame *frame) {
    const struct range_piece *piece = &frame->piece;
    if (frame->marking != RANGE_UNMARKED) {
        encode_u8(out, frame->marking == RANGE_MARKED ? MARKED : RECEIPT);
        encode_varint(out, frame->mark.position);
        encode_varint(out, frame->mark.sent_us);
    }
    buf_append(out, frame->whole);
    if (piece->bytes.len == 0) return;
    encode_u8(out, PIECE);
    encode_u8(out, piece->lane);
    encode_u64(out, piece->id);
    encode_varint(out, piece->total);
    encode_varint(out, piece->offset);
    buf_append(out, piece->bytes);
}

static bool decode_piece(struct slice bytes, struct range_piece *piece) {
    struct decoder in = decoder_make(bytes);
    if (decode_u8(&in) != PIECE) return false;
    piece->lane = decode_u8(&in);
    piece->id = decode_u64(&in);
    piece->total = decode_varint(&in);
    piece->offset = decode_varint(&in);
    piece->bytes = decode_fixed(&in, decoder_left(&in));
    return !in.failed && piece->lane < RANGE_PIECE_LANES && piece->total <= RANGE_FRAME_BYTES_MAX &&
           piece->offset < piece->total && piece->bytes.len > 0 &&
           piece->bytes.len <= piece->total - piece->offset;
}

enum status range_lane_frame_decode(struct slice bytes, struct range_lane_frame *ret_frame) {
    struct range_lane_frame frame = {0};
    if (bytes.len == 0) return STATUS_CORRUPTION;
    if (bytes.data[0] == MARKED || bytes.data[0] == RECEIPT) {
        struct decoder in = decoder_make(bytes);
        frame.marking = decode_u8(&in) == MARKED ? RANGE_MARKED : RANGE_RECEIPT;
        frame.mark.position = decode_varint(&in);
        frame.mark.sent_us = decode_varint(&in);
        bytes = decode_fixed(&in, decoder_left(&in));
        if (in.failed || (frame.marking == RANGE_RECEIPT && bytes.len > 0))
            return STATUS_CORRUPTION;
    }
    if (bytes.len > 0 && bytes.data[0] == RANGE_RAFT_FRAME_VERSION)
        frame.whole = bytes;
    else if (bytes.len > 0 && !decode_piece(bytes, &frame.piece))
        return STATUS_CORRUPTION;
    *ret_frame = frame;
    return STATUS_OK;
}
