/* Streams at the server: opening, refusals. */
#include "base/assert.h"
#include "base/memory.h"
#include "base/resources/reached.h"
#include "rpc/grpc/compat/call_count.h"
#include "rpc/grpc/holds_lock.h"
#include "rpc/grpc/piped.h"
#include "rpc/grpc/server/needs_leader.h"
#include "rpc/grpc/server/server_internal.h"
#include "rpc/grpc/server/stream_token.h"
#include "rpc/grpc/server/timing.h"
#include "rpc/grpc/trailers.h"
#include "rpc/metrics.h"
#include "rpc/security/tls/tls.h"

struct slice rpc_server_metadata(const struct rpc_accept *accept, const char *key) {
    const grpc_metadata_array *metadata = &accept->metadata;
    for (size_t i = 0; i < metadata->count; i++)
        if (slice_equal(rpc_slice_view(&metadata->metadata[i].key), slice_from_text(key)))
            return rpc_slice_view(&metadata->metadata[i].value);
    return SLICE_EMPTY;
}

bool rpc_stream_needs_leader(const struct rpc_stream *stream) {
    return stream->needs_leader;
}

bool rpc_stream_holds_lock(const struct rpc_stream *stream) {
    return stream->holds_lock;
}

uint64_t rpc_stream_timeout_us(const struct rpc_stream *stream) {
    return rpc_timeout_from_deadline(stream->deadline);
}

/* ---- a status as the only answer ---- */

struct refusal {
    struct rpc_tag tag;
    struct rpc_loop *loop;
    struct rpc_carrier call;
    int cancelled; /* written by the core */
};

static void refusal_done(struct rpc_tag *tag, bool ok) {
    /* A refusal that does not arrive is a call that failed: the same to the client. */
    struct refusal *refusal = CONTAINER_OF(tag, struct refusal, tag);
    rpc_carrier_unref(refusal->call);
    rpc_loop_release(refusal->loop);
    memory_free(refusal);
}

static void refuse_call(struct rpc_loop *loop, struct rpc_carrier call, struct rpc_status status) {
    struct refusal *refusal = MEMORY_NEW(struct refusal);
    refusal->tag.done = refusal_done;
    refusal->loop = loop;
    refusal->call = call;
    rpc_loop_hold(loop);
    metric_add(&metric_rpc_server_refused_total, 1);
    if (status.reason == REASON_NONE) status.reason = REASON_NOT_WRITTEN;
    struct rpc_trailers trailers;
    grpc_op ops[3] = {{.op = GRPC_OP_SEND_INITIAL_METADATA},
                      {.op = GRPC_OP_RECV_CLOSE_ON_SERVER},
                      rpc_trailers_init(&trailers, &status)};
    ops[1].data.recv_close_on_server.cancelled = &refusal->cancelled;
    rpc_carrier_start_batch(call, ops, 3, &refusal->tag);
    rpc_trailers_done(&trailers);
}

void rpc_server_refuse(struct rpc_server *server, struct rpc_accept *accept, enum rpc_code code,
                       struct slice text) {
    rpc_server_refuse_status(server, accept, &(struct rpc_status){.code = code, .text = text});
}

void rpc_server_refuse_status(struct rpc_server *server, struct rpc_accept *accept,
                              const struct rpc_status *status) {
    const struct rpc_method *method = rpc_server_method_of(accept);
    struct rpc_timing at_once = {.kind = method->kind, .method = rpc_method_path(method)};
    rpc_timing_end(&at_once, rpc_outcome_from_code(status->code), NULL, at_once.arrived_us);
    refuse_call(server->loop, accept->call, *status);
    accept->call = (struct rpc_carrier){0};
}

/* ---- open streams ---- */

static void stream_over(struct rpc_stream *stream) {
    struct rpc_server *server = stream->owner;
    list_remove(&stream->owner_node);
    atomic_fetch_sub(&server->first->stream_count, 1);
    account_leave_place(stream->account);
    if (stream->is_established) rpc_core_count_established(-1);
    metric_add(&metric_rpc_server_streams_open, -1);
}

static void close_done(struct rpc_tag *tag, bool ok) {
    struct rpc_stream *stream = CONTAINER_OF(tag, struct rpc_stream, close_tag);
    rpc_stream_mark_finished(stream);
    rpc_stream_settled(stream);
}

static void metadata_done(struct rpc_tag *tag, bool ok) {
    struct rpc_stream *stream = CONTAINER_OF(tag, struct rpc_stream, open_tag);
    stream->is_established = ok && stream->call.core;
    if (stream->is_established) rpc_core_count_established(1);
    /* When it could not be sent, close_tag reports the end. */
    rpc_stream_settled(stream);
}

static bool take_place(const struct rpc_server *server, const struct rpc_accept *accept,
                       struct account *account, struct buf *error) {
    uint32_t stream_count = atomic_load(&server->first->stream_count);
    if (stream_count < rpc_server_share(accept, server->config.streams_max))
        return !rpc_server_is_client(accept) ||
               account_take_place(account, accept->method->method->stream.place, error);
    limit_reached(LIMIT_STREAMS);
    buf_printf(error, "busy: %u streams are open, which is the limit; retry after a pause",
               stream_count);
    return false;
}

void rpc_server_take_stream(struct rpc_server *server, struct rpc_accept *accept) {
    const struct rpc_method *method = accept->method->method;
    struct account *account = rpc_server_open_account(server, accept);
    struct buf error = {0};
    if (!take_place(server, accept, account, &error)) {
        rpc_server_refuse(server, accept, RPC_RESOURCE_EXHAUSTED, slice_from_buf(&error));
        buf_done(&error);
        account_unref(account);
        return;
    }
    struct rpc_stream *stream = rpc_stream_new(server->loop, true, accept->call, &method->stream);
    accept->call = (struct rpc_carrier){0};
    stream->account = account;
    if (account) stream->peer = rpc_carrier_get_peer(stream->call);
    stream->handshake = accept->handshake;
    stream->needs_leader =
        slice_equal(rpc_server_metadata(accept, "hasleader"), SLICE_LITERAL("true"));
    stream->holds_lock =
        slice_equal(rpc_server_metadata(accept, RPC_HOLDS_LOCK_KEY), SLICE_LITERAL("1"));
    stream->logs_in_again = rpc_server_metadata(accept, "client-api-version").len > 0;
    stream->credentials = accept->credentials;
    stream->path = rpc_method_path(method);
    stream->role = method->role;
    stream->deadline = accept->deadline;
    stream->owner = server;
    stream->open_tag.done = metadata_done;
    stream->close_tag.done = close_done;
    rpc_stream_ref(stream);
    method->open(accept->method->ctx, stream);
    /* Refused streams have lost their call already; others were accepted. */
    if (stream->events) rpc_stream_receive(stream);
    rpc_stream_unref(stream);
}

/* 0: the client has not asked. */
static uint64_t certificate_to_announce(const struct rpc_stream *stream) {
    const struct rpc_tls *tls = rpc_loop_tls(stream->loop);
    return tls && stream->handshake.certificate ? rpc_tls_certificate(tls)->digest : 0;
}

void rpc_server_announce_renewal(struct rpc_server *server) {
    LIST_FOR_EACH (at, &server->streams) {
        struct rpc_stream *stream = CONTAINER_OF(at, struct rpc_stream, owner_node);
        uint64_t digest = certificate_to_announce(stream);
        if (digest != stream->announced_certificate &&
            rpc_stream_send(stream, SLICE_EMPTY) == STATUS_OK)
            stream->announced_certificate = digest;
    }
}

/* At once, not with the first message: the client waits for them to know that it was taken. */
static void send_headers(struct rpc_stream *stream, const char *piped_methods) {
    const struct rpc_server *server = stream->owner;
    struct rpc_handshake_metadata metadata;
    rpc_handshake_write(&metadata, &server->config.identity, NULL);
    stream->announced_certificate = certificate_to_announce(stream);
    rpc_handshake_write_renewal(&metadata, stream->announced_certificate, false);
    ASSERT_CMP(metadata.count + 2, <=, RPC_HANDSHAKE_KEYS);
    if (piped_methods) {
        metadata.items[metadata.count++] =
            (grpc_metadata){.key = grpc_slice_from_static_string(RPC_PIPED_METHODS_KEY),
                            .value = grpc_slice_from_static_string(piped_methods)};
        metadata.items[metadata.count++] =
            (grpc_metadata){.key = grpc_slice_from_static_string(RPC_PIPED_TRANSACTIONS_KEY),
                            .value = grpc_slice_from_static_string("1")};
    }
    grpc_op open_op = {.op = GRPC_OP_SEND_INITIAL_METADATA};
    open_op.data.send_initial_metadata.count = metadata.count;
    open_op.data.send_initial_metadata.metadata = metadata.items;
    rpc_stream_start(stream, &open_op, 1, &stream->open_tag);
    rpc_handshake_metadata_done(&metadata);
}

void rpc_stream_accept(struct rpc_stream *stream, const struct rpc_stream_events *events,
                       void *ctx) {
    rpc_stream_accept_pipe(stream, NULL, events, ctx);
}

void rpc_stream_accept_pipe(struct rpc_stream *stream, const char *methods,
                            const struct rpc_stream_events *events, void *ctx) {
    struct rpc_server *server = stream->owner;
    ASSERT(stream->is_server && stream->pending == 0 && rpc_carrier_is_set(stream->call));
    stream->events = events;
    stream->ctx = ctx;
    stream->on_over = stream_over;
    list_push_back(&server->streams, &stream->owner_node);
    atomic_fetch_add(&server->first->stream_count, 1);
    metric_add(&metric_rpc_server_streams_total, 1);
    metric_add(&metric_rpc_server_streams_open, 1);
    grpc_op close_op = {.op = GRPC_OP_RECV_CLOSE_ON_SERVER};
    close_op.data.recv_close_on_server.cancelled = &stream->was_cancelled;
    rpc_stream_start(stream, &close_op, 1, &stream->close_tag);
    send_headers(stream, methods);
}

void rpc_stream_refuse(struct rpc_stream *stream, enum rpc_code code, const char *format, ...) {
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments); /* A long text is cut. */
    va_end(arguments);
    rpc_stream_refuse_status(stream,
                             &(struct rpc_status){.code = code, .text = slice_from_text(text)});
}

void rpc_stream_refuse_status(struct rpc_stream *stream, const struct rpc_status *status) {
    ASSERT(stream->is_server && stream->pending == 0 && rpc_carrier_is_set(stream->call));
    refuse_call(stream->loop, stream->call, *status);
    stream->call = (struct rpc_carrier){0};
    rpc_loop_release(stream->loop);
    rpc_stream_unref(stream); /* the core's reference, which it has no use for */
}

/* ---- who calls ---- */

void rpc_stream_audit(const struct rpc_stream *stream, const struct audit_event *event) {
    ASSERT(stream->is_server && rpc_loop_on_thread(stream->loop));
    /* A stream that is not open may have outlived its server. */
    struct rpc_server *server = stream->events ? stream->owner : NULL;
    rpc_server_audit(server ? &server->authorizer : NULL, stream->call, &stream->credentials,
                     stream->path, event);
}

void rpc_stream_outlive_token(struct rpc_stream *stream) {
    ASSERT(stream->is_server && rpc_loop_on_thread(stream->loop));
    stream->outlives_token = true;
}

bool rpc_stream_token_expired(const struct rpc_stream *stream) {
    return rpc_token_expired(&stream->credentials.token);
}

bool rpc_stream_logs_in_again(const struct rpc_stream *stream) {
    return stream->logs_in_again;
}

static enum rpc_code reauthorize(const struct rpc_server *server, const struct rpc_stream *stream,
                                 struct buf *why) {
    struct rpc_credentials credentials = stream->credentials;
    if (stream->outlives_token) credentials.token.not_after_s = INT64_MAX;
    return rpc_authorize(&server->authorizer, &credentials, stream->role, why);
}

void rpc_server_reauthorize_stream(const struct rpc_server *server, struct rpc_stream *stream) {
    struct buf why = {0};
    enum rpc_code code = reauthorize(server, stream, &why);
    if (code == RPC_OK) return;
    stream->unauthorized = true;
    rpc_stream_audit(stream,
                     &(struct audit_event){.kind = AUDIT_REFUSAL, .detail = slice_from_buf(&why)});
    /* Only this code makes another product's client open the stream again, and so log in. */
    if (server->config.dialect && code == RPC_UNAUTHENTICATED) code = RPC_UNAVAILABLE;
    rpc_stream_close(stream, code, "%.*s", (int)why.len, (const char *)why.data);
    buf_done(&why);
}

void rpc_server_reauthorize_streams(struct rpc_server *server) {
    LIST_FOR_EACH (at, &server->streams) {
        struct rpc_stream *stream = CONTAINER_OF(at, struct rpc_stream, owner_node);
        if (stream->unauthorized) {
            /* Its status waits behind what the peer does not read. */
            rpc_carrier_cancel(stream->call, GRPC_STATUS_CANCELLED, "Cancelled");
            continue;
        }
        rpc_server_reauthorize_stream(server, stream);
    }
}
