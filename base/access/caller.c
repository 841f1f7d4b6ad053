#include "base/access/caller.h"

static bool is_safe(uint8_t byte) {
    return byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\';
}

/* `out` is zeroed. */
static void copy_safely(char *out, size_t out_bytes, struct slice text) {
    for (size_t i = 0; i < text.len && i + 1 < out_bytes; i++) {
        const bool is_at_an_end = i == 0 || i + 1 == text.len || i + 2 == out_bytes;
        const uint8_t byte = text.data[i];
        /* HTTP/2 forbids a space at either end of a header's value. */
        out[i] = (char)(is_safe(byte) && !(is_at_an_end && byte == ' ') ? byte : '?');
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
