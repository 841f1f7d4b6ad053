/* libmicrohttpd runs in its mode for an outside event loop, so that this one thread also keeps the
 * deadlines. While a request is with the loop its connection is suspended. */
#include "rpc/http/thread.h"

#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/telemetry/process.h"
#include "rpc/http/call.h"
#include "rpc/http/limits.h"
#include "rpc/http/listener.h"
#include "rpc/http/message.h"
#include "rpc/http/metrics.h"
#include "rpc/security/tls/tls.h"

/* Callers count on a connection being there when MHD_add_connection returns. Version 1 only queues
 * it for the next turn, unless it knows that there is a single thread. */
#if MHD_VERSION >= 0x01000000
#define HTTP_DAEMON_FLAGS (MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_USE_NO_THREAD_SAFETY)
#else
#define HTTP_DAEMON_FLAGS (MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET)
#endif

struct http_thread {
    struct http_exchange *exchange;
    struct http_tls tls;
    struct http_listener listener;
    bool accepts_paused; /* for one wait: there was no descriptor */
    uint32_t idle_turns; /* in a row, without an event and without a moved byte */
    struct http_connections connections;
    struct MHD_Daemon *daemon;
    pthread_t id;
    _Atomic bool stopping;
};

static uint64_t now_us(const struct http_thread *thread) {
    return rpc_loop_now_us(thread->exchange->loop);
}

/* ---- what libmicrohttpd calls ---- */

static void connection_changed(void *ctx, struct MHD_Connection *mhd, void **slot,
                               enum MHD_ConnectionNotificationCode change) {
    struct http_thread *thread = ctx;
    if (change == MHD_CONNECTION_NOTIFY_STARTED) {
        *slot = http_connections_add(&thread->connections, mhd, now_us(thread));
    } else {
        http_call_end(*slot);
        http_connections_remove(&thread->connections, *slot, now_us(thread));
    }
}

static void request_ended(void *ctx, struct MHD_Connection *mhd, void **connection,
                          enum MHD_RequestTerminationCode why) {
    if (*connection) http_call_end(*connection);
}

static enum MHD_Result queue_take(struct MHD_Connection *mhd, unsigned code,
                                  struct MHD_Response *response) {
    enum MHD_Result result = MHD_queue_response(mhd, code, response);
    MHD_destroy_response(response);
    return result;
}

static enum MHD_Result queue_answer(struct http_connection *connection) {
    struct MHD_Response *response = connection->response;
    connection->response = NULL;
    connection->state = HTTP_READING;
    return queue_take(connection->mhd, connection->code, response);
}

static enum MHD_Result refuse(struct MHD_Connection *mhd, unsigned code, const char *text) {
    return queue_take(mhd, code, http_message_from_failure(code, text));
}

static void submit(struct http_thread *thread, struct http_connection *connection,
                   const char *path) {
    struct http_request *request = MEMORY_NEW(struct http_request);
    http_message_read(connection->mhd, path, request);
    request->connection = connection;
    request->peer = *http_connection_peer(connection);
    request->deadline_us = now_us(thread) + HTTP_LOOP_DEADLINE_US;
    connection->state = HTTP_WAITING;
    MHD_suspend_connection(connection->mhd);
    metric_add(&metric_http_requests_total, 1);
    http_exchange_submit(thread->exchange, request);
}

/* Called when the headers have come, for each piece of a body, at the request's end, and again when
 * the connection is resumed. MHD_NO ends the connection. */
static enum MHD_Result request_advanced(void *ctx, struct MHD_Connection *mhd, const char *path,
                                        const char *method, const char *version, const char *body,
                                        size_t *body_len, void **has_headers) {
    struct http_thread *thread = ctx;
    struct http_connection *connection =
        MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
    if (connection->state == HTTP_ANSWERED) return queue_answer(connection);
    if (connection->state == HTTP_WAITING) return MHD_YES;
    if (connection->state == HTTP_CUT || thread->stopping) return MHD_NO;
    if (connection->call) return http_call_receive(connection, body, body_len);
    if (thread->connections.api) {
        http_call_begin(connection, thread->exchange, path, strcmp(method, "POST") == 0);
        *has_headers = connection;
        return MHD_YES;
    }
    if (strcmp(method, MHD_HTTP_METHOD_GET) != 0 && strcmp(method, MHD_HTTP_METHOD_HEAD) != 0)
        return refuse(mhd, MHD_HTTP_METHOD_NOT_ALLOWED, "use GET or HEAD\n");
    if (http_message_has_body(mhd)) return refuse(mhd, MHD_HTTP_BAD_REQUEST, "send no body\n");
    if (*has_headers) submit(thread, connection, path);
    *has_headers = connection;
    return MHD_YES;
}

/* ---- answers ---- */

static void resume_take(struct http_connection *connection, unsigned code,
                        struct MHD_Response *response) {
    connection->state = HTTP_ANSWERED;
    connection->code = code;
    connection->response = response;
    MHD_resume_connection(connection->mhd);
}

static void resume_unavailable(struct http_connection *connection, const char *text) {
    const unsigned code = MHD_HTTP_SERVICE_UNAVAILABLE;
    resume_take(connection, code, http_message_from_failure(code, text));
}

static void collect_answers(struct http_thread *thread) {
    uint64_t began_us = now_us(thread);
    for (struct http_request *request;
         (request = http_exchange_collect(thread->exchange, began_us));) {
        struct http_connection *connection = request->connection;
        if (connection->call) {
            http_call_resume(connection);
            continue;
        }
        if (request->admitted)
            http_connections_admit(&thread->connections, connection, began_us);
        else
            connection->admitted = false;
        if (request->code) {
            resume_take(connection, request->code, http_message_from_answer(request));
        } else {
            metric_add(&metric_http_requests_overdue_total, 1);
            resume_unavailable(connection, "the event loop is stuck; check the log and the disk, "
                                           "and restart the process if this persists\n");
        }
        http_request_free(request);
    }
}

/* ---- turns ---- */

static void turn_away(const struct http_thread *thread, int fd) {
    static const char answer[] = "HTTP/1.1 503 Too many connections\r\nConnection: close\r\n"
                                 "Content-Length: 0\r\n\r\n";
    if (!thread->tls.source)
        (void)send(fd, answer, sizeof(answer) - 1, MSG_NOSIGNAL); /* The close says as much. */
    (void)close(fd);
    metric_add(&metric_http_connections_cut_total, 1);
}

static void accept_some(struct http_thread *thread) {
    for (uint32_t i = 0; i < HTTP_ACCEPTS_PER_TURN; i++) {
        if (!http_connections_can_make_room(&thread->connections)) return;
        struct http_arrival arrival;
        enum status status = http_listener_accept(&thread->listener, &arrival);
        thread->accepts_paused = status == STATUS_BUSY;
        if (status != STATUS_OK) return;
        if (!http_connections_make_room(&thread->connections)) {
            turn_away(thread, arrival.fd);
            continue;
        }
        /* It closes what it does not take. */
        if (MHD_add_connection(thread->daemon, arrival.fd,
                               (const struct sockaddr *)&arrival.address,
                               arrival.address_len) != MHD_YES)
            metric_add(&metric_http_connections_cut_total, 1);
    }
}

/* libmicrohttpd has no time-outs here, so it either waits for events or wants its next turn at
 * once. It also wants that all the while that a handshake waits for its client. So turns that
 * achieve nothing are followed by ever longer waits, which any event ends. */
static int timeout_ms(const struct http_thread *thread) {
    MHD_UNSIGNED_LONG_LONG wanted_ms;
    uint32_t backoff_ms = thread->idle_turns / HTTP_IDLE_TURNS_PER_MS;
    if (MHD_get_timeout(thread->daemon, &wanted_ms) == MHD_YES && backoff_ms < HTTP_SWEEP_MS)
        return (int)backoff_ms;
    return thread->accepts_paused || !list_empty(&thread->connections.all) ? HTTP_SWEEP_MS : -1;
}

static void wait_for_work(struct http_thread *thread) {
    bool accepts = !thread->accepts_paused && http_connections_can_make_room(&thread->connections);
    struct pollfd sources[] = {
        {thread->exchange->wake_fd, POLLIN},
        {MHD_get_daemon_info(thread->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, POLLIN},
        {accepts ? thread->listener.fd : -1, POLLIN},
    };
    eventfd_t wakes;
    int ready = poll(sources, sizeof(sources) / sizeof(sources[0]), timeout_ms(thread));
    ASSERT(ready >= 0 || errno == EINTR);
    thread->idle_turns = ready > 0 ? 0 : thread->idle_turns + 1;
    if (sources[0].revents) ASSERT(eventfd_read(sources[0].fd, &wakes) == 0);
}

static void serve(struct http_thread *thread) {
    uint64_t moved_bytes = thread->connections.moved_bytes;
    collect_answers(thread);
    ASSERT(MHD_run(thread->daemon) == MHD_YES);
    if (thread->connections.moved_bytes != moved_bytes) thread->idle_turns = 0;
}

/* libmicrohttpd cannot stop while a connection is suspended. */
static void dismiss_waiting(struct http_thread *thread) {
    serve(thread);
    LIST_FOR_EACH (at, &thread->connections.all) {
        struct http_connection *connection = CONTAINER_OF(at, struct http_connection, node);
        if (connection->call) http_connection_cut(connection);
        if (connection->state == HTTP_WAITING) resume_unavailable(connection, "stopping\n");
    }
    ASSERT(MHD_run(thread->daemon) == MHD_YES);
}

static void *run(void *ctx) {
    struct http_thread *thread = ctx;
    process_name_thread("http");
    while (!thread->stopping) {
        wait_for_work(thread);
        accept_some(thread);
        http_connections_cut_overdue(&thread->connections, now_us(thread));
        serve(thread);
    }
    dismiss_waiting(thread);
    MHD_stop_daemon(thread->daemon);
    return NULL;
}

/* ---- start and stop ---- */

/* Its bound on connections is above ours, since those that were cut count until it has noticed. */
static struct MHD_Daemon *start_daemon(struct http_thread *thread) {
    struct http_tls_options tls = http_tls_options(&thread->tls);
    unsigned flags = HTTP_DAEMON_FLAGS | MHD_ALLOW_SUSPEND_RESUME | tls.flags;
    return MHD_start_daemon(
        flags, 0, NULL, NULL, request_advanced, thread, MHD_OPTION_NOTIFY_CONNECTION,
        connection_changed, thread, MHD_OPTION_NOTIFY_COMPLETED, request_ended, thread,
        MHD_OPTION_CONNECTION_LIMIT, thread->connections.count_max + HTTP_CONNECTIONS_MAX,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HTTP_CONNECTION_BYTES, MHD_OPTION_ARRAY,
        tls.items, MHD_OPTION_END);
}

static enum status open_port(struct http_thread *thread, const char *listen, struct buf *error) {
    bool adopts = thread->connections.api != NULL;
    enum status status = http_listener_open(listen, adopts, error, &thread->listener);
    if (status != STATUS_OK) return status;
    thread->daemon = start_daemon(thread);
    if (thread->daemon) return STATUS_OK;
    buf_printf(error, "libmicrohttpd does not start; it must be built with epoll and HTTPS");
    http_listener_close(&thread->listener);
    return STATUS_IO;
}

enum status http_thread_start(struct http_exchange *exchange, const struct http_api *api,
                              const char *listen, struct buf *error,
                              struct http_thread **ret_thread) {
    struct http_thread *thread = MEMORY_NEW(struct http_thread);
    thread->exchange = exchange;
    http_connections_init(&thread->connections, &thread->tls, api);
    enum status status =
        http_tls_init(&thread->tls, api ? api->tls : rpc_loop_tls(exchange->loop), error);
    if (status == STATUS_OK) status = open_port(thread, listen, error);
    if (status != STATUS_OK) {
        http_tls_done(&thread->tls);
        memory_free(thread);
        return status;
    }
    if (pthread_create(&thread->id, NULL, run, thread) != 0)
        fatal("cannot start the HTTP thread; raise the limit on threads (ulimit -u)");
    *ret_thread = thread;
    return STATUS_OK;
}

uint16_t http_thread_port(const struct http_thread *thread) {
    return thread->listener.port;
}

void http_thread_adopt(const struct http_thread *thread, int fd) {
    http_listener_adopt(&thread->listener, fd);
}

void http_thread_stop(struct http_thread *thread) {
    if (!thread) return;
    thread->stopping = true;
    http_exchange_wake(thread->exchange);
    ASSERT(pthread_join(thread->id, NULL) == 0);
    http_listener_close(&thread->listener);
    http_tls_done(&thread->tls);
    memory_free(thread);
}
