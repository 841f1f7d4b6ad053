/* The records of parts and heartbeats (their bytes: transaction.h), and what phases answer. */
#include "txn/attempt.h"
#include "txn/participant/phases.h"

#define RECORD_FORMAT_VERSION 1u
#define HEARTBEAT_SUFFIX 'h'

/* One byte of the anchor's record. Routers of every version ask only whether it is INSERTS. */
enum request_kind { KIND_OTHER = 0, KIND_INSERTS = 1, KIND_PLAIN = 2 };

static enum request_kind kind_of(const struct txn_command *command) {
    if (txn_command_inserts(command)) return KIND_INSERTS;
    return txn_marks_record_plain(command) ? KIND_PLAIN : KIND_OTHER;
}

void txn_prewritten_encode(struct buf *out, const struct txn_command *command,
                           const struct txn_outcome *outcome) {
    const struct txn_part *part = command->part;
    struct slice first, last;
    txn_command_span(command, &first, &last);
    encode_bytes(out, first);
    encode_bytes(out, last);
    txn_outcome_encode(out, outcome);
    encode_u8(out, part->other_count > 0);
    if (part->other_count == 0) return;
    encode_bytes(out, command->request_id);
    encode_u8(out, (uint8_t)kind_of(command));
    encode_u64(out, part->fingerprint);
    encode_varint(out, part->other_count);
    encode_bytes(out, part->others);
    encode_varint(out, part->number_count);
    encode_bytes(out, part->numbers);
}

enum status txn_prewritten_decode(struct slice bytes, struct arena *arena,
                                  struct txn_prewritten *ret_prewritten) {
    struct decoder in = decoder_make(bytes);
    struct txn_prewritten prewritten = {.first = decode_bytes(&in), .last = decode_bytes(&in)};
    enum status status = txn_outcome_decode(&in, arena, &prewritten.outcome);
    if (status != STATUS_OK) return status;
    if (decode_u8(&in) == 1) {
        prewritten.request_id = decode_bytes(&in);
        uint8_t kind = decode_u8(&in);
        prewritten.inserts = kind == KIND_INSERTS;
        prewritten.plain = kind == KIND_PLAIN;
        prewritten.fingerprint = decode_u64(&in);
        prewritten.other_count = (uint32_t)decode_varint(&in);
        prewritten.others = decode_bytes(&in);
        prewritten.number_count = (uint32_t)decode_varint(&in);
        prewritten.numbers = decode_bytes(&in);
    }
    if (!decoder_finished(&in)) return STATUS_CORRUPTION;
    *ret_prewritten = prewritten;
    return STATUS_OK;
}

enum status txn_answered_span_decode(struct slice bytes, struct slice *ret_start,
                                     struct slice *ret_end) {
    struct decoder in = decoder_make(bytes);
    *ret_start = decode_bytes(&in);
    *ret_end = decode_bytes(&in);
    return decoder_finished(&in) ? STATUS_OK : STATUS_CORRUPTION;
}

static struct slice record_key(const struct txn_evaluation *eval) {
    const struct txn_part *part = eval->command->part;
    struct buf *key = &eval->apply->part_key;
    buf_clear(key);
    encode_u8(key, MVCC_META_USER_KEYED);
    mvcc_encode_key(key, part->key);
    encode_u8(key, MVCC_TAG_TRANSACTION);
    buf_append(key, slice_make(part->id.bytes, sizeof(part->id.bytes)));
    return slice_from_buf(key);
}

static struct slice heartbeat_key(const struct txn_evaluation *eval) {
    (void)record_key(eval); /* it is in part_key */
    encode_u8(&eval->apply->part_key, HEARTBEAT_SUFFIX);
    return slice_from_buf(&eval->apply->part_key);
}

static enum status read_row(const struct txn_evaluation *eval, struct slice key,
                            struct part_record *ret_record) {
    struct slice bytes;
    *ret_record = (struct part_record){0};
    enum status status = txn_overlay_read_part(&eval->apply->overlay, key, &bytes);
    if (status != STATUS_OK || bytes.len == 0) return status;
    struct decoder in = decoder_make(bytes);
    uint8_t version = decode_u8(&in);
    ret_record->ts = decode_u64(&in);
    ret_record->state = (enum part_state)decode_u8(&in);
    ret_record->detail = decode_fixed(&in, decoder_left(&in));
    if (in.failed) return STATUS_CORRUPTION;
    /* An expired mark may be dropped on one replica and still be there on another. */
    struct txn_expiry expiry = txn_expiry_after(eval->span->expiry, eval->command->commit_ts);
    if (ret_record->state == ENDED &&
        (ret_record->ts < expiry.marks || txn_id_expired(&eval->command->part->id, expiry)))
        *ret_record = (struct part_record){0};
    return version == RECORD_FORMAT_VERSION ? STATUS_OK : STATUS_UNSUPPORTED;
}

enum status txn_record_read(const struct txn_evaluation *eval, struct part_record *ret_record) {
    return read_row(eval, record_key(eval), ret_record);
}

static void write_row(const struct txn_evaluation *eval, struct slice key,
                      struct part_record record) {
    struct txn_apply *apply = eval->apply;
    struct buf *value = &apply->part_value;
    buf_clear(value);
    encode_u8(value, RECORD_FORMAT_VERSION);
    encode_u64(value, record.ts);
    encode_u8(value, (uint8_t)record.state);
    buf_append(value, record.detail);
    const struct txn_part *part = eval->command->part;
    bool open = record.state != ENDED && slice_equal(part->key, part->anchor);
    txn_overlay_write_part(&apply->overlay, apply->batch, key, slice_from_buf(value), open);
}

void txn_record_write(const struct txn_evaluation *eval, enum part_state state, uint64_t ts,
                      struct slice detail) {
    write_row(eval, record_key(eval), (struct part_record){state, ts, detail});
}

/* From now on the attempt locks nothing here, whatever is still on its way. */
void txn_record_end(const struct txn_evaluation *eval) {
    txn_record_write(eval, ENDED, eval->command->commit_ts, SLICE_EMPTY);
}

void txn_answer(const struct txn_evaluation *eval, enum txn_result result, uint64_t commit_ts) {
    *eval->outcome = (struct txn_outcome){.result = result, .commit_ts = commit_ts};
}

void txn_answer_span(const struct txn_evaluation *eval) {
    struct buf detail = {0};
    encode_bytes(&detail, eval->span->start);
    encode_bytes(&detail, eval->unreleased.len > 0 ? eval->unreleased : eval->span->end);
    eval->outcome->index = eval->unreleased.len > 0;
    eval->outcome->detail = arena_copy(eval->arena, slice_from_buf(&detail));
    buf_done(&detail);
}

enum status txn_heartbeat(struct txn_evaluation *eval) {
    uint64_t now_ts = eval->command->commit_ts;
    write_row(eval, heartbeat_key(eval), (struct part_record){.state = ENDED, .ts = now_ts});
    txn_answer(eval, TXN_DONE, now_ts);
    return STATUS_OK;
}

enum status txn_heartbeat_read(const struct txn_evaluation *eval, struct part_record *ret_record) {
    return read_row(eval, heartbeat_key(eval), ret_record);
}
