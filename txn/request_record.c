#include "txn/request_record.h"

#include "storage/forget.h"
#include "storage/mvcc.h"

#define RECORD_FORMAT_VERSION 1u
#define RECORD_FORMAT_PLAIN 2u

/* The tags keep them apart: the records of inserting commands are seldom here, and one of another
 * command under the same id must not stand before the one in the row. */
void txn_request_record_key(struct buf *out, const struct txn_command *command) {
    encode_u8(out, MVCC_META_USER_KEYED);
    mvcc_encode_key(out, txn_command_anchor(command));
    encode_u8(out, txn_command_inserts(command) ? MVCC_TAG_INSERTING : MVCC_TAG_OTHERS);
    buf_append(out, command->request_id);
}

void txn_request_record_encode(struct buf *out, const struct txn_request_record *record) {
    uint8_t if_plain = record->short_lived ? STORAGE_RECORD_SHORT_LIVED : RECORD_FORMAT_PLAIN;
    encode_u8(out, record->plain ? if_plain : RECORD_FORMAT_VERSION);
    encode_u64(out, record->commit_ts);
    encode_u64(out, record->fingerprint);
    txn_outcome_encode(out, &record->outcome);
}

void txn_request_record_encode_note(struct buf *out, struct slice request_id,
                                    const struct txn_request_record *record) {
    encode_bytes(out, request_id);
    txn_request_record_encode(out, record);
}

enum status txn_request_record_in_note(struct slice note, struct slice request_id,
                                       struct slice *ret_record_bytes) {
    *ret_record_bytes = SLICE_EMPTY;
    if (note.len == 0) return STATUS_OK;
    struct decoder in = decoder_make(note);
    struct slice id = decode_bytes(&in);
    if (in.failed) return STATUS_CORRUPTION;
    if (slice_equal(id, request_id)) *ret_record_bytes = decode_fixed(&in, decoder_left(&in));
    return STATUS_OK;
}

enum status txn_request_record_from_note(struct slice encoded_key, struct slice note,
                                         struct buf *ret_key, struct buf *ret_value) {
    struct decoder in = decoder_make(note);
    struct slice id = decode_bytes(&in);
    if (in.failed) return STATUS_CORRUPTION;
    encode_u8(ret_key, MVCC_META_USER_KEYED);
    buf_append(ret_key, encoded_key);
    encode_u8(ret_key, MVCC_TAG_INSERTING);
    buf_append(ret_key, id);
    buf_append(ret_value, decode_fixed(&in, decoder_left(&in)));
    return STATUS_OK;
}

enum status txn_request_record_decode(struct slice bytes, struct arena *arena,
                                      struct txn_request_record *ret_record) {
    struct decoder in = decoder_make(bytes);
    uint8_t version = decode_u8(&in);
    if (in.failed) return STATUS_CORRUPTION;
    if (version < RECORD_FORMAT_VERSION || version > STORAGE_RECORD_SHORT_LIVED)
        return STATUS_UNSUPPORTED;
    struct txn_request_record record = {.commit_ts = decode_u64(&in),
                                        .fingerprint = decode_u64(&in)};
    record.plain = version >= RECORD_FORMAT_PLAIN;
    record.short_lived = version == STORAGE_RECORD_SHORT_LIVED;
    enum status status = txn_outcome_decode(&in, arena, &record.outcome);
    if (status != STATUS_OK) return status;
    if (!decoder_finished(&in)) return STATUS_CORRUPTION;
    *ret_record = record;
    return STATUS_OK;
}
