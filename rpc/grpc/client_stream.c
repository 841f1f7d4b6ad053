/* Streams at the client: opening, and checking who answered. */
#include "base/assert.h"
#include "rpc/grpc/client_internal.h"
#include "rpc/grpc/holds_lock.h"
#include "rpc/grpc/trailers.h"
#include "rpc/security/login/login.h"
#include "rpc/security/tls/tls.h"

static void stream_over(struct rpc_stream *stream) {
    list_remove(&stream->owner_node);
}

static void close_done(struct rpc_tag *tag, bool ok) {
    struct rpc_stream *stream = CONTAINER_OF(tag, struct rpc_stream, close_tag);
    rpc_trailers_settle(&stream->status, &stream->status_text, &stream->trailing);
    if (stream->channel)
        rpc_channel_note_end(stream->channel, rpc_slice_view(&stream->status_text));
    rpc_channel_unref(stream->channel);
    stream->channel = NULL;
    rpc_stream_mark_finished(stream);
    rpc_stream_settled(stream);
}

static void read_certificate(struct rpc_stream *stream) {
    const struct rpc_tls_session *session = rpc_tls_session_of(stream->loop, stream->call.core);
    if (session)
        stream->credentials.certificate = session->certificate;
    else if (rpc_tls_dials_plaintext(rpc_loop_tls(stream->loop)))
        stream->credentials.certificate.principal.kind = PRINCIPAL_INSECURE;
}

/* It was good at the TLS handshake, but the server decides how much later it answers. */
static enum rpc_code check_certificate(const struct rpc_stream *stream, struct buf *error) {
    const char *problem = rpc_certificate_problem(stream->loop, &stream->credentials.certificate);
    if (!problem) return RPC_OK;
    buf_printf(error, "the server's certificate %s", problem);
    return RPC_UNAVAILABLE;
}

static enum rpc_code check_server(const struct rpc_stream *stream, struct buf *error) {
    enum status status = rpc_handshake_check_server(&stream->expected, stream->expected_node,
                                                    &stream->handshake, error);
    if (status != STATUS_OK || stream->expected_node == 0) return rpc_code_from_status(status);
    return rpc_check_claim(stream->loop, rpc_stream_principal(stream), &stream->handshake, error);
}

/* The server may have renewed its certificate since the TLS handshake. Each announcement counts
 * once: behind a proxy the two would always differ. */
static void note_announced_certificate(struct rpc_stream *stream) {
    struct rpc_client *client = stream->owner;
    uint64_t announced = stream->handshake.certificate;
    if (!announced || announced == stream->credentials.certificate.digest) return;
    if (!stream->channel || announced == client->announced_certificate) return;
    client->announced_certificate = announced;
    stream->channel->server_renewed = true;
}

/* The server's initial metadata, or nothing when the call failed before it came. */
static void open_done(struct rpc_tag *tag, bool ok) {
    struct rpc_stream *stream = CONTAINER_OF(tag, struct rpc_stream, open_tag);
    if (ok && stream->events) {
        struct buf error = {0};
        read_certificate(stream);
        enum rpc_code code = check_certificate(stream, &error);
        rpc_handshake_read(&stream->initial, &stream->handshake);
        /* A refused call has a status and no metadata: its status is the better explanation. */
        bool answered = stream->handshake.protocol != 0;
        if (code == RPC_OK && answered && stream->expects_handshake)
            code = check_server(stream, &error);
        if (code != RPC_OK) {
            rpc_stream_close(stream, code, "%.*s", (int)error.len, (const char *)error.data);
        } else if (answered) {
            stream->opened = true;
            note_announced_certificate(stream);
            if (stream->channel) stream->channel->connected = true;
            if (stream->events->on_open) stream->events->on_open(stream->ctx, stream);
        }
        buf_done(&error);
    }
    if (ok) rpc_stream_receive(stream);
    rpc_stream_settled(stream);
}

static void start(struct rpc_stream *stream, const struct rpc_open_options *options,
                  bool holds_lock) {
    struct rpc_handshake_metadata metadata = {0};
    if (options->identity) {
        rpc_handshake_write(&metadata, options->identity, &options->to_node);
    } else {
        rpc_handshake_write_hints(&metadata, options->hints);
        rpc_client_write_name(stream->owner, &metadata);
        if (holds_lock)
            metadata.items[metadata.count++] =
                (grpc_metadata){.key = grpc_slice_from_static_string(RPC_HOLDS_LOCK_KEY),
                                .value = grpc_slice_from_static_string("1")};
    }
    rpc_handshake_write_renewal(&metadata, stream->channel->tls && stream->events->on_outdated,
                                options->successor);
    rpc_login_write(rpc_loop_login(stream->loop), &metadata);
    grpc_op ops[2] = {{.op = GRPC_OP_SEND_INITIAL_METADATA}, {.op = GRPC_OP_RECV_STATUS_ON_CLIENT}};
    if (options->wait_for_ready)
        ops[0].flags = GRPC_INITIAL_METADATA_WAIT_FOR_READY |
                       GRPC_INITIAL_METADATA_WAIT_FOR_READY_EXPLICITLY_SET;
    ops[0].data.send_initial_metadata.count = metadata.count;
    ops[0].data.send_initial_metadata.metadata = metadata.items;
    ops[1].data.recv_status_on_client.trailing_metadata = &stream->trailing;
    ops[1].data.recv_status_on_client.status = &stream->status;
    ops[1].data.recv_status_on_client.status_details = &stream->status_text;
    rpc_stream_start(stream, ops, 2, &stream->close_tag);
    grpc_op open_op = {.op = GRPC_OP_RECV_INITIAL_METADATA};
    open_op.data.recv_initial_metadata.recv_initial_metadata = &stream->initial;
    rpc_stream_start(stream, &open_op, 1, &stream->open_tag);
    rpc_handshake_metadata_done(&metadata);
}

static struct rpc_stream *new_stream(struct rpc_client *client, const char *method,
                                     const struct rpc_open_options *options,
                                     const struct rpc_stream_events *events, void *ctx) {
    ASSERT(rpc_loop_on_thread(client->loop));
    gpr_timespec deadline =
        rpc_deadline_from_timeout(options->timeout_us ? options->timeout_us : UINT64_MAX);
    struct rpc_channel *channel = rpc_client_channel(client, method);
    grpc_call *call = grpc_channel_create_call(
        channel->core, NULL, GRPC_PROPAGATE_DEFAULTS, rpc_loop_queue(client->loop),
        grpc_slice_from_static_string(method), NULL, deadline, NULL);
    struct rpc_stream *stream =
        rpc_stream_new(client->loop, false, (struct rpc_carrier){.core = call}, &options->stream);
    stream->events = events;
    stream->ctx = ctx;
    stream->channel = channel;
    stream->owner = client;
    stream->on_over = stream_over;
    stream->open_tag.done = open_done;
    stream->close_tag.done = close_done;
    if (options->identity) {
        stream->expects_handshake = true;
        stream->expected = *options->identity;
        stream->expected_node = options->to_node;
    }
    list_push_back(&client->streams, &stream->owner_node);
    return stream;
}

struct rpc_stream *rpc_client_open(struct rpc_client *client, const char *method,
                                   const struct rpc_open_options *options,
                                   const struct rpc_stream_events *events, void *ctx) {
    struct rpc_stream *stream = new_stream(client, method, options, events, ctx);
    start(stream, options, false);
    return stream;
}

struct rpc_stream *rpc_client_open_holding_lock(struct rpc_client *client, const char *method,
                                                const struct rpc_open_options *options,
                                                const struct rpc_stream_events *events, void *ctx) {
    struct rpc_stream *stream = new_stream(client, method, options, events, ctx);
    start(stream, options, true);
    return stream;
}
