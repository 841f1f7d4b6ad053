/* What the bytes of a request (request.c) and of a reply (reply.c) have in common. Only those two
 * files include this; their interface is range/protocol/request.h. Threads: any. */
#ifndef FLOTILLA_RANGE_FORMATS_CALL_H
#define FLOTILLA_RANGE_FORMATS_CALL_H

#include "base/assert.h"
#include "range/protocol/request.h"
#include "txn/reserved/short_form.h"

#define LENGTH_BYTES 4U
#define KIND_HAS_OPTIONS 0x40U
#define OPTION_META 1U
#define OPTION_COUNT_ONLY 2U
#define OPTION_RESERVED 4U
#define WATCH_EXPORTS 2U

static inline size_t call_begin(struct buf *frame) {
    ASSERT_CMP(frame->len, >, 0);
    size_t length_at = frame->len;
    encode_u32(frame, 0);
    return length_at;
}

static inline void call_end(struct buf *frame, size_t length_at) {
    size_t len = frame->len - length_at - LENGTH_BYTES;
    ASSERT_CMP(len, <=, UINT32_MAX);
    for (unsigned i = 0; i < LENGTH_BYTES; i++)
        frame->data[length_at + i] = (uint8_t)(len >> (8 * i));
}

static inline uint8_t options_allowed(unsigned kind) {
    if (kind == RANGE_SCAN) return OPTION_META | OPTION_COUNT_ONLY | OPTION_RESERVED;
    if (kind == RANGE_GET || kind == RANGE_WATCH) return OPTION_META | OPTION_RESERVED;
    return kind >= RANGE_GET && kind <= RANGE_IMPORT ? OPTION_RESERVED : 0;
}

static inline uint8_t decode_options(struct decoder *in, uint8_t allowed) {
    uint8_t options = decode_u8(in);
    if (options == 0 || (options & ~allowed)) in->failed = true;
    return options;
}

/* Counts come from outside and are believed only as far as the bytes can hold them. */
static inline bool decode_count(struct decoder *in, uint32_t max, uint32_t *ret_count) {
    uint64_t count = decode_varint(in);
    if (count > max || count > decoder_left(in)) in->failed = true;
    *ret_count = in->failed ? 0 : (uint32_t)count;
    return !in->failed;
}

static inline uint32_t decode_u32_varint(struct decoder *in) {
    uint64_t value = decode_varint(in);
    if (value > UINT32_MAX) in->failed = true;
    return in->failed ? 0 : (uint32_t)value;
}

static inline void decode_position(struct decoder *in, bool exports,
                                   struct range_watch_position *position) {
    range_watch_position_decode(in, position);
    position->within = exports ? decode_bytes(in) : SLICE_EMPTY;
    if (position->within.len > RANGE_EXPORT_WITHIN_BYTES_MAX) in->failed = true;
}

static inline void unfold_body(struct decoder *in, struct arena *arena) {
    struct slice body = txn_unfold(in, arena);
    if (!in->failed) *in = decoder_make(body);
}

#endif
