#include "base/printable.h"

#include "base/hex.h"

#define REPLACEMENT_CHARACTER 0xfffdU

/* Appends the front of `rest`, which is not printable, and returns how many bytes it took. */
typedef size_t escape_fn(struct buf *out, struct slice rest);

static size_t escape_byte(struct buf *out, struct slice rest) {
    hex_append_escape(out, rest.data[0]);
    return 1;
}

static size_t escape_for_json(struct buf *out, struct slice rest) {
    uint32_t code_point = REPLACEMENT_CHARACTER;
    size_t len = slice_decode_utf8(rest, &code_point);
    if (code_point > 0xffff) {
        buf_printf(out, "\\u%04x", 0xd800 + ((code_point - 0x10000) >> 10));
        code_point = 0xdc00 + (code_point & 0x3ff);
    }
    buf_printf(out, "\\u%04x", code_point);
    return len > 0 ? len : 1;
}

static size_t plain_ascii_len(struct slice bytes) {
    size_t len = 0;
    while (len < bytes.len && bytes.data[len] >= ' ' && bytes.data[len] <= '~')
        len++;
    return len;
}

static void append(struct buf *out, struct slice rest, bool keeps_layout, escape_fn *escape) {
    while (rest.len > 0) {
        bool is_layout = keeps_layout && (rest.data[0] == '\n' || rest.data[0] == '\t');
        size_t len = is_layout ? 1 : plain_ascii_len(rest);
        if (len == 0) len = printable_character_len(rest);
        if (len > 0)
            buf_append(out, slice_make(rest.data, len));
        else
            len = escape(out, rest);
        rest = slice_make(rest.data + len, rest.len - len);
    }
}

void printable_append(struct buf *out, struct slice bytes) {
    append(out, bytes, false, escape_byte);
}

void printable_append_lines(struct buf *out, struct slice bytes) {
    append(out, bytes, true, escape_byte);
}

void printable_append_json(struct buf *out, struct slice json) {
    append(out, json, true, escape_for_json);
}
