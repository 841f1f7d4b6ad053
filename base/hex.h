/* Bytes as pairs of hexadecimal digits, and one byte as \xHH. Writers use lower case. Readers take
 * either case, and change no output when they return false. Threads: any. */
#ifndef FLOTILLA_BASE_HEX_H
#define FLOTILLA_BASE_HEX_H

#include "base/slice.h"

#define HEX_ID_DIGITS 16U
#define HEX_ESCAPE_BYTES 4U

void hex_append(struct buf *out, struct slice bytes);
bool hex_parse(struct slice digits, struct buf *out); /* appends */
/* The same into room for a byte for every two digits. */
bool hex_read(struct slice digits, uint8_t *ret_bytes);

/* Writes two digits for each byte, and no terminating zero. It is inline so that the log can use
 * it: buffers assert, and assertions log. */
static inline void hex_write(struct slice bytes, char *ret_digits) {
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < bytes.len; i++) {
        ret_digits[2 * i] = digits[bytes.data[i] >> 4];
        ret_digits[2 * i + 1] = digits[bytes.data[i] & 15];
    }
}

/* Exactly HEX_ID_DIGITS digits, as "%016" PRIx64 prints them. */
bool hex_parse_id(struct slice digits, uint64_t *ret_id);
/* Only 0-9 and a-f. Stored names check this too, so that each has one spelling. */
bool hex_is_lower_case(struct slice digits);

void hex_append_escape(struct buf *out, uint8_t byte);
/* Reads the \xHH that `text` begins with. */
bool hex_read_escape(struct slice text, uint8_t *ret_byte);

#endif
