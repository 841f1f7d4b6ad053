#include "range/protocol/export_message.h"

#include "base/assert.h"
#include "storage/row_meta.h"

#define NEWEST_ONLY 1U
#define RECORDS 2U

int range_export_row_compare(const struct range_export_row *a, const struct range_export_row *b) {
    int order = slice_compare(a->key, b->key);
    if (order == 0) order = slice_compare(a->id, b->id);
    return order != 0 ? order : (a->ts < b->ts) - (a->ts > b->ts);
}

uint64_t range_export_row_deadline_ms(const struct range_export_row *row) {
    struct decoder in = decoder_make(row->value);
    if (row->kind != RANGE_EXPORT_EXPIRING && row->kind != RANGE_EXPORT_DELETION) return 0;
    const uint64_t deadline_ms = decode_varint(&in);
    return in.failed ? 0 : deadline_ms;
}

bool range_export_row_user_value(const struct range_export_row *row, struct slice *ret_value) {
    struct decoder in = decoder_make(row->value);
    if (row->kind == RANGE_EXPORT_TRACKED)
        (void)mvcc_meta_decode(&in); /* it is skipped */
    else if (row->kind == RANGE_EXPORT_EXPIRING)
        in.failed = decode_varint(&in) == 0 || in.failed;
    else if (row->kind != RANGE_EXPORT_PUT)
        return false;
    if (in.failed) return false;
    *ret_value = decode_fixed(&in, decoder_left(&in));
    return true;
}

void range_export_row_encode(struct buf *out, const struct range_export_row *row) {
    ASSERT((row->kind == RANGE_EXPORT_RECORD) == (row->id.len > 0));
    encode_u8(out, row->kind);
    encode_bytes(out, row->key);
    encode_u64(out, row->ts);
    if (row->kind == RANGE_EXPORT_RECORD) encode_bytes(out, row->id);
    encode_bytes(out, row->value);
}

bool range_export_row_decode(struct decoder *in, struct range_export_row *ret_row) {
    if (in->failed || decoder_left(in) == 0) return false;
    struct range_export_row row = {.kind = decode_u8(in)};
    row.key = decode_bytes(in);
    row.ts = decode_u64(in);
    if (row.kind == RANGE_EXPORT_RECORD) row.id = decode_bytes(in);
    row.value = decode_bytes(in);
    if (row.ts == 0 || (row.kind == RANGE_EXPORT_RECORD && row.id.len == 0)) in->failed = true;
    if (in->failed) return false;
    *ret_row = row;
    return true;
}

struct slice range_export_rows_decode(struct decoder *in) {
    struct slice bytes = decode_bytes(in);
    struct decoder rows = decoder_make(bytes);
    struct range_export_row row;
    while (range_export_row_decode(&rows, &row))
        continue;
    if (rows.failed) in->failed = true;
    return bytes;
}

void range_export_question_encode(struct buf *out, const struct range_export_question *question) {
    encode_u8(out, (question->newest_only ? NEWEST_ONLY : 0) | (question->records ? RECORDS : 0));
    encode_varint(out, question->after);
    encode_varint(out, question->until);
    encode_varint(out, question->page_bytes);
    encode_bytes(out, question->within);
}

const struct range_export_question *range_export_question_decode(struct decoder *in,
                                                                 struct arena *arena) {
    struct range_export_question *question = arena_alloc(arena, sizeof(*question));
    uint8_t flags = decode_u8(in);
    question->newest_only = flags & NEWEST_ONLY;
    question->records = flags & RECORDS;
    question->after = decode_varint(in);
    question->until = decode_varint(in);
    uint64_t page_bytes = decode_varint(in);
    question->page_bytes = (uint32_t)page_bytes;
    question->within = decode_bytes(in);
    if (flags > (NEWEST_ONLY | RECORDS) || page_bytes > UINT32_MAX || question->until == 0 ||
        question->until == UINT64_MAX || question->after > question->until ||
        question->within.len > RANGE_EXPORT_WITHIN_BYTES_MAX)
        in->failed = true;
    return question;
}

void range_export_answer_encode(struct buf *out, const struct range_export_answer *answer) {
    encode_varint(out, answer->compacted);
    encode_bytes(out, answer->next_key);
    encode_bytes(out, answer->within);
    encode_bytes(out, answer->rows);
}

const struct range_export_answer *range_export_answer_decode(struct decoder *in,
                                                             struct arena *arena) {
    struct range_export_answer *answer = arena_alloc(arena, sizeof(*answer));
    answer->compacted = decode_varint(in);
    answer->next_key = decode_bytes(in);
    answer->broken = answer->compacted > 0 && answer->next_key.len > 0;
    answer->within = decode_bytes(in);
    answer->rows = range_export_rows_decode(in);
    if (answer->within.len > (answer->next_key.len > 0 ? RANGE_EXPORT_WITHIN_BYTES_MAX : 0))
        in->failed = true;
    return answer;
}
