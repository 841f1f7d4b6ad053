/* The bound on answers that users leave unread. The core's memory quota does not count them, and a
 * request of 30 bytes can ask for a megabyte.
 *
 * Cancelling frees nothing while the peer blocks its socket. So users get no new calls either until
 * the memory is back. */
#include "rpc/grpc/server/server_internal.h"

#define UNREAD_PER_REQUEST_BYTE 2u /* times request_bytes_max: 512 MiB by default */

struct tally {
    size_t bytes, calls;
    size_t share_bytes; /* a call that holds more is cancelled */
};

static void visit(struct tally *tally, grpc_call *call, size_t bytes) {
    tally->bytes += bytes;
    tally->calls += bytes > 0;
    if (bytes <= tally->share_bytes) return;
    /* Not with the code of a refusal: a write has been done. This cannot fail. */
    (void)grpc_call_cancel_with_status(call, GRPC_STATUS_CANCELLED,
                                       "too many answers are unread; ask for less at once", NULL);
}

static struct tally visit_all(struct rpc_server *server, size_t share_bytes) {
    struct tally tally = {.share_bytes = share_bytes};
    LIST_FOR_EACH (at, &server->unread) {
        const struct rpc_unread_answer *answer = CONTAINER_OF(at, struct rpc_unread_answer, node);
        visit(&tally, answer->call, answer->bytes);
    }
    LIST_FOR_EACH (at, &server->streams) {
        struct rpc_stream *stream = CONTAINER_OF(at, struct rpc_stream, owner_node);
        if (rpc_credentials_principal(&stream->credentials)->kind == PRINCIPAL_USER)
            visit(&tally, stream->call, rpc_stream_queued_bytes(stream));
    }
    return tally;
}

void rpc_server_bound_unread(struct rpc_server *server) {
    struct tally tally = visit_all(server, SIZE_MAX);
    size_t bytes_max = UNREAD_PER_REQUEST_BYTE * (size_t)server->config.request_bytes_max;
    server->unread_full = tally.bytes > bytes_max;
    if (server->unread_full) (void)visit_all(server, bytes_max / tally.calls); /* The same tally. */
}
