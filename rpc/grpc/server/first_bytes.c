/* What is read of TLS (RFC 8446, 4.1.2 and 5.1). [n] is a vector behind a length of n bytes.
 *
 *   record       type 22, version (2 bytes), [2] messages
 *   message      type 1, [3] ClientHello
 *   ClientHello  version and random (34 bytes), [1] session, [2] ciphers, [1] compression,
 *                [2] extensions
 *   extension    type (2 bytes), [2] data; that of ALPN is [2] names, each of them [1]
 *
 * A ClientHello that is split over several records counts as unreadable. */
#include "rpc/grpc/server/first_bytes.h"

enum {
    RECORD_HANDSHAKE = 22,
    RECORD_HEADER_BYTES = 5,
    MESSAGE_CLIENT_HELLO = 1,
    VERSION_AND_RANDOM_BYTES = 34,
    EXTENSION_ALPN = 16,
};

struct reader {
    struct slice rest;
    bool *failed; /* shared with the readers of its vectors */
};

static struct reader take(struct reader *in, size_t len) {
    if (len > in->rest.len) {
        *in->failed = true;
        len = in->rest.len;
    }
    const struct reader taken = {slice_make(in->rest.data, len), in->failed};
    in->rest = slice_make(in->rest.data + len, in->rest.len - len);
    return taken;
}

static size_t take_number(struct reader *in, size_t width) {
    const struct slice digits = take(in, width).rest;
    size_t number = 0;
    for (size_t i = 0; i < digits.len; i++)
        number = number << 8U | digits.data[i];
    return number;
}

static struct reader take_vector(struct reader *in, size_t width) {
    return take(in, take_number(in, width));
}

static bool allows_http_1(struct reader extensions) {
    while (extensions.rest.len > 0) {
        size_t type = take_number(&extensions, 2);
        struct reader data = take_vector(&extensions, 2);
        if (type != EXTENSION_ALPN) continue;
        for (struct reader names = take_vector(&data, 2); names.rest.len > 0;)
            if (slice_has_prefix(take_vector(&names, 1).rest, SLICE_LITERAL("http/1.")))
                return true;
        return false;
    }
    return true;
}

static enum rpc_first_bytes classify_tls(struct slice bytes) {
    if (bytes.len < RECORD_HEADER_BYTES) return RPC_FIRST_BYTES_TOO_FEW;
    bool failed = false;
    struct reader in = {bytes, &failed};
    take(&in, 3);
    size_t record_bytes = take_number(&in, 2);
    if (RECORD_HEADER_BYTES + record_bytes > RPC_FIRST_BYTES_MAX) return RPC_FIRST_BYTES_GRPC;
    if (record_bytes > in.rest.len) return RPC_FIRST_BYTES_TOO_FEW;
    struct reader record = take(&in, record_bytes);
    if (take_number(&record, 1) != MESSAGE_CLIENT_HELLO) return RPC_FIRST_BYTES_GRPC;
    struct reader hello = take_vector(&record, 3);
    take(&hello, VERSION_AND_RANDOM_BYTES);
    take_vector(&hello, 1);
    take_vector(&hello, 2);
    take_vector(&hello, 1);
    bool http = allows_http_1(take_vector(&hello, 2));
    return http && !failed ? RPC_FIRST_BYTES_HTTPS : RPC_FIRST_BYTES_GRPC;
}

enum rpc_first_bytes rpc_first_bytes_classify(struct slice bytes) {
    const struct slice preface = SLICE_LITERAL("PRI ");
    if (bytes.len == 0) return RPC_FIRST_BYTES_TOO_FEW;
    if (bytes.data[0] == RECORD_HANDSHAKE) return classify_tls(bytes);
    if (slice_has_prefix(bytes, preface)) return RPC_FIRST_BYTES_GRPC;
    if (slice_has_prefix(preface, bytes)) return RPC_FIRST_BYTES_TOO_FEW;
    bool is_method = bytes.data[0] >= 'A' && bytes.data[0] <= 'Z';
    return is_method ? RPC_FIRST_BYTES_HTTP : RPC_FIRST_BYTES_GRPC;
}
