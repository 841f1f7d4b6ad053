/* What a lock of a group (txn/group/group.h) has as `members`: all that they write to its key, and
 * at most one request that is anchored there. So a lock needs nothing but the decision to be
 * released, wherever a split takes it. Private to txn/.
 *
 *   members  request ‖ write*
 *   request  id (bytes) ‖ with an id: member varint ‖ kind u8 ‖ fingerprint u64
 *            kind: inserts + born; from cluster version 10 also 3, for an attempt
 *   write    member varint ‖ kind u8 ‖ PUT: value (bytes); ADD: delta (zigzag); DELETE: nothing
 *
 * With bit 7 in its kind, a write leaves a journal entry, and goes on: PUT: delta ‖ note (bytes);
 * ADD: note (bytes). With bit 6, from cluster version 10, a PUT goes on with its lease (zigzag).
 * With bit 5, from version 11, it goes on with its lifetime (txn/ttl/lifetime.h). */
#ifndef FLOTILLA_TXN_MEMBER_WRITES_H
#define FLOTILLA_TXN_MEMBER_WRITES_H

#include "txn/locks/locks.h"

struct txn_member_request {
    struct slice id; /* empty: there is none */
    uint16_t member;
    bool is_attempt; /* then it does not count as inserting */
    bool inserts;
    bool born; /* it inserts the key, which never had a version */
    uint64_t fingerprint;
};

/* What an operation comes to: ADD in an ESCROW or ADDED lock; else PUT or DELETE. Stored. */
enum txn_write_kind { TXN_WRITE_PUT = 1, TXN_WRITE_DELETE = 2, TXN_WRITE_ADD = 4 };

struct txn_member_write {
    uint16_t member;
    enum txn_write_kind kind;
    struct slice value;
    int64_t lease; /* of a PUT, which is then tracked; 0: none */
    txn_amount delta;
    struct txn_lifetime lifetime; /* of a PUT */
    bool journal;
    struct slice note;
};

/* A failure is the decoder's. */
static inline uint16_t txn_member_decode(struct decoder *in) {
    uint64_t member = decode_varint(in);
    if (member >= TXN_GROUP_MEMBERS_MAX) in->failed = true;
    return (uint16_t)member;
}

void txn_member_request_encode(struct buf *out, const struct txn_member_request *request);
void txn_member_write_encode(struct buf *out, const struct txn_member_write *write);
/* Reads the request, and returns the decoder of the writes. */
struct decoder txn_member_writes_open(const struct txn_lock *lock,
                                      struct txn_member_request *ret_request);
/* False: there is no more, or `in` has failed. */
bool txn_member_write_next(struct decoder *in, struct txn_member_write *ret_write);
/* Whether all of them are blind puts. False if the lock is no group's. */
bool txn_members_only_put(const struct txn_lock *lock);
bool txn_member_writes_are_sound(const struct txn_lock *lock);

#endif
