#include "rpc/http/call.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "rpc/http/message.h"
#include "rpc/http/metrics.h"

static uint64_t now_us(const struct http_connection *connection) {
    return rpc_loop_now_us(connection->call->request.exchange->loop);
}

/* A client that sends or reads gets time and bytes for more. */
static void note_progress(struct http_connection *connection, size_t bytes) {
    connection->deadline_us = now_us(connection) + HTTP_API_IDLE_US;
    connection->probe_us = now_us(connection) + HTTP_API_PROBE_US;
    connection->transport.readable_bytes = HTTP_TLS_BYTES_PER_REQUEST_MAX;
    connection->owner->moved_bytes += bytes;
}

static void hand_over(struct http_connection *connection, enum http_step step) {
    struct http_call *call = connection->call;
    call->step = step;
    connection->state = HTTP_WAITING;
    connection->probe_us = now_us(connection) + HTTP_API_PROBE_US;
    MHD_suspend_connection(connection->mhd);
    http_exchange_submit(call->request.exchange, &call->request);
}

static void charge(struct http_call *call, enum account_pool pool, const struct buf *held) {
    size_t charged_bytes = account_held(call->account, pool);
    account_recharge(call->account, pool, &charged_bytes, held->cap);
}

void http_call_begin(struct http_connection *connection, struct http_exchange *exchange,
                     const char *path, bool is_post) {
    struct http_call *call = memory_zalloc(connection->owner->api->call_bytes);
    http_message_read(connection->mhd, path, &call->request);
    list_init(&call->request.node);
    call->request.exchange = exchange;
    call->request.connection = connection;
    call->request.peer = *http_connection_peer(connection);
    call->request.deadline_us = UINT64_MAX;
    call->api = connection->owner->api;
    call->is_post = is_post;
    call->has_origin = MHD_lookup_connection_value(connection->mhd, MHD_HEADER_KIND, "Origin");
    connection->call = call;
    note_progress(connection, 0);
    metric_add(&metric_http_requests_total, 1);
}

static void keep(struct http_call *call, struct slice piece) {
    size_t len = call->upload.len + piece.len;
    if (len > call->api->upload_bytes_max)
        call->upload_state = HTTP_UPLOAD_TOO_LARGE;
    else if (len > call->upload.cap && !account_admits(call->account, ACCOUNT_REQUESTS, len))
        call->upload_state = HTTP_UPLOAD_NO_MEMORY;
    else
        buf_append(&call->upload, piece);
    if (call->upload_state != HTTP_UPLOAD_KEPT) buf_done(&call->upload);
    charge(call, ACCOUNT_REQUESTS, &call->upload);
}

/* A chunk ends with its part, since some clients parse each chunk by itself. */
static ssize_t next_chunk(void *ctx, uint64_t position, char *out, size_t room) {
    (void)position;
    struct http_connection *connection = ctx;
    if (connection->state == HTTP_CUT) return MHD_CONTENT_READER_END_WITH_ERROR;
    if (connection->state == HTTP_WAITING) return 0;
    struct http_call *call = connection->call;
    struct buf *part = &call->request.body;
    size_t len = min_u64(room, part->len - call->sent_bytes);
    if (len > 0) {
        memcpy(out, part->data + call->sent_bytes, len);
        call->sent_bytes += len;
        note_progress(connection, len);
        return (ssize_t)len;
    }
    if (!call->more) return MHD_CONTENT_READER_END_OF_STREAM;
    call->sent_bytes = 0;
    buf_done(part);
    charge(call, call->pool, part);
    hand_over(connection, HTTP_STEP_NEXT);
    return 0;
}

static enum MHD_Result respond(struct http_connection *connection) {
    const struct http_request *request = &connection->call->request;
    struct MHD_Response *response = MHD_create_response_from_callback(
        connection->call->more ? MHD_SIZE_UNKNOWN : request->body.len,
        min_u64(request->body.len + 1, HTTP_API_WRITE_BYTES), next_chunk, connection, NULL);
    if (!response) return MHD_NO;
    enum MHD_Result result =
        MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, request->content_type);
    if (result == MHD_YES) result = MHD_queue_response(connection->mhd, request->code, response);
    MHD_destroy_response(response);
    return result;
}

/* The rest of a refused body is read and dropped, since clients read no answer while they send. */
enum MHD_Result http_call_receive(struct http_connection *connection, const char *piece,
                                  size_t *len) {
    struct http_call *call = connection->call;
    bool keeps = !call->request.code && call->upload_state == HTTP_UPLOAD_KEPT;
    note_progress(connection, *len);
    if (*len == 0) {
        if (call->request.code) return respond(connection);
        call->api->decode(call);
        hand_over(connection, HTTP_STEP_SERVE);
    } else if (keeps && !call->account && call->upload.len + *len > HTTP_API_UNVETTED_BYTES_MAX) {
        hand_over(connection, HTTP_STEP_VET);
    } else {
        if (keeps) keep(call, slice_make(piece, *len));
        *len = 0;
    }
    return MHD_YES;
}

void http_call_read_on(struct http_call *call) {
    ASSERT(call->step == HTTP_STEP_VET && call->account);
    http_exchange_answer(call->request.exchange, &call->request);
}

void http_call_resume(struct http_connection *connection) {
    if (connection->state == HTTP_CUT) return;
    struct http_request *request = &connection->call->request;
    if (request->admitted && !connection->admitted)
        http_connections_admit(connection->owner, connection, now_us(connection));
    if (request->render) request->render(request->render_ctx, &request->body);
    request->render = NULL;
    charge(connection->call, connection->call->pool, &request->body);
    note_progress(connection, 0);
    connection->state = HTTP_READING;
    MHD_resume_connection(connection->mhd);
}

void http_call_end(struct http_connection *connection) {
    if (connection->call) http_exchange_abandon(&connection->call->request);
    connection->call = NULL;
}
