/* Which methods a pipe takes. server/server_call.c serves their calls. */
#include "rpc/grpc/piped.h"

#include "rpc/grpc/stream_internal.h"

bool rpc_methods_include(struct slice methods, const char *path) {
    const struct slice wanted = slice_from_text(path);
    for (size_t start = 0; start < methods.len;) {
        const uint8_t *comma = memchr(methods.data + start, ',', methods.len - start);
        const size_t end = comma ? (size_t)(comma - methods.data) : methods.len;
        if (slice_equal(slice_make(methods.data + start, end - start), wanted)) return true;
        start = end + 1;
    }
    return false;
}

struct slice rpc_stream_piped_methods(const struct rpc_stream *pipe) {
    for (size_t i = 0; i < pipe->initial.count; i++) {
        const grpc_metadata *header = &pipe->initial.metadata[i];
        if (slice_equal(rpc_slice_view(&header->key), SLICE_LITERAL(RPC_PIPED_METHODS_KEY)))
            return rpc_slice_view(&header->value);
    }
    return SLICE_EMPTY;
}
