#include "program/hex.h"

#include <ctype.h>

static uint8_t value_of_digit(uint8_t digit) {
    return (uint8_t)(isdigit(digit) ? digit - '0' : tolower(digit) - 'a' + 10);
}

bool kv_parse_hex(struct slice text, struct buf *ret_bytes) {
    if (text.len % 2 != 0) return false;
    for (size_t i = 0; i < text.len; i++)
        if (!isxdigit(text.data[i])) return false;
    for (size_t i = 0; i < text.len; i += 2)
        buf_append_byte(ret_bytes, (uint8_t)(value_of_digit(text.data[i]) << 4 |
                                             value_of_digit(text.data[i + 1])));
    return true;
}
