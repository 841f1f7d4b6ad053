#include "etcd/json/connection.h"

#include <fcntl.h>
#include <microhttpd.h>
#include <poll.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/numbers.h"
#include "etcd/json/call.h"
#include "etcd/json/limits.h"
#include "etcd/json/peer.h"
#include "rpc/http/daemon_flags.h"
#include "rpc/security/tls/tls.h"

enum { CHUNK_BYTES = 64 << 10 };

struct connection {
    int fd;
    const struct etcd_json_config *config;
    atomic_bool *admitted;
    struct etcd_json_peer peer;
    struct rpc_loop *loop; /* NULL until the first request, as are the next two */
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
 * has left, or its socket is shut down. */
static bool wait_for_lines(struct connection *connection) {
    struct etcd_json_call *call = &connection->call;
    set_timeout(connection, 0); /* This wait is not the client's fault. */
    while (call->lines.len == 0) {
        call->changed = false;
        if (rpc_loop_run_until(connection->loop, &call->changed,
                               ETCD_JSON_POLL_MS * UINT64_C(1000)))
            continue;
        struct pollfd peer = {.fd = connection->fd, .events = POLLRDHUP};
        if (poll(&peer, 1, 0) > 0) return false;
    }
    if (call->accepted) *connection->admitted = true;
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

static void begin_request(struct connection *connection, struct MHD_Connection *mhd,
                          const char *method, const char *path) {
    if (!connection->mhd) {
        connection->mhd = mhd;
        connection->loop = rpc_loop_new();
        rpc_loop_take_tls(connection->loop, rpc_tls_anonymous(connection->config->tls));
        connection->client =
            rpc_client_new_patient(connection->loop, connection->config->grpc_address);
    }
    check_head(connection, method, path);
    etcd_json_peer_identify(&connection->peer, mhd, &connection->call);
}

/* False as for wait_for_lines. */
static bool call_and_wait(struct connection *connection, const char *path, struct slice body) {
    const struct etcd_json_request request = {
        .config = connection->config,
        .client = connection->client,
        .proxy = connection->peer.proxy,
        .host = MHD_lookup_connection_value(connection->mhd, MHD_HEADER_KIND, "Host"),
        .path = path,
        .body = body};
    if (!connection->call.answered) etcd_json_call_start(&connection->call, &request);
    return wait_for_lines(connection);
}

/* A stranger must not make the server hold megabytes. If the gateway refuses a harmless call with
 * the client's credentials, that refusal becomes the answer. */
static bool check_credentials(struct connection *connection) {
    if (!call_and_wait(connection, "/v3/maintenance/status", SLICE_LITERAL("{}"))) return false;
    if (connection->call.accepted) etcd_json_call_done(&connection->call, connection->loop);
    return true;
}

/* False as for wait_for_lines. */
static bool add_to_body(struct connection *connection, struct slice piece) {
    size_t len = connection->body.len + piece.len;
    if (len > ETCD_JSON_STRANGER_BODY_BYTES_MAX && !*connection->admitted &&
        !check_credentials(connection))
        return false;
    if (len > ETCD_JSON_BODY_BYTES_MAX)
        etcd_json_call_fail(&connection->call, RPC_INVALID_ARGUMENT,
                            SLICE_LITERAL("etcdserver: request is too large"));
    if (!connection->call.answered) buf_append(&connection->body, piece);
    return true;
}

/* Called for the head, for each piece of the body, and for the end. MHD_NO ends the connection. */
static enum MHD_Result request_advanced(void *ctx, struct MHD_Connection *mhd, const char *path,
                                        const char *method, const char *version, const char *piece,
                                        size_t *piece_len, void **begun) {
    (void)version;
    struct connection *connection = ctx;
    etcd_json_peer_progress(&connection->peer);
    if (!*begun) {
        *begun = connection;
        begin_request(connection, mhd, method, path);
        return MHD_YES;
    }
    if (*piece_len > 0) {
        bool open = add_to_body(connection, slice_make(piece, *piece_len));
        *piece_len = 0;
        return open ? MHD_YES : MHD_NO;
    }
    if (!call_and_wait(connection, path, slice_from_buf(&connection->body))) return MHD_NO;
    return respond(connection);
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

static void connection_changed(void *ctx, struct MHD_Connection *mhd, void **slot,
                               enum MHD_ConnectionNotificationCode change) {
    (void)slot;
    struct connection *connection = ctx;
    if (change == MHD_CONNECTION_NOTIFY_STARTED) etcd_json_peer_attach(&connection->peer, mhd);
}

static struct MHD_Daemon *start_daemon(struct connection *connection) {
    struct buf error = {0};
    enum status status = http_tls_init(&connection->peer.tls, connection->config->tls, &error);
    if (status != STATUS_OK) log_warn("etcd_json_tls_failed", "problem=\"%s\"", buf_text(&error));
    buf_done(&error);
    /* A quiet watch would otherwise never learn that its client's machine is gone. */
    const int on = 1;
    if (status != STATUS_OK ||
        setsockopt(connection->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on)) != 0)
        return NULL;
    struct http_tls_options tls = http_tls_options(&connection->peer.tls);
    return MHD_start_daemon(HTTP_DAEMON_FLAGS | tls.flags, 0, NULL, NULL, request_advanced,
                            connection, MHD_OPTION_NOTIFY_COMPLETED, request_ended, connection,
                            MHD_OPTION_NOTIFY_CONNECTION, connection_changed, connection,
                            MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)ETCD_JSON_IDLE_S,
                            MHD_OPTION_ARRAY, tls.items, MHD_OPTION_END);
}

/* libmicrohttpd does not block while a handshake waits for its client, so this does. False: the
 * connection has ended. */
static bool take_turn(struct connection *connection, struct MHD_Daemon *daemon) {
    uint64_t moved_bytes = connection->peer.moved_bytes;
    if (MHD_run_wait(daemon, ETCD_JSON_POLL_MS) != MHD_YES || !is_open(daemon)) return false;
    if (!connection->config->tls || connection->mhd || connection->peer.moved_bytes != moved_bytes)
        return true;
    struct pollfd client = {.fd = connection->fd, .events = POLLIN};
    (void)poll(&client, 1, ETCD_JSON_POLL_MS); /* Only a pause: the next turn finds out. */
    return true;
}

void etcd_json_serve(const struct etcd_json_config *config, const struct http_arrival *arrival,
                     atomic_bool *admitted) {
    struct connection connection = {.fd = arrival->fd, .config = config, .admitted = admitted};
    struct MHD_Daemon *daemon = start_daemon(&connection);
    int fd = daemon ? fcntl(arrival->fd, F_DUPFD_CLOEXEC, 0) : -1; /* libmicrohttpd closes it */
    bool open =
        fd >= 0 && MHD_add_connection(daemon, fd, (const struct sockaddr *)&arrival->address,
                                      arrival->address_len) == MHD_YES;
    while (open)
        open = take_turn(&connection, daemon);
    if (daemon) MHD_stop_daemon(daemon);
    if (connection.loop) {
        rpc_client_free(connection.client);
        rpc_loop_free(connection.loop);
    }
    etcd_json_peer_done(&connection.peer);
}
