/* Any bytes as a frame of the lanes: refused, or encoded to the same bytes again. A receiver takes
 * what decodes, twice over, and hands on no more than it was given. */
#include "base/assert.h"
#include "range/formats/lane_frame.h"
#include "range/lanes/lanes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_receipt(void *ctx, struct slice bytes) {
    struct range_lane_frame frame;
    ASSERT(range_lane_frame_decode(bytes, &frame) == STATUS_OK && frame.marking == RANGE_RECEIPT);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct slice bytes = slice_make(data, size);
    struct range_lane_frame frame;
    if (range_lane_frame_decode(bytes, &frame) != STATUS_OK) return 0;
    struct buf again = {0};
    range_lane_frame_encode(&again, &frame);
    ASSERT(slice_equal(slice_from_buf(&again), bytes));
    buf_done(&again);
    struct range_lanes *lanes =
        range_lanes_new(&(struct range_lanes_config){.emit = check_receipt});
    for (uint64_t now_us = 1; now_us <= 2; now_us++) {
        struct buf storage = {0};
        struct slice whole;
        ASSERT(range_lanes_receive(lanes, bytes, now_us, &storage, &whole) == STATUS_OK);
        ASSERT_CMP(whole.len, <=, size);
        buf_done(&storage);
    }
    range_lanes_free(lanes);
    return 0;
}
