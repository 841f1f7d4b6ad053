/* Request records: the stored outcome of a command that carried a request id.
 *
 * The record lies with the command's anchor key, so that a split takes it along, in one of two
 * places:
 *
 *   in the row that the command inserted, as the note of that version (storage/mvcc.h), when it is
 *   the first version that the anchor ever had. So it is found again: it is the oldest one.
 *
 *   note   length of the request id (varint) ‖ request id ‖ value as below
 *
 *   in the `meta` family otherwise:
 *
 *   key    0x01 ‖ enc(anchor user key) ‖ 'i' of an inserting command, 'r' of others ‖ request id
 *   value  offset  bytes   field
 *          0       1       format version: 1; 2 when it is `plain`; 3: also `short_lived`
 *          1       8       commit_ts of the command that was evaluated, little-endian
 *          9       8       fingerprint of the command, little-endian
 *          17      ...     outcome (layout in outcome.c), `replayed` false
 *
 * Refusals are stored as well: a delayed first attempt must not be approved after its retry was
 * told that it was refused. */
#ifndef FLOTILLA_TXN_REQUEST_RECORD_H
#define FLOTILLA_TXN_REQUEST_RECORD_H

#include "txn/command.h"

struct txn_request_record {
    uint64_t commit_ts;
    uint64_t fingerprint;
    bool plain;       /* it is known to be of a write that is no attempt (attempt.h) */
    bool short_lived; /* only if plain. It ends early (storage/forget.h), and no backup has it */
    struct txn_outcome outcome;
};

/* The state at T has the request's effects if this is at most T. The record of a transaction is
 * stamped by a later command than its commit. */
static inline uint64_t txn_request_record_effective_ts(const struct txn_request_record *record) {
    bool committed = record->outcome.result == TXN_DONE && record->outcome.commit_ts > 0;
    return committed ? record->outcome.commit_ts : record->commit_ts;
}

void txn_request_record_key(struct buf *out, const struct txn_command *command);
void txn_request_record_encode_note(struct buf *out, struct slice request_id,
                                    const struct txn_request_record *record);
/* *ret_record_bytes: the record, when the note is that of this request; else empty. */
enum status txn_request_record_in_note(struct slice note, struct slice request_id,
                                       struct slice *ret_record_bytes) MUST_CHECK;
/* The row of `meta` that says the same as the note of a row that goes: appends its key and its
 * value. `encoded_key` is the enc(user key) of both. */
enum status txn_request_record_from_note(struct slice encoded_key, struct slice note,
                                         struct buf *ret_key, struct buf *ret_value) MUST_CHECK;
void txn_request_record_encode(struct buf *out, const struct txn_request_record *record);
enum status txn_request_record_decode(struct slice bytes, struct arena *arena,
                                      struct txn_request_record *ret_record) MUST_CHECK;

#endif
