/* What the lanes between two nodes (range/lanes/lanes.h) send beside plain Raft frames, on the same
 * stream. The first byte tells them from a Raft frame, which has a 1.
 *
 *   marked  := 2 u8 ‖ mark ‖ [Raft frame | piece]
 *   receipt := 3 u8 ‖ mark
 *   piece   := 4 u8 ‖ lane u8 ‖ id u64 ‖ total varint ‖ offset varint ‖ at least one byte
 *   mark    := position varint ‖ sent_us varint
 *
 * A mark says how many bytes its sender has sent, and when by its own clock. A receipt repeats it.
 * The pieces of one id make up a Raft frame of `total` bytes. */
#ifndef FLOTILLA_RANGE_LANE_FRAME_H
#define FLOTILLA_RANGE_LANE_FRAME_H

#include "base/codec.h"
#include "base/status.h"

#define RANGE_PIECE_LANES 2U

struct range_mark {
    uint64_t position, sent_us;
};

struct range_piece {
    uint8_t lane; /* below RANGE_PIECE_LANES */
    uint64_t id;
    uint64_t total, offset;
    struct slice bytes; /* empty: there is no piece */
};

/* Its slices borrow from the bytes that were decoded. */
struct range_lane_frame {
    enum { RANGE_UNMARKED, RANGE_MARKED, RANGE_RECEIPT } marking;
    struct range_mark mark;
    struct range_piece piece;
    struct slice whole; /* a Raft frame, which is not checked; empty: there is none */
};

/* Whether the bytes begin as one of the three forms above. */
bool range_is_lane_frame(struct slice bytes);
void range_lane_frame_encode(struct buf *out, const struct range_lane_frame *frame);
/* Takes a plain Raft frame, too. CORRUPTION. */
enum status range_lane_frame_decode(struct slice bytes,
                                    struct range_lane_frame *ret_frame) MUST_CHECK;

#endif
