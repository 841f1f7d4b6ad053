/* Which writes may be members, and how a prewrite names their shares. */
#include "txn/group/group.h"
#include "txn/journal/entry.h"
#include "txn/locks/locks.h"

/* The sum of a part's deltas fits in 64 bits. */
#define DELTA_MAX (INT64_MAX / TXN_PART_MEMBERS_MAX)
#define MEMBER_FLAG_GUARDS 0x80U

_Static_assert(TXN_PART_MEMBERS_MAX <= MEMBER_FLAG_GUARDS, "a member's number leaves a bit free");

static size_t key_bytes(struct slice key) {
    return txn_key_is_reserved(key) ? key.len - TXN_RESERVED_PREFIX_BYTES : key.len;
}

uint32_t txn_group_guarded_op(const struct txn_command *command, const struct txn_guard *guard) {
    uint32_t at = 0;
    while (at < command->op_count && !slice_equal(command->ops[at].key, guard->key))
        at++;
    return at;
}

bool txn_guards_are_of_attempts(const struct txn_command *command) {
    for (uint32_t i = 0; i < command->guard_count; i++)
        if (command->guards[i].kind == TXN_GUARD_ANCHOR ||
            command->guards[i].kind == TXN_GUARD_UNCHANGED)
            return true;
    return false;
}

/* A guard on a key that the member writes needs no lock of its own, unless that write is an add,
 * which may be an escrow. Any other key gets a lock for reading. That would not keep out an entry
 * which another member of the same group leaves there. */
static bool admits_guard(const struct txn_command *command, const struct txn_guard *guard,
                         bool small) {
    if (guard->kind == TXN_GUARD_ANCHOR) return !small && guard == command->guards;
    if (guard->kind == TXN_GUARD_UNCHANGED ? small || guard->end.len > 0
                                           : guard->kind > TXN_GUARD_VERSION)
        return false;
    if (guard->presumed && small) return false;
    uint32_t at = txn_group_guarded_op(command, guard);
    if (at < command->op_count) return !txn_op_traits(command->ops[at].kind)->adds;
    return !small &&
           !memmem(guard->key.data, guard->key.len, TXN_JOURNAL_MARK, TXN_JOURNAL_MARK_BYTES);
}

static bool admits_delta(const struct txn_op *add) {
    if (add->wide) return txn_escrow_takes(add->delta);
    return add->delta >= -DELTA_MAX && add->delta <= DELTA_MAX;
}

static bool admits_op(const struct txn_command *command, uint32_t index) {
    const struct txn_op *op = &command->ops[index];
    if (op->kind == TXN_OP_CLEAR || op->if_due || (op->escrow && txn_op_has_ttl(op))) return false;
    if (op->tracked && (op->lease == 0 || txn_key_is_reserved(op->key))) return false;
    for (uint32_t earlier = 0; earlier < index; earlier++)
        if (slice_equal(command->ops[earlier].key, op->key)) return false;
    return !txn_op_traits(op->kind)->adds || admits_delta(op);
}

static size_t member_bytes(const struct txn_command *command) {
    size_t bytes = 0;
    for (uint32_t i = 0; i < command->op_count; i++)
        bytes += key_bytes(command->ops[i].key) + command->ops[i].value.len;
    for (uint32_t i = 0; i < command->guard_count; i++)
        bytes += key_bytes(command->guards[i].key) + command->guards[i].value.len;
    return bytes;
}

enum txn_member_fit txn_member_fit_of(const struct txn_command *command, bool small) {
    uint32_t steps_max = small ? TXN_SMALL_MEMBER_OPS_MAX : TXN_MEMBER_OPS_MAX;
    size_t bytes_max = small ? TXN_SMALL_MEMBER_BYTES_MAX : TXN_MEMBER_BYTES_MAX;
    if (command->guard_count > steps_max || command->op_count > steps_max)
        return TXN_MEMBER_TOO_MANY_STEPS;
    for (uint32_t i = 0; i < command->op_count; i++)
        if (!admits_op(command, i)) return TXN_MEMBER_UNFIT_OPERATION;
    for (uint32_t i = 0; i < command->guard_count; i++)
        if (!admits_guard(command, &command->guards[i], small)) return TXN_MEMBER_UNFIT_GUARD;
    return member_bytes(command) <= bytes_max ? TXN_MEMBER_FITS : TXN_MEMBER_TOO_MANY_BYTES;
}

void txn_member_count_encode(struct buf *out, uint32_t members) {
    if (txn_group_is_large(members)) {
        encode_u8(out, 0);
        encode_varint(out, members);
    } else {
        encode_u8(out, (uint8_t)members);
    }
}

uint16_t txn_member_count_decode(struct decoder *in) {
    uint8_t first = decode_u8(in);
    uint64_t members = first > 0 ? first : decode_varint(in);
    if (members > TXN_GROUP_MEMBERS_MAX || txn_group_is_large((uint32_t)members) != (first == 0))
        in->failed = true;
    return in->failed ? 0 : (uint16_t)members;
}

static bool has_high_positions(const struct txn_share *share) {
    return (share->positions | share->guard_positions) > UINT8_MAX;
}

static void encode_positions(struct buf *out, const struct txn_share *share) {
    if (has_high_positions(share)) {
        encode_u8(out, 0);
        encode_u8(out, 0);
        encode_varint(out, share->positions);
        encode_varint(out, share->guard_positions);
        return;
    }
    encode_u8(out, (uint8_t)share->positions);
    if (share->guard_positions) encode_u8(out, (uint8_t)share->guard_positions);
}

static void decode_positions(struct decoder *in, bool flagged, struct txn_share *share) {
    share->positions = decode_u8(in);
    share->guard_positions = flagged ? decode_u8(in) : 0;
    if (!flagged || share->guard_positions != 0) return;
    if (share->positions != 0) in->failed = true;
    share->positions = txn_positions_decode(in);
    share->guard_positions = txn_positions_decode(in);
    if (!has_high_positions(share)) in->failed = true;
}

void txn_share_encode(struct buf *out, const struct txn_share *share, uint32_t members) {
    bool flagged = share->guard_positions || has_high_positions(share);
    encode_u8(out,
              (uint8_t)(share->member % MEMBER_FLAG_GUARDS | (flagged ? MEMBER_FLAG_GUARDS : 0)));
    if (txn_group_is_large(members)) encode_u8(out, (uint8_t)(share->member / MEMBER_FLAG_GUARDS));
    encode_positions(out, share);
    encode_bytes(out, share->request_id);
    if (share->request_id.len > 0) encode_u64(out, share->fingerprint);
}

bool txn_share_next(struct decoder *in, uint32_t members, struct txn_share *ret_share) {
    if (in->failed || decoder_left(in) == 0) return false;
    uint8_t first = decode_u8(in);
    uint32_t high = txn_group_is_large(members) ? decode_u8(in) : 0;
    ret_share->member = (uint16_t)(high * MEMBER_FLAG_GUARDS + first % MEMBER_FLAG_GUARDS);
    decode_positions(in, first & MEMBER_FLAG_GUARDS, ret_share);
    ret_share->request_id = decode_bytes(in);
    ret_share->fingerprint = ret_share->request_id.len > 0 ? decode_u64(in) : 0;
    return !in->failed;
}

bool txn_shares_are_sound(const struct txn_command *command) {
    struct decoder in = decoder_make(command->part->shares);
    struct txn_share share;
    uint32_t next_member = 0;
    uint32_t ops = 0;
    uint32_t guards = 0;
    for (uint32_t count = 1; txn_share_next(&in, command->part->members, &share); count++) {
        if (count > TXN_PART_MEMBERS_MAX || share.member < next_member ||
            share.request_id.len > TXN_REQUEST_ID_BYTES_MAX)
            return false;
        next_member = share.member + 1U;
        ops += txn_share_op_count(&share);
        guards += txn_share_guard_count(&share);
    }
    return !in.failed && next_member > 0 && next_member <= command->part->members &&
           ops == command->op_count && guards == command->guard_count &&
           command->request_id.len == 0;
}

bool txn_shares_have_request(const struct txn_part *part, struct slice request_id) {
    struct decoder in = decoder_make(part->shares);
    struct txn_share share;
    while (txn_share_next(&in, part->members, &share))
        if (slice_equal(share.request_id, request_id)) return true;
    return false;
}
