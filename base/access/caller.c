#include "base/access/caller.h"

static bool is_safe(uint8_t byte) {
    return byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\';
}

/* A byte that is not UTF-8 counts as a character. */
static size_t character_len(struct slice text) {
    uint32_t code_point;
    const size_t len = text.data[0] < 0x80 ? 1 : slice_decode_utf8(text, &code_point);
    return len > 0 ? len : 1;
}

/* `out` is zeroed. */
static void copy_safely(char *out, size_t out_bytes, struct slice text) {
    for (size_t i = 0, at = 0; at < text.len && i + 1 < out_bytes; i++) {
        const bool is_at_an_end = i == 0 || at + 1 == text.len || i + 2 == out_bytes;
        const uint8_t byte = text.data[at];
        /* HTTP/2 forbids a space at either end of a header's value. */
        out[i] = (char)(is_safe(byte) && !(is_at_an_end && byte == ' ') ? byte : '?');
        at += character_len(slice_make(text.data + at, text.len - at));
    }
}

struct caller caller_make(struct slice user, struct slice address, struct slice name) {
    struct caller caller = {0};
    copy_safely(caller.user, sizeof(caller.user), user);
    copy_safely(caller.address, sizeof(caller.address), address);
    copy_safely(caller.name, sizeof(caller.name), name);
    return caller;
}

void caller_describe(const struct caller *caller, struct buf *out) {
    const bool has_user = caller->user[0], has_address = caller->address[0];
    if (!has_user && !has_address) {
        buf_printf(out, "%s", caller->name[0] ? caller->name : "an unknown client");
        return;
    }
    buf_printf(out, "%s (", caller->name[0] ? caller->name : "an unnamed client");
    if (has_user) buf_printf(out, "user %s%s", caller->user, has_address ? ", " : "");
    buf_printf(out, "%s)", caller->address);
}
