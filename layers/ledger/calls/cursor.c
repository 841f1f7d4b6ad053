#include "layers/ledger/calls/cursor.h"

#include "base/codec.h"
#include "base/hex.h"
#include "txn/limits.h"

#define CURSOR_BYTES_MAX (2 * (size_t)TXN_BOUND_BYTES_MAX)
#define MARK SLICE_LITERAL("\xff\x01")
/* What a position's cursor has beyond the length of its key. */
#define TAIL_BYTES (1 + 3 * sizeof(uint64_t) + 1 + MARK.len)

struct slice ledger_cursor_encode(struct arena *arena, struct slice bytes) {
    struct buf text = {0};
    buf_append_byte(&text, 'c');
    hex_append(&text, bytes);
    const struct slice cursor = arena_copy(arena, slice_from_buf(&text));
    buf_done(&text);
    return cursor;
}

bool ledger_cursor_decode(struct slice cursor, struct buf *bytes) {
    if (cursor.len % 2 == 0 || cursor.data[0] != 'c' || cursor.len > CURSOR_BYTES_MAX) return false;
    const struct slice digits = slice_make(cursor.data + 1, cursor.len - 1);
    return hex_is_lower_case(digits) && hex_parse(digits, bytes);
}

struct slice ledger_position_encode(struct arena *arena, const struct ledger_position *position) {
    const struct slice key = position->key;
    if (key.len == 0) return ledger_cursor_encode(arena, key);
    const uint8_t last = key.data[key.len - 1];
    struct buf bytes = buf_from_slice(slice_make(key.data, key.len - 1));
    encode_u8(&bytes, last > 0 ? last - 1 : 0);
    encode_u8(&bytes, last > 0 ? UINT8_MAX : 0);
    encode_u64(&bytes, position->moment);
    encode_u64(&bytes, position->after);
    encode_u64(&bytes, position->began);
    encode_u8(&bytes, position->ends_early);
    buf_append(&bytes, MARK);
    const struct slice cursor = ledger_cursor_encode(arena, slice_from_buf(&bytes));
    buf_done(&bytes);
    return cursor;
}

/* Leaves the key in `bytes`. */
static struct ledger_position take_tail(struct buf *bytes) {
    struct ledger_position position = {0};
    if (bytes->len <= TAIL_BYTES) return position;
    struct decoder tail =
        decoder_make(slice_make(bytes->data + bytes->len - TAIL_BYTES, TAIL_BYTES));
    const bool is_lowered = decode_u8(&tail) == UINT8_MAX;
    position.moment = decode_u64(&tail);
    position.after = decode_u64(&tail);
    position.began = decode_u64(&tail);
    position.ends_early = decode_u8(&tail) != 0;
    if (!slice_equal(decode_fixed(&tail, MARK.len), MARK)) return (struct ledger_position){0};
    bytes->len -= TAIL_BYTES;
    if (is_lowered) bytes->data[bytes->len - 1]++;
    return position;
}

bool ledger_position_decode(struct arena *arena, struct slice cursor,
                            struct ledger_position *ret_position) {
    struct buf bytes = {0};
    const bool is_cursor = ledger_cursor_decode(cursor, &bytes);
    if (is_cursor) {
        *ret_position = take_tail(&bytes);
        ret_position->key = arena_copy(arena, slice_from_buf(&bytes));
    }
    buf_done(&bytes);
    return is_cursor;
}
