#include "range/protocol/close_message.h"

enum { ISSUED_MARK = 1, WITNESSED_MARK = 2 };
enum { RESULT_PLAIN = 0, RESULT_ELSEWHERE = 1, RESULT_CLAIMS = 2 };

void range_close_request_encode(struct buf *out, const struct range_close_request *request) {
    encode_varint(out, request->least);
    encode_varint(out, request->count);
    for (uint32_t i = 0; i < request->count; i++) {
        encode_varint(out, request->questions[i].range_id);
        encode_varint(out, request->questions[i].call_id);
    }
    if (!request->issued) return;
    encode_u8(out, request->witnessed_count > 0 ? WITNESSED_MARK : ISSUED_MARK);
    if (request->witnessed_count > 0) encode_varint(out, request->witnessed_count);
    for (uint32_t i = 0; i < request->witnessed_count; i++)
        encode_varint(out, request->witnessed[i]);
}

void range_close_reply_encode(struct buf *out, const struct range_close_reply *reply) {
    encode_varint(out, reply->count);
    for (uint32_t i = 0; i < reply->count; i++) {
        encode_varint(out, reply->results[i].worker);
        encode_u8(out, reply->results[i].claims ? RESULT_CLAIMS : reply->results[i].elsewhere);
        encode_varint(out, reply->results[i].closed);
    }
    if (reply->standing_count > 0) encode_varint(out, reply->standing_count);
    for (uint32_t i = 0; i < reply->standing_count; i++) {
        encode_varint(out, reply->standings[i].term);
        encode_varint(out, reply->standings[i].conf_version);
        encode_u8(out, reply->standings[i].voters);
    }
}

/* 0: the decoder has failed. */
static uint32_t decode_count(struct decoder *in, uint32_t most) {
    uint64_t count = decode_varint(in);
    if (count == 0 || count > most || count > decoder_left(in)) in->failed = true;
    return in->failed ? 0 : (uint32_t)count;
}

static void decode_issued(struct decoder *in, struct arena *arena,
                          struct range_close_request *request) {
    uint8_t mark = decode_u8(in);
    request->issued = true;
    if ((mark != ISSUED_MARK && mark != WITNESSED_MARK) || request->least == 0) in->failed = true;
    if (mark != WITNESSED_MARK) return;
    request->witnessed_count = decode_count(in, RANGE_CLOSE_WITNESSED_MAX);
    if (request->witnessed_count == 0) return;
    uint64_t *witnessed = ARENA_NEW_ARRAY(arena, uint64_t, request->witnessed_count);
    for (uint32_t i = 0; i < request->witnessed_count; i++)
        witnessed[i] = decode_varint(in);
    request->witnessed = witnessed;
}

static void decode_standings(struct decoder *in, struct arena *arena,
                             struct range_close_reply *reply) {
    reply->standing_count = decode_count(in, RANGE_CLOSE_WITNESSED_MAX);
    if (reply->standing_count == 0) return;
    struct range_close_standing *standings =
        ARENA_NEW_ARRAY(arena, struct range_close_standing, reply->standing_count);
    for (uint32_t i = 0; i < reply->standing_count; i++) {
        standings[i].term = decode_varint(in);
        standings[i].conf_version = decode_varint(in);
        standings[i].voters = decode_u8(in);
        if ((standings[i].term == 0) != (standings[i].voters == 0)) in->failed = true;
    }
    reply->standings = standings;
}

const struct range_close_request *range_close_request_decode(struct decoder *in,
                                                             struct arena *arena) {
    struct range_close_request *request = arena_alloc(arena, sizeof(*request));
    *request = (struct range_close_request){.least = decode_varint(in)};
    request->count = decode_count(in, RANGE_CLOSE_QUESTIONS_MAX);
    if (request->count == 0) return request;
    struct range_close_question *questions =
        ARENA_NEW_ARRAY(arena, struct range_close_question, request->count);
    for (uint32_t i = 0; i < request->count; i++) {
        questions[i].range_id = decode_varint(in);
        questions[i].call_id = decode_varint(in);
    }
    request->questions = questions;
    if (decoder_left(in) > 0) decode_issued(in, arena, request);
    return request;
}

const struct range_close_reply *range_close_reply_decode(struct decoder *in, struct arena *arena) {
    struct range_close_reply *reply = arena_alloc(arena, sizeof(*reply));
    *reply = (struct range_close_reply){.count = decode_count(in, RANGE_CLOSE_QUESTIONS_MAX)};
    if (reply->count == 0) return reply;
    struct range_close_result *results =
        ARENA_NEW_ARRAY(arena, struct range_close_result, reply->count);
    for (uint32_t i = 0; i < reply->count; i++) {
        uint64_t worker = decode_varint(in);
        uint8_t kind = decode_u8(in);
        if (worker > UINT32_MAX || kind > RESULT_CLAIMS) in->failed = true;
        results[i] = (struct range_close_result){.closed = decode_varint(in),
                                                 .worker = (uint32_t)worker,
                                                 .elsewhere = kind == RESULT_ELSEWHERE,
                                                 .claims = kind == RESULT_CLAIMS};
    }
    reply->results = results;
    if (decoder_left(in) > 0) decode_standings(in, arena, reply);
    return reply;
}
