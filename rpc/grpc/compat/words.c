/* The words of newer cores, as 1.51 says them. rpc/grpc/unreachable.c and trailers.c read those. */
#include "rpc/grpc/compat/compat.h"

#define NO_CONNECTION "failed to connect to all addresses; last error: "

/* The first that occurs in the text counts. 1.51 says "Handshake read failed" only when the time is
 * up, while newer cores say it of a peer that hangs up too. */
static const struct {
    const char *newer, *older;
} causes[] = {
    {"(Socket closed", "Socket closed"},
    {"reset by peer)", "recvmsg:Connection reset by peer"},
    {"reset by peer (", "recvmsg:Connection reset by peer"},
    {"Connection refused (", "Connection refused"},
    {"http1.x server (", "Trying to connect an http1.x server"},
    {"Endpoint closing", "Connection timed out"},
    {"endpoint shutdown", "Connection timed out"},
    {"connect() timed out", "Connection timed out"},
    {"Handshake timed out", "Connection timed out"},
};

/* Narrows `text` to what stands between `opening` and a last byte `closing`, if anything. */
static bool unwrap(struct slice *text, struct slice opening, uint8_t closing) {
    if (text->len <= opening.len + 1 || !slice_has_prefix(*text, opening)) return false;
    if (text->data[text->len - 1] != closing) return false;
    *text = slice_make(text->data + opening.len, text->len - opening.len - 1);
    return true;
}

static bool reword_cause(struct slice text, struct buf *out) {
    for (size_t i = 0; i < sizeof(causes) / sizeof(causes[0]); i++) {
        if (!memmem(text.data, text.len, causes[i].newer, strlen(causes[i].newer))) continue;
        buf_printf(out, NO_CONNECTION "%s", causes[i].older);
        return true;
    }
    return false;
}

bool rpc_core_reword(struct slice text, struct buf *out) {
    if (slice_has_prefix(text, SLICE_LITERAL(NO_CONNECTION))) return reword_cause(text, out);
    if (unwrap(&text, SLICE_LITERAL("errors resolving "), ']'))
        buf_append(out, SLICE_LITERAL("DNS resolution failed for "));
    else if (unwrap(&text, SLICE_LITERAL("Stream removed ("), ')'))
        unwrap(&text, SLICE_LITERAL("RST_STREAM ("), ')');
    else
        return false;
    buf_append(out, text);
    return true;
}
