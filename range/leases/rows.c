#include "range/leases/rows.h"

#include "storage/mvcc.h"
#include "txn/reserved.h"

#define TIMER_FORMAT 1U

struct slice lease_row_key(struct arena *arena, enum lease_row row, struct lease_name name,
                           struct slice suffix) {
    struct buf bytes = buf_from_slice(txn_reserved_prefix());
    encode_u8(&bytes, (uint8_t)row);
    encode_u8(&bytes, (uint8_t)name.kind);
    encode_u64_be(&bytes, (uint64_t)name.id);
    buf_append(&bytes, suffix);
    struct slice key = arena_copy(arena, slice_from_buf(&bytes));
    buf_done(&bytes);
    return key;
}

struct slice lease_row_end(struct arena *arena, enum lease_row row, struct lease_name name) {
    struct buf bytes = {0};
    /* There is an end, since the key has letters. */
    (void)buf_assign_prefix_end(&bytes, lease_row_key(arena, row, name, SLICE_EMPTY));
    struct slice end = arena_copy(arena, slice_from_buf(&bytes));
    buf_done(&bytes);
    return end;
}

bool lease_row_parse(struct slice key, struct lease_name *ret_name, struct slice *ret_suffix) {
    if (!txn_key_is_reserved(key)) return false;
    struct decoder in = decoder_make(txn_reserved_name(key));
    (void)decode_u8(&in); /* the caller knows which rows it has asked for */
    uint8_t kind = decode_u8(&in);
    int64_t id = (int64_t)decode_u64_be(&in);
    if (in.failed || (kind != LEASE_KIND_HOLD && kind != LEASE_KIND_LEASE)) return false;
    *ret_name = (struct lease_name){(enum lease_kind)kind, id};
    *ret_suffix = decode_fixed(&in, decoder_left(&in));
    return true;
}

struct slice lease_timer_encode(struct arena *arena, const struct lease_timer *timer) {
    struct buf out = {0};
    encode_u8(&out, TIMER_FORMAT);
    encode_u8(&out, timer->closed);
    encode_u8(&out, (uint8_t)timer->refusal);
    encode_varint(&out, timer->ttl_ms);
    encode_bytes(&out, timer->owner);
    encode_varint(&out, timer->add_count);
    for (uint32_t i = 0; i < timer->add_count; i++) {
        encode_bytes(&out, timer->adds[i].key);
        encode_zigzag(&out, timer->adds[i].delta);
        encode_zigzag(&out, timer->adds[i].minimum);
        encode_zigzag(&out, timer->adds[i].maximum);
    }
    struct slice bytes = arena_copy(arena, slice_from_buf(&out));
    buf_done(&out);
    return bytes;
}

bool lease_timer_decode(struct slice bytes, struct arena *arena, struct lease_timer *ret_timer) {
    struct decoder in = decoder_make(bytes);
    if (decode_u8(&in) != TIMER_FORMAT) return false;
    uint8_t closed = decode_u8(&in);
    uint8_t refusal = decode_u8(&in);
    if (closed > 1 || refusal > TXN_REFUSED_TOO_OLD) return false;
    struct lease_timer timer = {.closed = closed, .refusal = (enum txn_result)refusal};
    timer.ttl_ms = decode_varint(&in);
    timer.owner = decode_bytes(&in);
    uint64_t count = decode_varint(&in);
    if (timer.ttl_ms > LEASE_TTL_MS_MAX || count > LEASE_HOLD_ADDS_MAX) return false;
    timer.add_count = (uint32_t)count;
    timer.adds = ARENA_NEW_ARRAY(arena, struct txn_op, count);
    for (uint32_t i = 0; i < timer.add_count; i++) {
        timer.adds[i] = (struct txn_op){.kind = TXN_OP_ADD, .key = decode_bytes(&in)};
        timer.adds[i].delta = decode_zigzag(&in);
        timer.adds[i].minimum = decode_zigzag(&in);
        timer.adds[i].maximum = decode_zigzag(&in);
    }
    if (!decoder_finished(&in)) return false;
    *ret_timer = timer;
    return true;
}

uint64_t lease_timer_left_ms(const struct lease_timer *timer, uint64_t version, uint64_t now_ts) {
    uint64_t age_ms = now_ts > version ? (now_ts - version) >> MVCC_TS_COUNTER_BITS : 0;
    return timer->closed || age_ms >= timer->ttl_ms ? 0 : timer->ttl_ms - age_ms;
}
