#include "range/protocol/fence_label.h"

#include "base/assert.h"
#include "range/protocol/claim_id.h"
#include "txn/locks/fence.h"

#define TAG "\xf1LOCK"
#define TAIL_BYTES (sizeof(uint32_t) + sizeof(struct range_claim_id) + sizeof(TAG) - 1)

void range_fence_label_encode(struct buf *anchor, const struct range_fence_label *label) {
    ASSERT_CMP(label->holder.len, ==, sizeof(struct range_claim_id));
    ASSERT_CMP(label->client.len, <=, UINT32_MAX);
    buf_append(anchor, label->start);
    encode_u8(anchor, 0);
    buf_append(anchor, label->client);
    encode_u32(anchor, (uint32_t)label->client.len);
    buf_append(anchor, label->holder);
    buf_append(anchor, SLICE_LITERAL(TAG));
}

bool range_fence_label_of(const struct txn_lock *lock, struct range_fence_label *ret_label) {
    const struct slice anchor = lock->anchor;
    if (!txn_id_is_fence(&lock->id) || anchor.len < TAIL_BYTES) return false;
    const size_t tail = anchor.len - TAIL_BYTES;
    struct decoder in = decoder_make(slice_make(anchor.data + tail, TAIL_BYTES));
    const size_t client_len = decode_u32(&in);
    const struct slice holder = decode_fixed(&in, sizeof(struct range_claim_id));
    if (!slice_equal(decode_fixed(&in, decoder_left(&in)), SLICE_LITERAL(TAG)) ||
        client_len >= tail)
        return false;
    *ret_label = (struct range_fence_label){
        .start = slice_make(anchor.data, tail - client_len - 1),
        .client = slice_make(anchor.data + tail - client_len, client_len),
        .holder = holder};
    return true;
}
