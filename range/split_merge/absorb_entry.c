/* The entry by which a range absorbs its right neighbour (absorb.c).
 *
 *   body := merge id varint ‖ index of the freeze varint ‖ its term varint */
#include "range/split_merge/internal.h"

#include "range/requests/requests.h"

enum status range_absorb_propose(struct range_replica *left, struct raft_log_id freeze) {
    struct buf body = {0};
    struct raft_log_id id;
    encode_varint(&body, left->range_state.merge.id);
    encode_varint(&body, freeze.index);
    encode_varint(&body, freeze.term);
    enum status status =
        range_admin_propose(left, RANGE_ENTRY_ABSORB, slice_from_buf(&body), true, &id);
    buf_done(&body);
    return status;
}

enum status range_absorb_decode(struct slice body, struct range_absorb *ret_absorb) {
    struct decoder in = decoder_make(body);
    struct range_absorb absorb = {.merge_id = decode_varint(&in)};
    absorb.freeze.index = decode_varint(&in);
    absorb.freeze.term = decode_varint(&in);
    bool sound = decoder_finished(&in) && absorb.merge_id != 0 && absorb.freeze.index != 0 &&
                 absorb.freeze.term != 0;
    if (!sound) return STATUS_CORRUPTION;
    *ret_absorb = absorb;
    return STATUS_OK;
}

enum status range_absorb_check(struct slice body, struct buf *why) {
    struct range_absorb absorb;
    enum status status = range_absorb_decode(body, &absorb);
    if (status != STATUS_OK) buf_printf(why, "what it says of an absorbed range is malformed");
    return status;
}
