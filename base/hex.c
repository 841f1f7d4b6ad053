#include "base/hex.h"

#include <ctype.h>

#define ESCAPE_PREFIX SLICE_LITERAL("\\x")

void hex_append(struct buf *out, struct slice bytes) {
    if (bytes.len == 0) return;
    buf_reserve(out, 2 * bytes.len);
    hex_write(bytes, (char *)out->data + out->len);
    out->len += 2 * bytes.len;
}

static int value_of(uint8_t digit) {
    return digit <= '9' ? digit - '0' : (digit | 0x20) - 'a' + 10;
}

bool hex_read(struct slice digits, uint8_t *ret_bytes) {
    if (digits.len % 2 != 0) return false;
    for (size_t i = 0; i < digits.len; i++)
        if (!isxdigit(digits.data[i])) return false;
    for (size_t i = 0; i < digits.len; i += 2)
        ret_bytes[i / 2] = (uint8_t)(value_of(digits.data[i]) << 4 | value_of(digits.data[i + 1]));
    return true;
}

bool hex_parse(struct slice digits, struct buf *out) {
    if (digits.len < 2) return digits.len == 0;
    buf_reserve(out, digits.len / 2);
    if (!hex_read(digits, out->data + out->len)) return false;
    out->len += digits.len / 2;
    return true;
}

bool hex_parse_id(struct slice digits, uint64_t *ret_id) {
    uint8_t bytes[sizeof(*ret_id)] = {0};
    if (digits.len != HEX_ID_DIGITS || !hex_read(digits, bytes)) return false;
    *ret_id = 0;
    for (size_t i = 0; i < sizeof(bytes); i++)
        *ret_id = *ret_id << 8 | bytes[i];
    return true;
}

bool hex_is_lower_case(struct slice digits) {
    for (size_t i = 0; i < digits.len; i++)
        if (!isxdigit(digits.data[i]) || isupper(digits.data[i])) return false;
    return true;
}

void hex_append_escape(struct buf *out, uint8_t byte) {
    buf_append(out, ESCAPE_PREFIX);
    hex_append(out, slice_make(&byte, 1));
}

bool hex_read_escape(struct slice text, uint8_t *ret_byte) {
    return text.len >= HEX_ESCAPE_BYTES && slice_has_prefix(text, ESCAPE_PREFIX) &&
           hex_read(slice_make(text.data + ESCAPE_PREFIX.len, 2), ret_byte);
}
