#include "rpc/etcd_json/connection.h"

#include <microhttpd.h>
#include <poll.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "rpc/etcd_json/call.h"
#include "rpc/etcd_json/limits.h"
#include "rpc/http/daemon_flags.h"

enum { CHUNK_BYTES = 64 << 10 };

struct connection {
    int fd;
    const atomic_bool *stopping;
    struct rpc_loop *loop;
    struct rpc_client *client;
    struct MHD_Connection *mhd;
    struct buf body;            /* of the present request */
    struct etcd_json_call call; /* likewise */
    size_t sent_bytes;          /* of call.lines */
};

static unsigned http_code_of(enum rpc_code code) {
    static const unsigned codes[] = {
        [RPC_OK] = 200,
        [RPC_INVALID_ARGUMENT] = 400,
        [RPC_OUT_OF_RANGE] = 400,
        [RPC_PERMISSION_DENIED] = 403,
        [RPC_NOT_FOUND] = 404,
        [RPC_FAILED_PRECONDITION] = 412,
        [RPC_RESOURCE_EXHAUSTED] = 429,
        [RPC_UNIMPLEMENTED] = 501,
        [RPC_UNAVAILABLE] = 503,
        [RPC_DEADLINE_EXCEEDED] = 504,
        [RPC_UNAUTHENTICATED] = 401,
    };
    return code <= RPC_UNAUTHENTICATED && codes[code] ? codes[code] : 500;
}

static void set_timeout(struct connection *connection, unsigned timeout_s) {
    ASSERT(MHD_set_connection_option(connection->mhd, MHD_CONNECTION_OPTION_TIMEOUT, timeout_s) ==
           MHD_YES);
}

/* The loop runs only here, so a client that reads slowly holds its stream back. False: the client
 * has left, or the server stops. */
static bool wait_for_lines(struct connection *connection) {
    struct etcd_json_call *call = &connection->call;
    set_timeout(connection, 0); /* This wait is not the client's fault. */
    while (call->lines.len == 0) {
        call->changed = false;
        if (rpc_loop_run_until(connection->loop, &call->changed,
                               ETCD_JSON_POLL_MS * UINT64_C(1000)))
            continue;
        struct pollfd peer = {.fd = connection->fd, .events = POLLRDHUP};
        if (*connection->stopping || poll(&peer, 1, 0) > 0) return false;
    }
    set_timeout(connection, ETCD_JSON_IDLE_S);
    return true;
}

/* A chunk ends with its line, since some clients parse each chunk by itself. */
static ssize_t next_chunk(void *ctx, uint64_t position, char *out, size_t room) {
    (void)position;
    struct connection *connection = ctx;
    struct buf *lines = &connection->call.lines;
    if (connection->sent_bytes == lines->len) {
        if (connection->call.answered) return MHD_CONTENT_READER_END_OF_STREAM;
        buf_clear(lines);
        connection->sent_bytes = 0;
        if (!wait_for_lines(connection)) return MHD_CONTENT_READER_END_WITH_ERROR;
    }
    size_t len = min_u64(room, lines->len - connection->sent_bytes);
    const char *end = memccpy(out, lines->data + connection->sent_bytes, '\n', len);
    if (end) len = (size_t)(end - out);
    connection->sent_bytes += len;
    return (ssize_t)len;
}

static enum MHD_Result respond(struct connection *connection) {
    const struct etcd_json_call *call = &connection->call;
    struct MHD_Response *response =
        call->answered ? MHD_create_response_from_buffer(call->lines.len, call->lines.data,
                                                         MHD_RESPMEM_PERSISTENT)
                       : MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, CHUNK_BYTES,
                                                           next_chunk, connection, NULL);
    if (!response) return MHD_NO;
    enum MHD_Result result = MHD_add_response_header(response, "Content-Type", "application/json");
    if (result == MHD_YES)
        result = MHD_queue_response(connection->mhd, http_code_of(call->code), response);
    MHD_destroy_response(response);
    return result;
}

/* Browsers send Origin with every POST. Without this check, any page could write to a local port.
 */
static void check_head(struct connection *connection, const char *method, const char *path) {
    if (MHD_lookup_connection_value(connection->mhd, MHD_HEADER_KIND, "Origin"))
        etcd_json_call_fail(&connection->call, RPC_PERMISSION_DENIED,
                            SLICE_LITERAL("web pages may not use this port; send no Origin"));
    if (strcmp(method, "POST") != 0 && strcmp(path, "/version") != 0)
        etcd_json_call_fail(&connection->call, RPC_UNIMPLEMENTED,
                            SLICE_LITERAL("use POST, or GET /version"));
}

/* Called for the head, for each piece of the body, and for the end. MHD_NO ends the connection. */
static enum MHD_Result request_advanced(void *ctx, struct MHD_Connection *mhd, const char *path,
                                        const char *method, const char *version, const char *piece,
                                        size_t *piece_len, void **begun) {
    (void)version;
    struct connection *connection = ctx;
    struct etcd_json_call *call = &connection->call;
    if (!*begun) {
        *begun = connection;
        connection->mhd = mhd;
        check_head(connection, method, path);
        return MHD_YES;
    }
    if (*piece_len > 0) {
        if (connection->body.len + *piece_len > ETCD_JSON_BODY_BYTES_MAX)
            etcd_json_call_fail(call, RPC_INVALID_ARGUMENT,
                                SLICE_LITERAL("etcdserver: request is too large"));
        if (!call->answered) buf_append(&connection->body, slice_make(piece, *piece_len));
        *piece_len = 0;
        return MHD_YES;
    }
    call->host = MHD_lookup_connection_value(mhd, MHD_HEADER_KIND, "Host");
    if (!call->answered)
        etcd_json_call_start(call, connection->client, path, slice_from_buf(&connection->body));
    return wait_for_lines(connection) ? respond(connection) : MHD_NO;
}

static void request_ended(void *ctx, struct MHD_Connection *mhd, void **begun,
                          enum MHD_RequestTerminationCode why) {
    (void)mhd;
    (void)why;
    struct connection *connection = ctx;
    etcd_json_call_done(&connection->call, connection->loop);
    buf_done(&connection->body);
    connection->sent_bytes = 0;
    *begun = NULL;
}

static bool is_open(struct MHD_Daemon *daemon) {
    return MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_CURRENT_CONNECTIONS)->num_connections > 0;
}

void etcd_json_serve(const struct http_arrival *arrival, const char *grpc_address,
                     const atomic_bool *stopping) {
    struct connection connection = {.fd = arrival->fd, .stopping = stopping};
    /* A quiet watch would otherwise never learn that its client's machine is gone. */
    const int on = 1;
    struct MHD_Daemon *daemon = NULL;
    if (setsockopt(arrival->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on)) == 0)
        daemon = MHD_start_daemon(HTTP_DAEMON_FLAGS, 0, NULL, NULL, request_advanced, &connection,
                                  MHD_OPTION_NOTIFY_COMPLETED, request_ended, &connection,
                                  MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)ETCD_JSON_IDLE_S,
                                  MHD_OPTION_END);
    if (!daemon) {
        (void)close(arrival->fd); /* Nothing was written to it. */
        return;
    }
    connection.loop = rpc_loop_new();
    connection.client = rpc_client_new_patient(connection.loop, grpc_address);
    enum MHD_Result result = MHD_add_connection(
        daemon, arrival->fd, (const struct sockaddr *)&arrival->address, arrival->address_len);
    while (result == MHD_YES && is_open(daemon) && !*stopping)
        result = MHD_run_wait(daemon, ETCD_JSON_POLL_MS);
    MHD_stop_daemon(daemon);
    rpc_client_free(connection.client);
    rpc_loop_free(connection.loop);
}
