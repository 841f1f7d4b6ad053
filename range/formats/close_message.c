#include "range/close_message.h"

#define ISSUED_MARK 1u

void range_close_request_encode(struct buf *out, const struct range_close_request *request) {
    encode_varint(out, request->least);
    encode_varint(out, request->count);
    for (uint32_t i = 0; i < request->count; i++) {
        encode_varint(out, request->questions[i].range_id);
        encode_varint(out, request->questions[i].call_id);
    }
    if (request->issued) encode_u8(out, ISSUED_MARK);
}

void range_close_reply_encode(struct buf *out, const struct range_close_reply *reply) {
    encode_varint(out, reply->count);
    for (uint32_t i = 0; i < reply->count; i++) {
        encode_varint(out, reply->results[i].worker);
        encode_u8(out, reply->results[i].elsewhere);
        encode_varint(out, reply->results[i].closed);
    }
}

/* 0: the decoder has failed. */
static uint32_t decode_count(struct decoder *in) {
    uint64_t count = decode_varint(in);
    if (count == 0 || count > RANGE_CLOSE_QUESTIONS_MAX || count > decoder_left(in))
        in->failed = true;
    return in->failed ? 0 : (uint32_t)count;
}

const struct range_close_request *range_close_request_decode(struct decoder *in,
                                                             struct arena *arena) {
    struct range_close_request *request = arena_alloc(arena, sizeof(*request));
    *request = (struct range_close_request){.least = decode_varint(in)};
    request->count = decode_count(in);
    if (request->count == 0) return request;
    struct range_close_question *questions =
        ARENA_NEW_ARRAY(arena, struct range_close_question, request->count);
    for (uint32_t i = 0; i < request->count; i++) {
        questions[i].range_id = decode_varint(in);
        questions[i].call_id = decode_varint(in);
    }
    request->questions = questions;
    request->issued = decoder_left(in) > 0;
    if (request->issued && (decode_u8(in) != ISSUED_MARK || request->least == 0)) in->failed = true;
    return request;
}

const struct range_close_reply *range_close_reply_decode(struct decoder *in, struct arena *arena) {
    struct range_close_reply *reply = arena_alloc(arena, sizeof(*reply));
    *reply = (struct range_close_reply){.count = decode_count(in)};
    if (reply->count == 0) return reply;
    struct range_close_result *results =
        ARENA_NEW_ARRAY(arena, struct range_close_result, reply->count);
    for (uint32_t i = 0; i < reply->count; i++) {
        uint64_t worker = decode_varint(in);
        uint8_t elsewhere = decode_u8(in);
        if (worker > UINT32_MAX || elsewhere > 1) in->failed = true;
        results[i] = (struct range_close_result){
            .closed = decode_varint(in), .worker = (uint32_t)worker, .elsewhere = elsewhere != 0};
    }
    reply->results = results;
    return reply;
}
