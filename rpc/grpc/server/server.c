/* The server's life: binding, arrivals, shutdown.
 *
 * For every registered method, and for all others together, a few requests for "the next call" are
 * always posted with the core; each arrival is posted again at once, so that the bounds are
 * enforced here, by answering. compat/call_count.h bounds what comes faster than that.
 *
 * Freeing: reports end at once (abandon), then the core is shut down with all calls cancelled,
 * which spares the third of a second that it would wait for open connections. The struct itself
 * goes when the core's last completion has come home. Branches are freed first, and keep the
 * requests that they have posted until the shutdown returns them. */
#include "rpc/grpc/server/server_internal.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/resources/descriptors.h"
#include "rpc/grpc/compat/compat.h"
#include "rpc/grpc/wrong_port.h"
#include "rpc/metrics.h"
#include "rpc/replaced_functions/replaced.h"
#include "rpc/security/tls/tls_internal.h"

/* How long rpc_server_free waits for the port to be free, when it can wait. */
#define SERVER_SETTLE_US 5000000u
/* Connections that have not ended by then are cut. */
#define SERVER_DISCONNECT_US 2000000u

static void set_quota(grpc_arg *args, size_t *count, grpc_resource_quota *quota) {
    args[*count].type = GRPC_ARG_POINTER;
    args[*count].key = (char *)GRPC_ARG_RESOURCE_QUOTA; /* The core only reads it. */
    args[*count].value.pointer.p = quota;
    args[*count].value.pointer.vtable = grpc_resource_quota_arg_vtable();
    (*count)++;
}

#define SERVER_ARGS_MAX (24 + RPC_CORE_ARGS_MAX)

/* Why each: SO_REUSEPORT would let a second server take the same port without an error; pings keep
 * silent connections honest both ways and must not be punished; tracing for channelz costs and
 * nobody reads it. */
static grpc_server *new_core(const struct rpc_tls *tls, const struct rpc_server_config *config) {
    struct client_share_view clients = client_share_view(config->share);
    grpc_arg args[SERVER_ARGS_MAX];
    size_t count = 0;
    rpc_args_add_int(args, &count, GRPC_ARG_ALLOW_REUSEPORT, 0);
    rpc_args_add_int(args, &count, GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH, (int)RPC_MESSAGE_BYTES_MAX);
    rpc_args_add_int(args, &count, GRPC_ARG_MAX_SEND_MESSAGE_LENGTH, (int)config->answer_bytes_max);
    rpc_args_add_int(args, &count, GRPC_ARG_MAX_CONCURRENT_STREAMS,
                     (int)(clients.places + RPC_SERVER_CALLS_PER_CONNECTION));
    rpc_args_add_int(args, &count, GRPC_ARG_KEEPALIVE_TIME_MS, RPC_KEEPALIVE_TIME_MS);
    rpc_args_add_int(args, &count, GRPC_ARG_KEEPALIVE_TIMEOUT_MS, RPC_SERVER_KEEPALIVE_TIMEOUT_MS);
    rpc_args_add_int(args, &count, GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
    rpc_args_add_int(args, &count, GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
    rpc_args_add_int(args, &count, GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 1);
    rpc_args_add_int(args, &count, GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);
    rpc_args_add_int(args, &count, GRPC_ARG_MAX_CONNECTION_IDLE_MS, RPC_CONNECTION_IDLE_MS);
    if (tls)
        rpc_args_add_int(args, &count, GRPC_ARG_MAX_CONNECTION_AGE_MS,
                         (int)rpc_tls_connection_age_ms_max(tls));
    rpc_args_add_int(args, &count, GRPC_ARG_ENABLE_CHANNELZ, 0);
    rpc_args_add_int(args, &count, GRPC_ARG_HTTP2_BDP_PROBE, 0);
    rpc_args_add_int(args, &count, GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, RPC_WINDOW_BYTES);
    rpc_args_add_int(args, &count, GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS,
                     RPC_SERVER_HANDSHAKE_TIMEOUT_MS);
    if (tls) { /* The core would inflate a stranger's message without a bound. */
        rpc_args_add_int(args, &count, GRPC_COMPRESSION_CHANNEL_ENABLED_ALGORITHMS_BITSET,
                         1 << GRPC_COMPRESS_NONE);
        rpc_args_add_int(args, &count, GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0);
    }
    rpc_core_add_server_args(args, &count, (uint32_t)clients.places + RPC_SERVER_WAITING_CALLS_MAX);
    grpc_resource_quota *quota = grpc_resource_quota_create("rpc_server");
    grpc_resource_quota_resize(quota, max_u64(clients.bytes, RPC_SERVER_CORE_BYTES_MIN));
    set_quota(args, &count, quota);
    ASSERT_CMP(count, <=, SERVER_ARGS_MAX);
    grpc_channel_args channel_args = {.num_args = count, .args = args};
    grpc_server *core = grpc_server_create(&channel_args, NULL);
    grpc_resource_quota_unref(quota); /* The server has its own reference. */
    return core;
}

static struct rpc_server *new_on_core(struct rpc_loop *loop, const struct rpc_server_config *config,
                                      grpc_server *core) {
    struct rpc_server *server = MEMORY_NEW(struct rpc_server);
    server->loop = loop;
    server->first = server;
    list_init(&server->branches);
    server->config = *config;
    server->listen = memory_copy_text(config->listen);
    server->config.listen = server->listen;
    if (!server->config.calls_max) server->config.calls_max = RPC_SERVER_CALLS_DEFAULT;
    client_share_ref(config->share);
    if (!server->config.streams_max)
        server->config.streams_max = 2 * (uint32_t)client_share_view(server->config.share).places;
    if (!server->config.request_bytes_max)
        server->config.request_bytes_max = RPC_SERVER_REQUEST_BYTES_DEFAULT;
    server->unknown.server = server;
    server->authorizer.loop = loop;
    list_init(&server->anonymous);
    list_init(&server->calls);
    list_init(&server->answered);
    list_init(&server->unread);
    list_init(&server->streams);
    server->core = core;
    grpc_server_register_completion_queue(server->core, rpc_loop_queue(loop), NULL);
    rpc_loop_hold(loop);
    return server;
}

struct rpc_server *rpc_server_new(struct rpc_loop *loop, const struct rpc_server_config *config) {
    static const struct client_share_config fallback = {.bytes = RPC_SERVER_CLIENT_BYTES_DEFAULT,
                                                        .user_percent = 100};
    struct rpc_server_config filled = *config;
    if (!filled.answer_bytes_max) filled.answer_bytes_max = RPC_MESSAGE_BYTES_MAX;
    filled.share = config->share ? client_share_ref(config->share) : client_share_new(&fallback);
    struct rpc_server *server = new_on_core(loop, &filled, new_core(rpc_loop_tls(loop), &filled));
    client_share_unref(filled.share);
    return server;
}

/* ---- branches ---- */

struct rpc_server *rpc_server_new_branch(struct rpc_server *first, struct rpc_loop *loop) {
    ASSERT(first->first == first && !first->started && rpc_loop_on_thread(loop));
    ASSERT(!rpc_loop_tls(loop) == !rpc_loop_tls(first->loop));
    struct rpc_server *branch = new_on_core(loop, &first->config, first->core);
    branch->first = first;
    rpc_server_set_policy(branch, rpc_server_policy(first));
    rpc_server_set_retired(branch, &first->authorizer.retired);
    list_push_back(&first->branches, &branch->in_branches);
    return branch;
}

/* ---- methods ---- */

/* It saves an event per call, but the core reads the request before the caller is checked. */
static bool arrives_with_request(const struct rpc_server *server, const struct rpc_method *method) {
    return method->unary && !rpc_loop_tls(server->loop);
}

/* The core's handle. NULL: a first server has the path already, or a branch's first lacks it. */
static void *register_method(const struct rpc_server *server, const struct rpc_method *method) {
    const struct rpc_server *first = server->first;
    const char *path = rpc_method_path(method);
    if (server == first)
        return grpc_server_register_method(server->core, path, NULL,
                                           arrives_with_request(server, method)
                                               ? GRPC_SRM_PAYLOAD_READ_INITIAL_BYTE_BUFFER
                                               : GRPC_SRM_PAYLOAD_NONE,
                                           0);
    for (size_t i = 0; i < first->method_count; i++)
        if (strcmp(rpc_method_path(first->methods[i].method), path) == 0)
            return first->methods[i].registered;
    return NULL;
}

void rpc_server_add(struct rpc_server *server, const struct rpc_method *methods, size_t count,
                    void *ctx) {
    ASSERT(!server->started);
    for (size_t i = 0; i < count; i++) {
        const struct rpc_method *method = &methods[i];
        ASSERT((method->unary != NULL) != (method->open != NULL));
        ASSERT(method->role >= RPC_ROLE_ANYONE && method->role < RPC_ROLE_END);
        ASSERT(method->role != RPC_ROLE_ANYONE || method->unary);
        ASSERT_CMP(server->method_count, <, RPC_SERVER_METHODS_MAX);
        struct rpc_server_method *entry = &server->methods[server->method_count++];
        *entry = (struct rpc_server_method){.server = server, .method = method, .ctx = ctx};
        if (server->adds_local) continue;
        entry->registered = register_method(server, method);
        ASSERT(entry->registered != NULL);
    }
}

/* ---- arrivals ---- */

static void accept_done(struct rpc_tag *tag, bool ok);

static void post(struct rpc_accept *accept) {
    struct rpc_server_method *entry = accept->method;
    struct rpc_server *server = entry->server;
    grpc_completion_queue *queue = rpc_loop_queue(server->loop);
    grpc_call_error error;
    accept->call.core = NULL;
    accept->payload = NULL;
    grpc_metadata_array_init(&accept->metadata);
    if (entry->method) {
        error = grpc_server_request_registered_call(
            server->core, entry->registered, &accept->call.core, &accept->deadline,
            &accept->metadata,
            arrives_with_request(server, entry->method) ? &accept->payload : NULL, queue, queue,
            &accept->tag);
    } else {
        grpc_call_details_init(&accept->details);
        error = grpc_server_request_call(server->core, &accept->call.core, &accept->details,
                                         &accept->metadata, queue, queue, &accept->tag);
    }
    if (error != GRPC_CALL_OK)
        fatal("the gRPC core refused to wait for calls: %s", grpc_call_error_to_string(error));
    server->accepts_open++;
}

static void post_all(struct rpc_server_method *entry, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        struct rpc_accept *accept = MEMORY_NEW(struct rpc_accept);
        accept->tag.done = accept_done;
        accept->method = entry;
        post(accept);
    }
}

static void note_api(void *ctx, struct slice service) {
    *(unsigned *)ctx |= rpc_api_of_service(service);
}

static void take_unknown(struct rpc_server *server, struct rpc_accept *accept) {
    struct buf text = {0};
    struct slice path = rpc_slice_view(&accept->details.method);
    unsigned served = 0;
    rpc_server_each_service(server->first, note_api, &served);
    struct rpc_status status = {.code = RPC_UNIMPLEMENTED};
    if (server->config.not_yet) {
        status.code = RPC_UNAVAILABLE;
        buf_printf(&text, "%s", server->config.not_yet);
    } else if (rpc_explain_wrong_port(&text, served, path)) {
        status.reason = REASON_WRONG_PORT;
    } else {
        buf_printf(&text, "no method %.*s here: %s", (int)(path.len > 200 ? 200 : path.len),
                   (const char *)path.data,
                   server->config.dialect ? server->config.dialect->no_method
                                          : "this is another kind of server, or an older one");
    }
    status.text = slice_from_buf(&text);
    rpc_server_refuse_status(server, accept, &status);
    buf_done(&text);
}

static void take(struct rpc_server *server, struct rpc_accept *accept) {
    const struct rpc_method *method = accept->method->method;
    if (!method)
        take_unknown(server, accept);
    else if (method->open)
        rpc_server_take_stream(server, accept);
    else if (arrives_with_request(server, method))
        rpc_server_take_unary(server, accept);
    else
        rpc_server_await_request(server, accept);
}

void rpc_server_free_when_idle(struct rpc_server *server) {
    if (!server->freed || !server->shut_down || server->accepts_open > 0) return;
    rpc_timer_stop(server->loop, &server->disconnect_timer);
    if (server->first == server) grpc_server_destroy(server->core);
    rpc_listener_done(&server->listener);
    struct rpc_loop *loop = server->loop;
    if (server->gone) *server->gone = true;
    access_policy_unref(server->authorizer.policy);
    retired_nodes_done(&server->authorizer.retired);
    client_share_unref(server->config.share);
    memory_free(server->listen);
    memory_free(server);
    rpc_loop_release(loop);
}

static void accept_done(struct rpc_tag *tag, bool ok) {
    struct rpc_accept *accept = CONTAINER_OF(tag, struct rpc_accept, tag);
    struct rpc_server *server = accept->method->server;
    if (ok && !server->freed) {
        if (rpc_server_admit(server, accept)) take(server, accept);
    } else if (ok) {
        rpc_server_refuse_late(server, accept);
    }
    grpc_metadata_array_destroy(&accept->metadata);
    if (accept->payload) grpc_byte_buffer_destroy(accept->payload);
    if (!accept->method->method) grpc_call_details_destroy(&accept->details);
    /* Not before: this keeps the struct alive while a handler frees the server. */
    server->accepts_open--;
    if (ok && !server->freed) {
        post(accept);
        return;
    }
    memory_free(accept);
    rpc_server_free_when_idle(server);
}

/* ---- start ---- */

static void await_calls(struct rpc_server *server) {
    rpc_cork_init(&server->cork, server->loop, RPC_CORK_ACCEPTED, server->port);
    for (size_t i = 0; i < server->method_count; i++)
        if (server->methods[i].registered)
            post_all(&server->methods[i], server->methods[i].method->unary
                                              ? RPC_SERVER_UNARY_ACCEPTS
                                              : RPC_SERVER_STREAM_ACCEPTS);
    post_all(&server->unknown, RPC_SERVER_STREAM_ACCEPTS);
}

static void start_branch(struct rpc_server *branch, const void *ctx) {
    branch->port = branch->first->port;
    branch->started = true;
    rpc_server_admission_start(branch);
    await_calls(branch);
}

enum status rpc_server_start(struct rpc_server *server, struct buf *error) {
    ASSERT(!server->started && server->first == server && rpc_loop_on_thread(server->loop));
    if (descriptors_limit() < DESCRIPTORS_MIN) {
        buf_printf(
            error,
            "cannot serve with %u open files: at least %u are needed (ulimit -n, LimitNOFILE=)",
            descriptors_limit(), DESCRIPTORS_MIN);
        return STATUS_INVALID;
    }
    rpc_accept_prepare();
    enum status status = rpc_listener_bind(&server->listener, server->loop, server->core,
                                           server->listen, error, &server->port);
    if (status != STATUS_OK) return status;
    server->started = true;
    rpc_server_admission_start(server);
    grpc_server_start(server->core);
    await_calls(server);
    rpc_server_each_branch(server, start_branch, NULL);
    return STATUS_OK;
}

void rpc_server_address(const struct rpc_server *server, struct buf *out) {
    const char *colon = strrchr(server->listen, ':');
    ASSERT(server->started);
    size_t host_len = colon ? (size_t)(colon - server->listen) : 0; /* it listens: there is one */
    buf_append(out, slice_make(server->listen, host_len));
    buf_printf(out, ":%u", server->port);
}

uint16_t rpc_server_port(const struct rpc_server *server) {
    return server->port;
}

struct client_share *rpc_server_client_share(const struct rpc_server *server) {
    return server->config.share;
}

const struct rpc_identity *rpc_server_identity(const struct rpc_server *server) {
    return &server->config.identity;
}

static void set_identity(struct rpc_server *server, const void *identity) {
    server->config.identity = *(const struct rpc_identity *)identity;
}

void rpc_server_set_identity(struct rpc_server *server, const struct rpc_identity *identity) {
    set_identity(server, identity);
    rpc_server_each_branch(server, set_identity, identity);
}

void rpc_server_each_service(const struct rpc_server *server,
                             void (*each)(void *ctx, struct slice service), void *ctx) {
    for (size_t i = 0; i < server->method_count; i++) {
        const char *path = rpc_method_path(server->methods[i].method) + 1;
        size_t len = strcspn(path, "/");
        bool seen = !server->methods[i].registered; /* a local one is not listed */
        for (size_t j = 0; j < i && !seen; j++)
            seen = strncmp(rpc_method_path(server->methods[j].method) + 1, path, len + 1) == 0;
        if (!seen) each(ctx, slice_make(path, len));
    }
}

/* ---- the end ---- */

static void shutdown_done(struct rpc_tag *tag, bool ok) {
    struct rpc_server *server = CONTAINER_OF(tag, struct rpc_server, shutdown_tag);
    server->shut_down = true;
    rpc_server_free_when_idle(server);
}

/* The core waits for its writes, and a peer that does not read decides how long those take. */
static void disconnect_peers(struct rpc_timer *timer) {
    const struct rpc_server *server = CONTAINER_OF(timer, struct rpc_server, disconnect_timer);
    if (server->started) rpc_server_disconnect(server->port, NULL);
}

static void abandon(struct rpc_server *server) {
    server->freed = true;
    rpc_timer_stop(server->loop, &server->drain.timer);
    rpc_timer_stop(server->loop, &server->dismiss_timer);
    while (!list_empty(&server->streams)) {
        struct list_node *first = server->streams.next;
        rpc_stream_abandon(CONTAINER_OF(first, struct rpc_stream, owner_node), RPC_SERVER_CUT_OFF);
        metric_add(&metric_rpc_server_streams_open, -1);
    }
    rpc_server_abandon_calls(server);
    rpc_server_admission_stop(server);
    if (server->started) rpc_cork_done(&server->cork);
}

static void free_branch(struct rpc_server *branch, const void *ctx) {
    list_remove(&branch->in_branches);
    abandon(branch);
    branch->shut_down = true; /* That is for the first to wait for. */
    rpc_server_free_when_idle(branch);
}

void rpc_server_free(struct rpc_server *server) {
    if (!server) return;
    ASSERT(rpc_loop_on_thread(server->loop) && server->first == server && !server->freed);
    struct rpc_loop *loop = server->loop;
    rpc_server_each_branch(server, free_branch, NULL);
    abandon(server);
    bool gone = false;
    bool waits = !rpc_loop_running(loop);
    /* It outlives this call only when waiting failed, and is taken back then. */
    if (waits) server->gone = &gone; /* cppcheck-suppress autoVariables */
    rpc_listener_stop(&server->listener);
    server->shutdown_tag.done = shutdown_done;
    /* The shutdown would end the calls that we have not taken yet with CANCELLED. Closing the
     * connections first ends them with UNAVAILABLE; closing again catches late connections. */
    grpc_server_cancel_all_calls(server->core);
    grpc_server_shutdown_and_notify(server->core, rpc_loop_queue(loop), &server->shutdown_tag);
    grpc_server_cancel_all_calls(server->core);
    server->disconnect_timer.fire = disconnect_peers;
    rpc_timer_start(loop, &server->disconnect_timer, rpc_loop_now_us(loop) + SERVER_DISCONNECT_US);
    if (!waits || rpc_loop_run_until(loop, &gone, SERVER_SETTLE_US)) return;
    server->gone = NULL; /* It is not gone, so it is still there. */
    log_warn("rpc_server_slow_shutdown", "listen=%s waited_ms=%u", server->listen,
             SERVER_SETTLE_US / 1000);
}
