#include "rpc/grpc/unreachable.h"

#define CERTS_DIR "--certs-dir (in the C library: certs_dir)"
#define WANTS_TLS "does it want TLS, and a certificate that it trusts in " CERTS_DIR "?"
#define HTTP_PORT \
    "is that an HTTP port (--http-listen, --etcd-http-listen) instead of the --listen address?"
#define NO_NAME "DNS resolution failed"

static const struct {
    const char *words, *question;
} hints[] = {
    {NO_NAME, "is the host name correct?"},
    {RPC_NO_PRIMARY_CAUSE,
     "does the other one run, and does the primary have a continuous backup?"},
    {"certificate verify failed",
     "has its certificate expired, or is its CA missing from ca.crt in " CERTS_DIR "?"},
    {"certificate is revoked", "does it need a new one, from `flotilla cert create-node`?"},
    {"another kind of process", "are the addresses of placement, nodes and routers mixed up?"},
    {"wrong version number", "does it run without TLS, so that " CERTS_DIR " must be left out?"},
    {"http1.x server", HTTP_PORT},
    {"ALPN", HTTP_PORT},
    /* A server that refuses a handshake just hangs up. */
    {"Socket closed", WANTS_TLS},
    {"reset by peer", WANTS_TLS},
};

static const uint8_t *find(struct slice text, const char *words) {
    return text.len > 0 ? memmem(text.data, text.len, words, strlen(words)) : NULL;
}

/* Only at the beginning: a server may pass on why it has not reached another one. */
bool rpc_is_unreachable(struct slice status_text) {
    return slice_has_prefix(status_text, SLICE_LITERAL("failed to connect")) ||
           slice_has_prefix(status_text, SLICE_LITERAL(NO_NAME)) ||
           slice_equal(status_text, SLICE_LITERAL(RPC_NO_ANSWER));
}

bool rpc_connect_was_too_slow(struct slice status_text) {
    /* The core names only what it was waiting for when the time was up. A peer that hangs up is
     * "Socket closed" or "reset by peer" in each of these. */
    static const char *const waits[] = {"Connection timed out", "FD Shutdown",
                                        "handshaker shutdown", "Handshake read failed",
                                        "before receiving SETTINGS"};
    for (size_t i = 0; i < sizeof(waits) / sizeof(waits[0]); i++)
        if (find(status_text, waits[i])) return rpc_is_unreachable(status_text);
    return false;
}

bool rpc_connect_was_refused(struct slice status_text) {
    return find(status_text, "Connection refused") != NULL;
}

/* "failed to connect to all addresses; last error: ..." ends with what the system said, or with
 * several parts about a handshake. */
static struct slice cause_in(struct slice text) {
    const uint8_t *tls = find(text, "handshake failed");
    for (size_t i = tls ? (size_t)(tls - text.data) : text.len; i > 1; i--)
        if (text.data[i - 2] == ':' && text.data[i - 1] == ' ')
            return slice_make(text.data + i, text.len - i);
    return text;
}

const char *rpc_unreachable_hint(struct slice status_text) {
    for (size_t i = 0; i < sizeof(hints) / sizeof(hints[0]); i++)
        if (find(status_text, hints[i].words)) return hints[i].question;
    return NULL;
}

void rpc_explain_unreachable(struct buf *out, struct rpc_dialled dialled,
                             struct slice status_text) {
    struct slice cause = cause_in(status_text);
    if (slice_equal(status_text, SLICE_LITERAL(RPC_NO_ANSWER)) ||
        rpc_connect_was_too_slow(status_text))
        buf_printf(out, "no answer from %s in time; ", dialled.address);
    else
        buf_printf(out, "no connection to %s: %.*s; ", dialled.address, (int)cause.len,
                   (const char *)cause.data);
    const char *hint = rpc_unreachable_hint(status_text);
    if (hint && !(dialled.took_plaintext && strcmp(hint, WANTS_TLS) == 0))
        buf_printf(out, "%s", hint);
    else
        buf_printf(out, "is %s running at that address?", dialled.server);
}
