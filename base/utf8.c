/* Single characters, for slice.h and printable.h. The log uses these functions, so they neither
 * allocate nor assert. */
#include <utf8proc.h>

#include "base/printable.h"

size_t slice_decode_utf8(struct slice bytes, uint32_t *ret_code_point) {
    if (bytes.len == 0) return 0;
    utf8proc_int32_t code_point = bytes.data[0];
    /* Most keys are ASCII, and need no call. */
    const utf8proc_ssize_t len =
        code_point < 0x80 ? 1
                          : utf8proc_iterate(bytes.data, (utf8proc_ssize_t)bytes.len, &code_point);
    if (len < 0) return 0;
    *ret_code_point = (uint32_t)code_point;
    return (size_t)len;
}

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
