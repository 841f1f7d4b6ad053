/* Channels and unary calls. One batch makes a call: its completion is the answer. */
#include "rpc/grpc/client_internal.h"

#include <stdlib.h>

#include "base/access/caller.h"
#include "base/address.h"
#include "base/assert.h"
#include "base/memory.h"
#include "rpc/grpc/client_name.h"
#include "rpc/grpc/trailers.h"
#include "rpc/grpc/unreachable.h"
#include "rpc/metrics.h"
#include "rpc/security/login/login.h"
#include "rpc/security/tls/tls_internal.h"

#define RETRY_BACKOFF_MIN_US 20000u
#define RETRY_BACKOFF_MAX_US 200000u

struct client_call {
    struct rpc_tag tag;
    struct rpc_client *client; /* NULL once answered early: its client is gone */
    struct rpc_loop *loop;
    struct list_node node; /* in the client's list until answered */
    const char *method;
    rpc_response_fn *done;
    void *ctx;
    struct rpc_call_options options;
    uint64_t deadline_us; /* on the loop's clock */
    uint64_t backoff_us;
    bool connect_may_be_slow; /* retry_slow_connect, until an attempt fails for another reason */
    struct rpc_timer retry_timer;
    struct rpc_task refuse_task; /* too large: answered without being made */
    size_t request_bytes;
    grpc_slice request;          /* kept for another attempt */
    grpc_call *call;             /* of the attempt under way; NULL between attempts */
    struct rpc_channel *channel; /* of that attempt; counted */
    grpc_byte_buffer *send_buffer, *response;
    grpc_metadata_array initial, trailing;
    grpc_status_code status;
    grpc_slice status_text;
};

/* ---- channels ---- */

static void start_stuck_timer(struct rpc_client *client) {
    rpc_timer_start(client->loop, &client->stuck_timer,
                    rpc_loop_now_us(client->loop) + RPC_TLS_RELOAD_US);
}

static void report_if_outdated(struct rpc_stream *stream) {
    if (!stream->opened || !stream->channel || !rpc_channel_outdated(stream->channel)) return;
    if (stream->events && stream->events->on_outdated)
        stream->events->on_outdated(stream->ctx, stream);
}

/* A stream may wait for a connection without a deadline. Its owner opens it again, and so comes to
 * the new certificates. An open stream ends with its server's certificate. */
static void close_stuck_streams(struct rpc_timer *timer) {
    struct rpc_client *client = CONTAINER_OF(timer, struct rpc_client, stuck_timer);
    rpc_tls_catch_up(rpc_loop_tls(client->loop));
    for (struct list_node *node = client->streams.next; node != &client->streams;
         node = node->next) {
        struct rpc_stream *stream = CONTAINER_OF(node, struct rpc_stream, owner_node);
        const char *problem =
            rpc_certificate_problem(client->loop, &stream->credentials.certificate);
        if (problem)
            rpc_stream_close(stream, RPC_UNAVAILABLE, "the server's certificate %s", problem);
        if (!stream->opened && stream->channel && rpc_channel_stuck(stream->channel))
            rpc_stream_close(stream, RPC_UNAVAILABLE, "no connection with the former certificates");
        if (!problem) report_if_outdated(stream);
    }
    start_stuck_timer(client);
}

/* A channel that was given more time has connected, and lost that connection. Were it kept, a
 * frozen server would hold up the next address for so long. */
static bool is_needlessly_patient(const struct rpc_client *client) {
    return client->channel->connect_timeout_ms > client->connect_timeout_ms &&
           rpc_channel_lost(client->channel);
}

static bool was_too_slow(const struct rpc_client *client) {
    return client->channel && client->channel->too_slow;
}

struct rpc_channel *rpc_client_channel(struct rpc_client *client, const char *method) {
    if (!rpc_loop_running(client->loop)) rpc_tls_catch_up(rpc_loop_tls(client->loop));
    if (!client->channel || !rpc_channel_usable(client->channel, method) ||
        is_needlessly_patient(client)) {
        uint32_t timeout_ms = was_too_slow(client) ? 2 * client->channel->connect_timeout_ms
                                                   : client->connect_timeout_ms;
        rpc_channel_unref(client->channel);
        client->channel = rpc_channel_new(client->loop, client->address, method, timeout_ms);
        if (client->channel->tls) start_stuck_timer(client);
    }
    return rpc_channel_ref(client->channel);
}

/* Of HOST:PORT; 0 for a list. */
static uint16_t port_of(const char *address) {
    struct address parsed = {0};
    (void)address_parse(slice_from_text(address), ADDRESS_TO_DIAL, &parsed); /* then 0 */
    return parsed.port;
}

struct rpc_client *rpc_client_new(struct rpc_loop *loop, const char *address) {
    struct rpc_client *client = MEMORY_NEW(struct rpc_client);
    client->loop = loop;
    client->server = "a Flotilla server";
    client->address = memory_copy_text(address);
    client->connect_timeout_ms = RPC_CONNECT_TIMEOUT_MS_MIN;
    client->stuck_timer.fire = close_stuck_streams;
    rpc_cork_init(&client->cork, loop, RPC_CORK_DIALLED, port_of(address));
    list_init(&client->calls);
    list_init(&client->streams);
    return client;
}

struct rpc_client *rpc_client_new_patient(struct rpc_loop *loop, const char *address) {
    struct rpc_client *client = rpc_client_new(loop, address);
    client->connect_timeout_ms = RPC_CONNECT_TIMEOUT_MS_MAX;
    return client;
}

const char *rpc_client_address(const struct rpc_client *client) {
    return client->address;
}

void rpc_client_expect(struct rpc_client *client, const char *server) {
    client->server = server;
}

void rpc_client_hurry(struct rpc_client *client) {
    if (client->channel) grpc_channel_reset_connect_backoff(client->channel->core);
}

void rpc_client_write_name(const struct rpc_client *client,
                           struct rpc_handshake_metadata *metadata) {
    const char *name = rpc_loop_client_name(client->loop);
    if (!name[0]) return;
    ASSERT_CMP(metadata->count, <, RPC_HANDSHAKE_KEYS);
    metadata->items[metadata->count++] =
        (grpc_metadata){.key = grpc_slice_from_static_string(CALLER_NAME_KEY),
                        .value = grpc_slice_from_copied_string(name)};
}

/* ---- unary calls ---- */

static void free_call(struct client_call *call) {
    grpc_slice_unref(call->request);
    rpc_loop_release(call->loop);
    memory_free(call);
}

/* Tells the caller, once, and takes the call out of the client's books. */
static void report(struct client_call *call, struct rpc_status status, struct slice response) {
    if (!call->client) return;
    const struct slice text = status.text;
    struct buf explained = {0};
    if (rpc_is_unreachable(text) && !call->options.unexplained) {
        const struct rpc_dialled dialled = {call->client->address, call->client->server,
                                            call->client->answered && !rpc_loop_tls(call->loop)};
        rpc_explain_unreachable(&explained, dialled, text);
        status.text = slice_from_buf(&explained);
    }
    call->client->answered |= status.code == RPC_OK;
    call->client = NULL;
    list_remove(&call->node);
    rpc_timer_stop(call->loop, &call->retry_timer);
    call->done(call->ctx, &status, response);
    buf_done(&explained);
}

static void attempt_done(struct rpc_tag *tag, bool ok);

static void start_attempt(struct client_call *call) {
    uint64_t now_us = rpc_loop_now_us(call->loop);
    uint64_t left_us = call->deadline_us > now_us ? call->deadline_us - now_us : 0;
    call->channel = rpc_client_channel(call->client, call->method);
    call->call = grpc_channel_create_call(call->channel->core, NULL, GRPC_PROPAGATE_DEFAULTS,
                                          rpc_loop_queue(call->loop),
                                          grpc_slice_from_static_string(call->method), NULL,
                                          rpc_deadline_from_timeout(left_us), NULL);
    call->tag.done = attempt_done;
    call->send_buffer = grpc_raw_byte_buffer_create(&call->request, 1);
    call->status_text = grpc_empty_slice();
    grpc_metadata_array_init(&call->initial);
    grpc_metadata_array_init(&call->trailing);
    grpc_op ops[6] = {
        {.op = GRPC_OP_SEND_INITIAL_METADATA},  {.op = GRPC_OP_SEND_MESSAGE},
        {.op = GRPC_OP_SEND_CLOSE_FROM_CLIENT}, {.op = GRPC_OP_RECV_INITIAL_METADATA},
        {.op = GRPC_OP_RECV_MESSAGE},           {.op = GRPC_OP_RECV_STATUS_ON_CLIENT}};
    /* An attempt that waits never hears that the connection was too slow. */
    if (call->options.wait_for_ready && !call->connect_may_be_slow)
        ops[0].flags = GRPC_INITIAL_METADATA_WAIT_FOR_READY |
                       GRPC_INITIAL_METADATA_WAIT_FOR_READY_EXPLICITLY_SET;
    struct rpc_handshake_metadata metadata;
    metadata.count = 0;
    if (call->options.tells_release)
        rpc_handshake_write_release(&metadata,
                                    !rpc_tls_accepts_plaintext(rpc_loop_tls(call->loop)));
    rpc_client_write_name(call->client, &metadata);
    rpc_login_write(rpc_loop_login(call->loop), &metadata);
    ops[0].data.send_initial_metadata.count = metadata.count;
    ops[0].data.send_initial_metadata.metadata = metadata.items;
    ops[1].data.send_message.send_message = call->send_buffer;
    ops[3].data.recv_initial_metadata.recv_initial_metadata = &call->initial;
    ops[4].data.recv_message.recv_message = &call->response;
    ops[5].data.recv_status_on_client.trailing_metadata = &call->trailing;
    ops[5].data.recv_status_on_client.status = &call->status;
    ops[5].data.recv_status_on_client.status_details = &call->status_text;
    rpc_cork_start_batch(&call->client->cork, call->call, ops, 6, &call->tag);
    rpc_handshake_metadata_done(&metadata);
    metric_add(&metric_rpc_client_calls_total, 1);
}

static void retry_fired(struct rpc_timer *timer) {
    struct client_call *call = CONTAINER_OF(timer, struct client_call, retry_timer);
    metric_add(&metric_rpc_client_retries_total, 1);
    rpc_client_hurry(call->client);
    start_attempt(call);
}

/* The peer did not answer. CANCELLED: a server or a proxy has dropped the call; nobody cancels on
 * this side but rpc_client_free, which has answered already. */
static bool unanswered(const struct client_call *call) {
    return call->status == GRPC_STATUS_UNAVAILABLE || call->status == GRPC_STATUS_CANCELLED;
}

static bool may_repeat(const struct client_call *call) {
    struct slice text = rpc_slice_view(&call->status_text);
    if (call->options.retry) return unanswered(call);
    return call->options.retry_slow_connect && rpc_connect_was_too_slow(text);
}

/* True when another attempt is on its way. */
static bool try_again(struct client_call *call) {
    if (!call->client || !may_repeat(call)) return false;
    uint64_t at_us = rpc_loop_now_us(call->loop) + call->backoff_us;
    if (at_us >= call->deadline_us) return false;
    call->connect_may_be_slow &= rpc_connect_was_too_slow(rpc_slice_view(&call->status_text));
    call->backoff_us =
        call->backoff_us * 2 < RETRY_BACKOFF_MAX_US ? call->backoff_us * 2 : RETRY_BACKOFF_MAX_US;
    rpc_timer_start(call->loop, &call->retry_timer, at_us);
    return true;
}

/* The answer of a server whose certificate has ended meanwhile counts as none. */
static void discard_if_uncertified(struct client_call *call) {
    const struct rpc_tls_session *session = rpc_tls_session_of(call->loop, call->call);
    if (!session || !rpc_certificate_problem(call->loop, &session->certificate)) return;
    grpc_slice_unref(call->status_text);
    call->status = GRPC_STATUS_UNAVAILABLE;
    call->trailing.count = 0;
    call->status_text =
        grpc_slice_from_static_string("the server's certificate is expired, untrusted or revoked");
}

static void attempt_done(struct rpc_tag *tag, bool ok) {
    struct client_call *call = CONTAINER_OF(tag, struct client_call, tag);
    rpc_trailers_settle(&call->status, &call->status_text, &call->trailing);
    discard_if_uncertified(call);
    call->channel->connected |= call->status == GRPC_STATUS_OK;
    rpc_channel_note_end(call->channel, rpc_slice_view(&call->status_text));
    bool again = try_again(call);
    if (!again) {
        struct rpc_bytes bytes;
        const struct rpc_status status =
            rpc_trailers_read(call->status, &call->status_text, &call->trailing);
        rpc_bytes_open(&bytes, call->response);
        report(call, status, status.code == RPC_OK ? bytes.view : SLICE_EMPTY);
        rpc_bytes_close(&bytes);
    }
    if (call->response) grpc_byte_buffer_destroy(call->response);
    call->response = NULL;
    grpc_byte_buffer_destroy(call->send_buffer);
    grpc_metadata_array_destroy(&call->initial);
    grpc_metadata_array_destroy(&call->trailing);
    grpc_slice_unref(call->status_text);
    grpc_call_unref(call->call);
    rpc_channel_unref(call->channel);
    call->call = NULL;
    if (!again) free_call(call);
}

static void refuse_large(struct rpc_task *task) {
    struct client_call *call = CONTAINER_OF(task, struct client_call, refuse_task);
    struct buf text = {0};
    buf_printf(&text, "the request has %zu bytes; at most %u are allowed", call->request_bytes,
               RPC_MESSAGE_BYTES_MAX);
    report(call, (struct rpc_status){RPC_RESOURCE_EXHAUSTED, slice_from_buf(&text)}, SLICE_EMPTY);
    buf_done(&text);
    free_call(call);
}

void rpc_client_call_slice(struct rpc_client *client, const char *method, grpc_slice request,
                           const struct rpc_call_options *options, rpc_response_fn *done,
                           void *ctx) {
    ASSERT(rpc_loop_on_thread(client->loop));
    ASSERT_CMP(options->timeout_us, >, 0);
    /* Only a retry can wait for the connection then. */
    if (options->wait_for_ready && options->retry_slow_connect) ASSERT(options->retry);
    struct client_call *call = MEMORY_NEW(struct client_call);
    uint64_t now_us = rpc_loop_now_us(client->loop);
    call->client = client;
    call->loop = client->loop;
    call->method = method;
    call->done = done;
    call->ctx = ctx;
    call->options = *options;
    call->connect_may_be_slow = options->retry_slow_connect;
    call->deadline_us =
        options->timeout_us < UINT64_MAX - now_us ? now_us + options->timeout_us : UINT64_MAX;
    call->backoff_us = RETRY_BACKOFF_MIN_US;
    call->retry_timer.fire = retry_fired;
    call->request = request;
    call->request_bytes = GRPC_SLICE_LENGTH(request);
    list_push_back(&client->calls, &call->node);
    rpc_loop_hold(client->loop);
    if (call->request_bytes > RPC_MESSAGE_BYTES_MAX) {
        call->refuse_task.run = refuse_large;
        rpc_loop_post(client->loop, &call->refuse_task);
    } else {
        start_attempt(call);
    }
}

void rpc_client_call(struct rpc_client *client, const char *method, struct slice request,
                     const struct rpc_call_options *options, rpc_response_fn *done, void *ctx) {
    rpc_client_call_slice(client, method, rpc_slice_join(&request, 1, request.len), options, done,
                          ctx);
}

/* ---- the end ---- */

bool rpc_client_stop_waiting(struct rpc_client *client) {
    if (!client->channel || !rpc_channel_connecting(client->channel)) return false;
    LIST_FOR_EACH (at, &client->streams)
        rpc_stream_close(CONTAINER_OF(at, struct rpc_stream, owner_node), RPC_DEADLINE_EXCEEDED,
                         RPC_NO_ANSWER);
    LIST_FOR_EACH (at, &client->calls) {
        grpc_call *call = CONTAINER_OF(at, struct client_call, node)->call;
        if (call) /* Cannot fail for a call under way. */
            (void)grpc_call_cancel_with_status(call, GRPC_STATUS_DEADLINE_EXCEEDED, RPC_NO_ANSWER,
                                               NULL);
    }
    return true;
}

void rpc_client_free(struct rpc_client *client) {
    if (!client) return;
    ASSERT(rpc_loop_on_thread(client->loop));
    static const char why[] = "the client is shutting down";
    while (!list_empty(&client->streams))
        rpc_stream_abandon(CONTAINER_OF(client->streams.next, struct rpc_stream, owner_node), why);
    while (!list_empty(&client->calls)) {
        struct client_call *call = CONTAINER_OF(client->calls.next, struct client_call, node);
        report(call, (struct rpc_status){RPC_CANCELLED, slice_from_text(why)}, SLICE_EMPTY);
        if (call->call)
            (void)grpc_call_cancel(call->call, NULL); /* Cannot fail for a call under way. */
        else if (!atomic_load(&call->refuse_task.queued))
            free_call(call); /* It waited for its next attempt. */
    }
    rpc_cork_done(&client->cork);
    rpc_timer_stop(client->loop, &client->stuck_timer);
    rpc_channel_unref(client->channel);
    memory_free(client->address);
    memory_free(client);
}
