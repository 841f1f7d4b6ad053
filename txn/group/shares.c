/* Which writes may be members, and how a prewrite names their shares. */
#include "txn/group/group.h"

/* The sum of all members' deltas fits in 64 bits. */
#define DELTA_MAX (INT64_MAX / TXN_GROUP_MEMBERS_MAX)

bool txn_group_admits(const struct txn_command *command) {
    if (command->guard_count > 0 || command->op_count == 0 ||
        command->op_count > TXN_MEMBER_OPS_MAX)
        return false;
    size_t bytes = 0;
    for (uint32_t i = 0; i < command->op_count; i++) {
        const struct txn_op *op = &command->ops[i];
        if (op->tracked) return false; /* a member's write has no room for its meta */
        if (op->delta > DELTA_MAX || op->delta < -DELTA_MAX) return false;
        for (uint32_t earlier = 0; earlier < i; earlier++)
            if (slice_equal(command->ops[earlier].key, op->key)) return false;
        bytes += op->key.len + op->value.len;
    }
    return bytes <= TXN_MEMBER_BYTES_MAX;
}

void txn_share_encode(struct buf *out, const struct txn_share *share) {
    encode_u8(out, share->member);
    encode_u8(out, share->positions);
    encode_bytes(out, share->request_id);
    if (share->request_id.len > 0) encode_u64(out, share->fingerprint);
}

bool txn_share_next(struct decoder *in, struct txn_share *ret_share) {
    if (in->failed || decoder_left(in) == 0) return false;
    ret_share->member = decode_u8(in);
    ret_share->positions = decode_u8(in);
    ret_share->request_id = decode_bytes(in);
    ret_share->fingerprint = ret_share->request_id.len > 0 ? decode_u64(in) : 0;
    return !in->failed;
}

bool txn_shares_are_sound(const struct txn_command *command) {
    struct decoder in = decoder_make(command->part->shares);
    struct txn_share share;
    uint32_t next_member = 0;
    uint32_t ops = 0;
    while (txn_share_next(&in, &share)) {
        if (share.member < next_member || share.request_id.len > TXN_REQUEST_ID_BYTES_MAX)
            return false;
        next_member = share.member + 1U;
        ops += txn_share_op_count(&share);
    }
    return !in.failed && next_member > 0 && next_member <= command->part->members &&
           ops == command->op_count && command->guard_count == 0 && command->request_id.len == 0;
}
