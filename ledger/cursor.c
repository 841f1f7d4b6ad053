#include "ledger/cursor.h"

#include "txn/limits.h"

#define CURSOR_BYTES_MAX (2 * (size_t)TXN_BOUND_BYTES_MAX)

struct slice ledger_cursor_encode(struct arena *arena, struct slice bytes) {
    struct buf text = {0};
    buf_append_byte(&text, 'c');
    for (size_t i = 0; i < bytes.len; i++)
        buf_printf(&text, "%02x", bytes.data[i]);
    const struct slice cursor = arena_copy(arena, slice_from_buf(&text));
    buf_done(&text);
    return cursor;
}

/* Negative if it is none. */
static int hex_digit(uint8_t c) {
    if (c >= '0' && c <= '9') return c - '0';
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

bool ledger_cursor_decode(struct slice cursor, struct buf *bytes) {
    if (cursor.len % 2 == 0 || cursor.data[0] != 'c' || cursor.len > CURSOR_BYTES_MAX) return false;
    for (size_t i = 1; i < cursor.len; i += 2) {
        int high = hex_digit(cursor.data[i]), low = hex_digit(cursor.data[i + 1]);
        if (high < 0 || low < 0) return false;
        buf_append_byte(bytes, (uint8_t)(high << 4 | low));
    }
    return true;
}
