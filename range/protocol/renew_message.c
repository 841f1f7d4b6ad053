#include "range/protocol/renew_message.h"

#include "txn/reserved.h"

#define TIMER_NAME SLICE_LITERAL("tl")
#define ID_BYTES 8U
#define TIMER_KEY_BYTES (TXN_RESERVED_PREFIX_BYTES + 2U + ID_BYTES)

void range_renew_request_encode(struct buf *out, const struct range_renew_request *request) {
    encode_u8(out, (uint8_t)request->action);
    encode_varint(out, request->count);
    for (uint32_t i = 0; i < request->count; i++)
        encode_u64(out, (uint64_t)request->ids[i]);
}

void range_renew_reply_encode(struct buf *out, const struct range_renew_reply *reply) {
    encode_varint(out, reply->ts);
    encode_varint(out, reply->count);
    for (uint32_t i = 0; i < reply->count; i++) {
        encode_u8(out, (uint8_t)reply->renewals[i].state);
        encode_varint(out, reply->renewals[i].ms);
    }
}

/* 0: the decoder has failed. */
static uint32_t decode_count(struct decoder *in) {
    uint64_t count = decode_varint(in);
    if (count == 0 || count > RANGE_RENEW_LEASES_MAX || count > decoder_left(in)) in->failed = true;
    return in->failed ? 0 : (uint32_t)count;
}

const struct range_renew_request *range_renew_request_decode(struct decoder *in,
                                                             struct arena *arena) {
    struct range_renew_request *request = arena_alloc(arena, sizeof(*request));
    uint8_t action = decode_u8(in);
    if (action < RANGE_RENEW_OWN || action > RANGE_RENEW_ASK) in->failed = true;
    *request = (struct range_renew_request){.count = decode_count(in)};
    if (request->count == 0) return request;
    int64_t *ids = ARENA_NEW_ARRAY(arena, int64_t, request->count);
    for (uint32_t i = 0; i < request->count; i++) {
        ids[i] = (int64_t)decode_u64(in);
        if (i > 0 && (uint64_t)ids[i] < (uint64_t)ids[i - 1]) in->failed = true;
    }
    request->action = (enum range_renew_action)action;
    request->ids = ids;
    return request;
}

const struct range_renew_reply *range_renew_reply_decode(struct decoder *in, struct arena *arena) {
    struct range_renew_reply *reply = arena_alloc(arena, sizeof(*reply));
    *reply = (struct range_renew_reply){.ts = decode_varint(in)};
    reply->count = decode_count(in);
    if (reply->count == 0) return reply;
    struct range_renewal *renewals = ARENA_NEW_ARRAY(arena, struct range_renewal, reply->count);
    for (uint32_t i = 0; i < reply->count; i++) {
        uint8_t state = decode_u8(in);
        uint64_t ms = decode_varint(in);
        if (state > RANGE_RENEWAL_LOCKED || ms > RANGE_RENEW_TTL_MS_MAX) in->failed = true;
        renewals[i] = (struct range_renewal){(enum range_renewal_state)state, (uint32_t)ms};
    }
    reply->renewals = renewals;
    return reply;
}

struct slice range_timer_key(struct buf *key, int64_t id) {
    if (key->len == 0) {
        buf_append(key, txn_reserved_prefix());
        buf_append(key, TIMER_NAME);
    }
    key->len = TIMER_KEY_BYTES - ID_BYTES;
    encode_u64_be(key, (uint64_t)id);
    return slice_from_buf(key);
}

bool range_timer_id(struct slice key, int64_t *ret_id) {
    if (key.len != TIMER_KEY_BYTES) return false;
    struct decoder in = decoder_make(
        slice_make(key.data + TXN_RESERVED_PREFIX_BYTES, key.len - TXN_RESERVED_PREFIX_BYTES));
    if (!slice_equal(decode_fixed(&in, TIMER_NAME.len), TIMER_NAME) || !txn_key_is_reserved(key))
        return false;
    *ret_id = (int64_t)decode_u64_be(&in);
    return true;
}
