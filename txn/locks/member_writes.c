#include "txn/locks/member_writes.h"

#define KIND_FLAG_JOURNAL 0x80U
#define KIND_FLAG_LEASE 0x40U
#define KIND_FLAG_LIFETIME 0x20U
#define REQUEST_OF_ATTEMPT 3U

void txn_member_request_encode(struct buf *out, const struct txn_member_request *request) {
    encode_bytes(out, request->id);
    if (request->id.len == 0) return;
    encode_varint(out, request->member);
    encode_u8(out, request->is_attempt ? REQUEST_OF_ATTEMPT
                                       : (uint8_t)(request->inserts + request->born));
    encode_u64(out, request->fingerprint);
}

void txn_member_write_encode(struct buf *out, const struct txn_member_write *write) {
    encode_varint(out, write->member);
    encode_u8(out, (uint8_t)(write->kind | (write->journal ? KIND_FLAG_JOURNAL : 0) |
                             (write->lease != 0 ? KIND_FLAG_LEASE : 0) |
                             (write->lifetime.deadline_ms > 0 ? KIND_FLAG_LIFETIME : 0)));
    if (write->kind == TXN_WRITE_PUT) encode_bytes(out, write->value);
    if (write->kind == TXN_WRITE_ADD || write->journal) txn_amount_encode(out, write->delta);
    if (write->journal) encode_bytes(out, write->note);
    if (write->lease != 0) encode_zigzag(out, write->lease);
    if (write->lifetime.deadline_ms > 0) txn_lifetime_encode(out, write->lifetime);
}

struct decoder txn_member_writes_open(const struct txn_lock *lock,
                                      struct txn_member_request *ret_request) {
    struct decoder in = decoder_make(lock->members);
    *ret_request = (struct txn_member_request){.id = decode_bytes(&in)};
    if (ret_request->id.len == 0) return in;
    ret_request->member = txn_member_decode(&in);
    uint8_t kind = decode_u8(&in);
    ret_request->is_attempt = kind == REQUEST_OF_ATTEMPT;
    ret_request->inserts = kind == 1 || kind == 2;
    ret_request->born = kind == 2;
    ret_request->fingerprint = decode_u64(&in);
    if (kind > REQUEST_OF_ATTEMPT) in.failed = true;
    return in;
}

bool txn_member_write_next(struct decoder *in, struct txn_member_write *ret_write) {
    if (in->failed || decoder_left(in) == 0) return false;
    *ret_write = (struct txn_member_write){.member = txn_member_decode(in)};
    uint8_t first = decode_u8(in);
    enum txn_write_kind kind =
        (enum txn_write_kind)(first & ~(KIND_FLAG_JOURNAL | KIND_FLAG_LEASE | KIND_FLAG_LIFETIME));
    ret_write->kind = kind;
    ret_write->journal = first & KIND_FLAG_JOURNAL;
    if (kind == TXN_WRITE_PUT) ret_write->value = decode_bytes(in);
    if (kind == TXN_WRITE_ADD || ret_write->journal) ret_write->delta = txn_amount_decode(in);
    if (ret_write->journal) ret_write->note = decode_bytes(in);
    if (first & KIND_FLAG_LEASE) {
        ret_write->lease = decode_zigzag(in);
        if (first != (TXN_WRITE_PUT | KIND_FLAG_LEASE) || ret_write->lease == 0) in->failed = true;
    }
    if (first & KIND_FLAG_LIFETIME) {
        ret_write->lifetime = txn_lifetime_decode(in);
        if (first != (TXN_WRITE_PUT | KIND_FLAG_LIFETIME)) in->failed = true;
    }
    if (kind != TXN_WRITE_PUT && kind != TXN_WRITE_ADD && first != TXN_WRITE_DELETE)
        in->failed = true;
    return !in->failed;
}

bool txn_members_only_put(const struct txn_lock *lock) {
    struct txn_member_request request;
    struct txn_member_write write;
    if (lock->members.len == 0 || lock->kind != TXN_LOCK_PUT || lock->journals) return false;
    struct decoder writes = txn_member_writes_open(lock, &request);
    while (txn_member_write_next(&writes, &write))
        if (write.kind != TXN_WRITE_PUT || write.lease != 0) return false;
    return true;
}

bool txn_member_writes_are_sound(const struct txn_lock *lock) {
    struct txn_member_request request;
    struct txn_member_write write;
    struct decoder in = txn_member_writes_open(lock, &request);
    bool adds = lock->kind >= TXN_LOCK_ESCROW;
    uint32_t next_member = 0;
    while (txn_member_write_next(&in, &write)) {
        if (write.member < next_member || (write.kind == TXN_WRITE_ADD) != adds) return false;
        next_member = write.member + 1U;
    }
    return !in.failed && (adds || lock->kind == TXN_LOCK_PUT);
}
