#include "base/printable.h"

#define REPLACEMENT_CHARACTER 0xfffdU

/* Appends the front of `rest`, which is not printable, and returns how many bytes it took. */
typedef size_t escape_fn(struct buf *out, struct slice rest);

/* The joiners U+200C and U+200D are absent because Persian, Indic scripts and emoji need them. */
static bool needs_escape(uint32_t code_point) {
    static const uint32_t ascending[][2] = {
        {0x00, 0x1f},       /* C0 */
        {0x7f, 0x9f},       /* DEL, C1 */
        {0x61c, 0x61c},     /* Arabic letter mark */
        {0x200b, 0x200b},   /* zero width space */
        {0x200e, 0x200f},   /* direction marks */
        {0x2028, 0x202e},   /* line and paragraph separators, embeddings, overrides */
        {0x2060, 0x206f},   /* invisible operators, isolates */
        {0xfeff, 0xfeff},   /* byte order mark */
        {0xfff9, 0xfffb},   /* annotations */
        {0xe0000, 0xe007f}, /* tags */
    };
    for (size_t i = 0; i < sizeof(ascending) / sizeof(ascending[0]); i++)
        if (code_point <= ascending[i][1]) return code_point >= ascending[i][0];
    return false;
}

size_t printable_character_len(struct slice bytes) {
    uint32_t code_point = 0;
    size_t len = slice_decode_utf8(bytes, &code_point);
    return len > 0 && !needs_escape(code_point) ? len : 0;
}

static size_t escape_byte(struct buf *out, struct slice rest) {
    buf_printf(out, "\\x%02x", rest.data[0]);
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

static void append(struct buf *out, struct slice rest, bool keeps_layout, escape_fn *escape) {
    while (rest.len > 0) {
        bool is_layout = keeps_layout && (rest.data[0] == '\n' || rest.data[0] == '\t');
        size_t len = is_layout ? 1 : printable_character_len(rest);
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
