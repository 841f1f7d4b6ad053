/* The records of parts and heartbeats (their bytes: transaction.h), and what phases answer. */
#include "base/assert.h"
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
    if (part->members > 0) txn_member_count_encode(out, part->members);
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
        if (prewritten.outcome.detail.len > 0) prewritten.members = txn_member_count_decode(&in);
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
    if (decoder_left(&in) > 0 && decode_bytes(&in).len == 0) return STATUS_CORRUPTION;
    return decoder_finished(&in) ? STATUS_OK : STATUS_CORRUPTION;
}

struct slice txn_answered_decision(struct slice bytes) {
    struct decoder in = decoder_make(bytes);
    (void)decode_bytes(&in); /* the span's start */
    (void)decode_bytes(&in); /* and its end */
    struct slice decision = decode_bytes(&in);
    return decoder_finished(&in) ? decision : SLICE_EMPTY;
}

struct slice txn_record_key(const struct txn_evaluation *eval) {
    const struct txn_part *part = eval->command->part;
    struct buf *key = &eval->apply->part_key;
    ASSERT(txn_overlay_reaches(&eval->apply->overlay, part->key));
    buf_clear(key);
    encode_u8(key, MVCC_META_USER_KEYED);
    txn_part_row_encode_key(key, part->key, &part->id);
    return slice_from_buf(key);
}

struct slice txn_heartbeat_key(const struct txn_evaluation *eval) {
    (void)txn_record_key(eval); /* it is in part_key */
    encode_u8(&eval->apply->part_key, HEARTBEAT_SUFFIX);
    return slice_from_buf(&eval->apply->part_key);
}

static enum status decode_record(const struct txn_evaluation *eval, struct slice bytes,
                                 struct part_record *ret_record) {
    *ret_record = (struct part_record){0};
    if (bytes.len == 0) return STATUS_OK;
    struct decoder in = decoder_make(bytes);
    uint8_t version = decode_u8(&in);
    ret_record->ts = decode_u64(&in);
    ret_record->state = (enum part_state)decode_u8(&in);
    if (ret_record->state == RELEASED_EARLY) {
        (void)decode_bytes(&in); /* the anchor, which only open_records.c needs */
        ret_record->state = PREWRITTEN;
        ret_record->released_early = true;
    }
    ret_record->detail = decode_fixed(&in, decoder_left(&in));
    if (in.failed) return STATUS_CORRUPTION;
    /* An expired mark may be dropped on one replica and still be there on another. */
    struct txn_expiry expiry = txn_expiry_after(eval->span->expiry, eval->command->commit_ts);
    if (ret_record->state == ENDED &&
        (ret_record->ts < expiry.marks || txn_id_expired(&eval->command->part->id, expiry)))
        *ret_record = (struct part_record){0};
    return version == RECORD_FORMAT_VERSION ? STATUS_OK : STATUS_UNSUPPORTED;
}

static enum status read_row(const struct txn_evaluation *eval, struct slice key,
                            struct part_record *ret_record) {
    struct slice bytes;
    enum status status = txn_overlay_read_part(&eval->apply->overlay, key, &bytes);
    return status == STATUS_OK ? decode_record(eval, bytes, ret_record) : status;
}

/* Empty: its part's row does not have it. */
static struct slice open_record(const struct txn_evaluation *eval) {
    const struct txn_open_part *part = txn_own_part(eval);
    return part ? slice_from_buf(&part->record) : SLICE_EMPTY;
}

bool txn_record_is_open(const struct txn_evaluation *eval) {
    return open_record(eval).len > 0;
}

enum status txn_record_read(const struct txn_evaluation *eval, struct part_record *ret_record) {
    struct slice bytes = arena_copy(eval->arena, open_record(eval));
    return bytes.len > 0 ? decode_record(eval, bytes, ret_record)
                         : read_row(eval, txn_record_key(eval), ret_record);
}

static void set_open_record(const struct txn_evaluation *eval, struct slice bytes,
                            bool short_keys) {
    struct txn_open_part *part = txn_own_part_change(eval);
    buf_assign(&part->record, bytes);
    part->short_keys = !txn_open_part_is_empty(part) && (part->short_keys || short_keys);
}

static struct slice encode_record(struct txn_apply *apply, struct part_record record) {
    struct buf *value = &apply->part_value;
    buf_clear(value);
    encode_u8(value, RECORD_FORMAT_VERSION);
    encode_u64(value, record.ts);
    encode_u8(value, (uint8_t)record.state);
    buf_append(value, record.detail);
    return slice_from_buf(value);
}

static void write_row(const struct txn_evaluation *eval, struct slice key,
                      struct part_record record) {
    struct txn_apply *apply = eval->apply;
    const struct txn_part *part = eval->command->part;
    bool open = record.state != ENDED && slice_equal(part->key, part->anchor);
    txn_overlay_write_part(&apply->overlay, apply->batch, key, encode_record(apply, record), open);
}

/* An open record stays in the family in which its prewrite has put it. */
void txn_record_write(const struct txn_evaluation *eval, enum part_state state, uint64_t ts,
                      struct slice detail) {
    const struct part_record record = {.state = state, .ts = ts, .detail = detail};
    bool in_row = state == PREWRITTEN ? eval->command->marks_plain : txn_record_is_open(eval);
    if (in_row)
        set_open_record(eval, state == ENDED ? SLICE_EMPTY : encode_record(eval->apply, record),
                        eval->command->short_keys);
    if (!in_row || state == ENDED) write_row(eval, txn_record_key(eval), record);
}

/* From now on the attempt locks nothing here, whatever is still on its way. A record in `meta` has
 * to be overwritten, so it becomes a mark even if nothing is. */
void txn_record_end(const struct txn_evaluation *eval) {
    if (eval->command->part->unmarked && txn_record_is_open(eval))
        set_open_record(eval, SLICE_EMPTY, false);
    else
        txn_record_write(eval, ENDED, eval->command->commit_ts, SLICE_EMPTY);
}

void txn_answer(const struct txn_evaluation *eval, enum txn_result result, uint64_t commit_ts) {
    *eval->outcome = (struct txn_outcome){.result = result, .commit_ts = commit_ts};
}

void txn_answer_span(const struct txn_evaluation *eval) {
    struct buf detail = {0};
    encode_bytes(&detail, eval->span->start);
    encode_bytes(&detail, eval->unreleased.len > 0 ? eval->unreleased : eval->span->end);
    if (eval->outcome->detail.len > 0) encode_bytes(&detail, eval->outcome->detail);
    eval->outcome->index = eval->unreleased.len > 0;
    eval->outcome->detail = arena_copy(eval->arena, slice_from_buf(&detail));
    buf_done(&detail);
}

static void beat(const struct txn_evaluation *eval, const struct txn_part *part) {
    struct txn_command command = *eval->command;
    struct txn_evaluation one = *eval;
    command.part = part;
    one.command = &command;
    write_row(&one, txn_heartbeat_key(&one),
              (struct part_record){.state = ENDED, .ts = command.commit_ts});
}

enum status txn_heartbeat(struct txn_evaluation *eval) {
    const struct txn_part *part = eval->command->part;
    struct decoder others = decoder_make(part->others);
    uint32_t count = part->phase == TXN_HEARTBEATS ? part->other_count : 0;
    beat(eval, part);
    for (uint32_t i = 0; i < count; i++) {
        struct slice bytes = decode_bytes(&others);
        struct txn_part other = {
            .key = slice_make(bytes.data + sizeof(other.id), bytes.len - sizeof(other.id))};
        memcpy(other.id.bytes, bytes.data, sizeof(other.id));
        if (txn_span_contains(eval->span, other.key)) beat(eval, &other);
    }
    eval->apply->round_steps += count;
    txn_answer(eval, TXN_DONE, eval->command->commit_ts);
    return STATUS_OK;
}

enum status txn_heartbeat_read(const struct txn_evaluation *eval, struct part_record *ret_record) {
    return read_row(eval, txn_heartbeat_key(eval), ret_record);
}
