/* Unary calls: one batch answers (metadata, message, status) and learns of the end. */
#include <grpc/support/alloc.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/resources/reached.h"
#include "rpc/grpc/message.h"
#include "rpc/grpc/piped.h"
#include "rpc/grpc/server/parts.h"
#include "rpc/grpc/server/server_internal.h"
#include "rpc/grpc/server/timing.h"
#include "rpc/grpc/trailers.h"
#include "rpc/metrics.h"

#define TEXT_BYTES_MAX 1023u /* of a failure: clients bound the size of trailers */

struct rpc_call {
    struct rpc_tag tag;
    struct rpc_server *server; /* NULL: the server is gone, the answer goes nowhere */
    struct rpc_loop *loop;
    struct list_node node; /* in the server's `calls`, then in its `answered` */
    struct rpc_carrier call;
    gpr_timespec deadline;
    struct rpc_credentials credentials;
    const char *path;   /* the method's */
    enum rpc_role role; /* likewise */
    bool unauthorized;  /* cancelled for that; its handler has yet to answer */
    bool dismissed;     /* it was open when the clients were sent away */
    bool sent_away;     /* cancelled for that; its handler has yet to answer */
    bool is_brief;      /* rpc_call_is_brief */
    bool is_tls_only;   /* as the caller has said of its own ports */
    bool refused;       /* rpc_call_mark_refused */
    uint32_t version;   /* rpc_call_version */
    struct rpc_timing timing;
    size_t request_bytes;
    struct account *account; /* counted, or NULL */
    grpc_byte_buffer *response;
    struct rpc_unread_answer unread;
    int cancelled; /* written by the core */
    /* A piped call has no carrier. Where another call is cancelled, its pipe ends instead. */
    struct rpc_stream *pipe; /* counted; NULL: it came alone */
    rpc_response_fn *done;   /* gets the answer of a piped call */
    void *ctx;
};

static enum rpc_code check_bounds(const struct rpc_server *server, const struct rpc_accept *accept,
                                  size_t bytes, struct buf *error) {
    const struct rpc_method *method = accept->method->method;
    if (method->bytes_max && bytes > method->bytes_max) {
        buf_printf(error, "%s takes at most %u bytes; %zu were sent", rpc_method_path(method),
                   method->bytes_max, bytes);
        return RPC_INVALID_ARGUMENT;
    }
    size_t calls_max = rpc_server_share(accept, server->config.calls_max);
    size_t all_bytes_max = rpc_server_share(accept, server->config.request_bytes_max);
    uint32_t call_count = atomic_load(&server->first->call_count);
    size_t all_bytes = atomic_load(&server->first->request_bytes);
    if (call_count < calls_max && all_bytes + bytes <= all_bytes_max) return RPC_OK;
    limit_reached(LIMIT_CALLS);
    buf_printf(error,
               "busy: %u calls of %zu bytes are being served, at most %zu of %zu bytes; "
               "retry after a pause",
               call_count, all_bytes, calls_max, all_bytes_max);
    return rpc_server_busy_code(server, accept);
}

/* Takes the call out of `accept`, and enters it in the server's books. */
static struct rpc_call *call_new(struct rpc_server *server, struct rpc_accept *accept,
                                 size_t bytes) {
    struct rpc_call *call = MEMORY_NEW(struct rpc_call);
    call->server = server;
    call->loop = server->loop;
    call->call = accept->call;
    call->deadline = accept->deadline;
    call->credentials = accept->credentials;
    call->version = accept->handshake.version;
    call->is_brief = accept->handshake.is_brief;
    call->is_tls_only = accept->handshake.is_tls_only;
    call->path = rpc_method_path(accept->method->method);
    call->role = accept->method->method->role;
    call->timing = (struct rpc_timing){accept->method->method->kind, call->path};
    if (call->timing.kind != RPC_KIND_UNTIMED)
        call->timing.arrived_us = rpc_loop_now_us(call->loop);
    call->request_bytes = bytes;
    call->account = rpc_server_open_account(server, accept);
    accept->call = (struct rpc_carrier){0};
    list_push_back(&server->calls, &call->node);
    atomic_fetch_add(&server->first->call_count, 1);
    atomic_fetch_add(&server->first->request_bytes, bytes);
    metric_add(&metric_rpc_server_calls_open, 1);
    return call;
}

void rpc_server_take_unary(struct rpc_server *server, struct rpc_accept *accept) {
    const size_t bytes = accept->payload ? grpc_byte_buffer_length(accept->payload) : 0;
    struct buf error = {0};
    enum rpc_code code = RPC_INVALID_ARGUMENT;
    if (accept->payload)
        code = check_bounds(server, accept, bytes, &error);
    else
        buf_printf(&error, "%s takes one message, but none was sent",
                   rpc_method_path(accept->method->method));
    if (code != RPC_OK) {
        rpc_server_refuse(server, accept, code, slice_from_buf(&error));
        buf_done(&error);
        return;
    }
    struct rpc_call *call = call_new(server, accept, bytes);
    rpc_loop_hold(server->loop);
    metric_add(&metric_rpc_server_calls_total, 1);
    struct rpc_bytes request;
    rpc_bytes_open(&request, accept->payload);
    accept->method->method->unary(accept->method->ctx, call, request.view);
    rpc_bytes_close(&request);
}

static bool admit_piped(struct rpc_stream *pipe, const struct rpc_accept *accept,
                        const struct rpc_piped_call *piped) {
    const struct rpc_method *method = accept->method->method;
    struct buf error = {0};
    enum rpc_code code = RPC_UNAVAILABLE; /* an unauthorized pipe's own status says why */
    ASSERT(method->unary && method->role == pipe->role);
    if (!pipe->unauthorized) rpc_server_reauthorize_stream(pipe->owner, pipe);
    if (!pipe->unauthorized) code = check_bounds(pipe->owner, accept, piped->request.len, &error);
    if (code == RPC_OK) return true;
    struct rpc_timing at_once = {.kind = method->kind, .method = rpc_method_path(method)};
    rpc_timing_end(&at_once, rpc_outcome_from_code(code), NULL, at_once.arrived_us);
    metric_add(&metric_rpc_server_refused_total, 1);
    piped->done(piped->ctx, &(struct rpc_status){code, slice_from_buf(&error), REASON_NOT_WRITTEN},
                SLICE_EMPTY);
    buf_done(&error);
    return false;
}

void rpc_server_take_piped(struct rpc_stream *pipe, const struct rpc_piped_call *piped) {
    ASSERT(pipe->is_server && pipe->events);
    struct rpc_server *server = pipe->owner;
    struct rpc_accept accept = {.method = rpc_server_find_method(server, piped->method),
                                .deadline = gpr_inf_future(GPR_CLOCK_MONOTONIC),
                                .credentials = pipe->credentials,
                                .handshake.program = pipe->handshake.program,
                                .pipe = pipe};
    if (piped->timeout_us > 0) accept.deadline = rpc_deadline_from_timeout(piped->timeout_us);
    if (!admit_piped(pipe, &accept, piped)) return;
    struct rpc_call *call = call_new(server, &accept, piped->request.len);
    call->timing.arrived_us = piped->arrived_us;
    call->pipe = rpc_stream_ref(pipe);
    call->done = piped->done;
    call->ctx = piped->ctx;
    accept.method->method->unary(accept.method->ctx, call, piped->request);
}

/* The call leaves the server's books: it is being answered, or the server goes away. */
static void unlink_call(struct rpc_call *call) {
    ASSERT(call->server); /* each call leaves once */
    list_remove(&call->node);
    atomic_fetch_sub(&call->server->first->call_count, 1);
    atomic_fetch_sub(&call->server->first->request_bytes, call->request_bytes);
    call->server = NULL;
    metric_add(&metric_rpc_server_calls_open, -1);
}

void rpc_server_abandon_calls(struct rpc_server *server) {
    while (!list_empty(&server->unread))
        list_remove(server->unread.next);
    while (!list_empty(&server->answered))
        list_remove(server->answered.next);
    while (!list_empty(&server->calls)) {
        struct rpc_call *call = CONTAINER_OF(server->calls.next, struct rpc_call, node);
        unlink_call(call);
        if (call->pipe) continue;
        rpc_carrier_cancel(call->call, GRPC_STATUS_UNAVAILABLE, RPC_SERVER_CUT_OFF);
        rpc_carrier_unref(call->call);
        call->call = (struct rpc_carrier){0};
        rpc_loop_release(call->loop);
    }
}

void rpc_server_dismiss_calls(struct rpc_server *server) {
    LIST_FOR_EACH (at, &server->calls) {
        struct rpc_call *call = CONTAINER_OF(at, struct rpc_call, node);
        call->dismissed =
            rpc_server_dismisses(call->role, call->pipe ? call->pipe->call : call->call);
    }
}

void rpc_server_end_dismissed_calls(struct rpc_server *server) {
    LIST_FOR_EACH (at, &server->calls) {
        struct rpc_call *call = CONTAINER_OF(at, struct rpc_call, node);
        if (!call->dismissed || call->sent_away) continue;
        call->sent_away = true;
        if (!call->pipe)
            rpc_carrier_cancel(call->call, GRPC_STATUS_UNAVAILABLE, RPC_SERVER_DISMISSED);
    }
}

uint32_t rpc_server_count_awaited_calls(const struct rpc_server *server) {
    uint32_t count = 0;
    LIST_FOR_EACH (at, &server->calls)
        count += rpc_server_drain_awaits(CONTAINER_OF(at, struct rpc_call, node)->role);
    LIST_FOR_EACH (at, &server->answered)
        count += rpc_server_drain_awaits(CONTAINER_OF(at, struct rpc_call, node)->role);
    return count;
}

static void answered(struct rpc_tag *tag, bool ok) {
    /* Whether the answer arrived is for the client to find out: it may ask again. */
    struct rpc_call *call = CONTAINER_OF(tag, struct rpc_call, tag);
    list_remove(&call->node);
    list_remove(&call->unread.node);
    gpr_free(call->unread.peer);
    grpc_byte_buffer_destroy(call->response);
    rpc_carrier_unref(call->call);
    rpc_loop_release(call->loop);
    answer_ticket_free(call->unread.ticket);
    account_unref(call->account);
    memory_free(call);
}

static void list_unread(struct rpc_call *call, grpc_byte_buffer *response, uint64_t now_us) {
    list_init(&call->unread.node);
    if (!call->account) return;
    size_t bytes = response ? grpc_byte_buffer_length(response) : 0;
    account_charge(call->account, ACCOUNT_ANSWERS,
                   RPC_UNREAD_CALL_BYTES + (call->unread.ticket ? 0 : bytes));
    call->unread.bytes = bytes;
    if (bytes > ACCOUNT_SMALL_BYTES) call->unread.peer = rpc_carrier_get_peer(call->call);
    call->unread.call = call->call;
    call->unread.account = call->account;
    call->unread.since_us = now_us;
    list_push_back(&call->server->unread, &call->unread.node);
}

static enum rpc_outcome outcome_of(const struct rpc_call *call, enum rpc_code code) {
    if (rpc_call_is_cut_off(call)) return RPC_OUTCOME_FAILED;
    return code == RPC_OK && call->refused ? RPC_OUTCOME_REFUSED : rpc_outcome_from_code(code);
}

static void answer_piped(struct rpc_call *call, grpc_byte_buffer *response,
                         const struct rpc_status *status) {
    if (call->server) {
        rpc_timing_end(&call->timing, outcome_of(call, status->code), call->account,
                       rpc_loop_now_us(call->loop));
        unlink_call(call);
    }
    struct rpc_bytes bytes = {0};
    if (response) rpc_bytes_open(&bytes, response);
    call->done(call->ctx, status, bytes.view);
    if (response) rpc_bytes_close(&bytes);
    rpc_stream_unref(call->pipe);
}

static void answer(struct rpc_call *call, grpc_byte_buffer *response,
                   const struct rpc_status *status) {
    ASSERT(rpc_loop_on_thread(call->loop));
    if (call->pipe) answer_piped(call, response, status);
    if (!call->server) { /* the core has nothing to send */
        grpc_byte_buffer_destroy(response);
        answer_ticket_free(call->unread.ticket);
        account_unref(call->account);
        memory_free(call);
        return;
    }
    struct rpc_server *server = call->server;
    uint64_t now_us = rpc_loop_now_us(call->loop);
    rpc_timing_end(&call->timing, outcome_of(call, status->code), call->account, now_us);
    list_unread(call, response, now_us);
    unlink_call(call);
    list_push_back(&server->answered, &call->node);
    call->response = response;
    call->tag.done = answered;
    struct rpc_trailers trailers;
    grpc_op ops[4] = {{.op = GRPC_OP_SEND_INITIAL_METADATA},
                      {.op = GRPC_OP_RECV_CLOSE_ON_SERVER},
                      rpc_trailers_init(&trailers, status),
                      {.op = GRPC_OP_SEND_MESSAGE}};
    ops[1].data.recv_close_on_server.cancelled = &call->cancelled;
    ops[3].data.send_message.send_message = response;
    if (call->call.core)
        rpc_cork_start_batch(&server->cork, call->call.core, ops, response ? 4 : 3, &call->tag);
    else
        rpc_carrier_start_batch(call->call, ops, response ? 4 : 3, &call->tag);
    rpc_trailers_done(&trailers);
}

void rpc_call_reply_slice(struct rpc_call *call, grpc_slice response) {
    size_t len = GRPC_SLICE_LENGTH(response);
    if (call->server && len > call->server->config.answer_bytes_max) {
        rpc_call_fail(call, RPC_RESOURCE_EXHAUSTED,
                      "the answer has %zu bytes; at most %u are allowed: ask for less at once", len,
                      call->server->config.answer_bytes_max);
    } else {
        answer(call, grpc_raw_byte_buffer_create(&response, 1),
               &(struct rpc_status){.code = RPC_OK});
    }
    grpc_slice_unref(response);
}

static void free_arena(void *arena) {
    arena_done(arena);
    memory_free(arena);
}

/* All slices count references to the arena, which the core may hold beyond the call. */
void rpc_call_reply_parts_take(struct rpc_call *call, const struct slice *parts, size_t count,
                               struct arena *arena, struct answer_ticket *ticket) {
    struct arena *owned = MEMORY_NEW(struct arena);
    *owned = *arena;
    *arena = (struct arena){0};
    grpc_slice owner = grpc_slice_new(owned, sizeof(*owned), free_arena);
    grpc_byte_buffer *response = grpc_raw_byte_buffer_create(NULL, 0);
    for (size_t i = 0; i < count; i++) {
        grpc_slice part = grpc_slice_ref(owner);
        part.data.refcounted.bytes = (uint8_t *)parts[i].data; /* The core only reads it. */
        part.data.refcounted.length = parts[i].len;
        grpc_slice_buffer_add(&response->data.raw.slice_buffer, part);
    }
    grpc_slice_unref(owner);
    call->unread.ticket = ticket;
    answer(call, response, &(struct rpc_status){.code = RPC_OK});
}

void rpc_call_reply_message(struct rpc_call *call, const ProtobufCMessage *message) {
    rpc_call_reply_slice(call, rpc_slice_pack(message));
}

const void *rpc_call_unpack(struct rpc_call *call, struct arena *arena,
                            const ProtobufCMessageDescriptor *descriptor, struct slice bytes) {
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    arena_reset(arena);
    if (rpc_message_unpack_request(arena, descriptor, bytes, &error, &message))
        rpc_call_fail(call, RPC_INVALID_ARGUMENT, "%.*s", (int)error.len, (const char *)error.data);
    buf_done(&error);
    return message;
}

void rpc_call_reply_take(struct rpc_call *call, struct buf *response) {
    rpc_call_reply_slice(call, rpc_slice_take(response));
    buf_done(response);
}

void rpc_call_reply(struct rpc_call *call, struct slice response) {
    rpc_call_reply_slice(call, rpc_slice_join(&response, 1, response.len));
}

void rpc_call_fail(struct rpc_call *call, enum rpc_code code, const char *format, ...) {
    char text[TEXT_BYTES_MAX + 1];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments); /* A long text is cut. */
    va_end(arguments);
    rpc_call_fail_status(call, &(struct rpc_status){.code = code, .text = slice_from_text(text)});
}

void rpc_call_fail_status(struct rpc_call *call, const struct rpc_status *status) {
    ASSERT(status->code != RPC_OK);
    struct rpc_status cut = *status;
    if (cut.text.len > TEXT_BYTES_MAX) cut.text.len = TEXT_BYTES_MAX;
    answer(call, NULL, &cut);
}

uint64_t rpc_call_timeout_us(const struct rpc_call *call) {
    return rpc_timeout_from_deadline(call->deadline);
}

void rpc_call_set_kind(struct rpc_call *call, enum rpc_call_kind kind) {
    ASSERT(call->timing.kind != RPC_KIND_UNTIMED); /* or its arrival is not known */
    call->timing.kind = kind;
}

void rpc_call_mark_refused(struct rpc_call *call) {
    call->refused = call->timing.kind != RPC_KIND_READ && call->timing.kind != RPC_KIND_SCAN;
}

/* ---- who calls ---- */

const struct principal *rpc_call_principal(const struct rpc_call *call) {
    return rpc_credentials_principal(&call->credentials);
}

bool rpc_call_is_brief(const struct rpc_call *call) {
    return call->is_brief;
}

uint32_t rpc_call_version(const struct rpc_call *call) {
    return call->version;
}

bool rpc_call_may_relay_plaintext(const struct rpc_call *call) {
    const enum principal_kind kind = rpc_call_principal(call)->kind;
    return kind == PRINCIPAL_INSECURE || (kind != PRINCIPAL_USER && !call->is_tls_only);
}

bool rpc_call_is_local(const struct rpc_call *call) {
    return call->call.local != NULL;
}

struct account *rpc_call_account(const struct rpc_call *call) {
    return call->account;
}

bool rpc_call_is_cut_off(const struct rpc_call *call) {
    return !call->server || call->unauthorized || call->sent_away;
}

void rpc_call_address(const struct rpc_call *call, struct buf *out) {
    if (call->pipe && call->pipe->peer) buf_append(out, slice_from_text(call->pipe->peer));
    if (!rpc_carrier_is_set(call->call)) return;
    char *peer = rpc_carrier_get_peer(call->call);
    buf_append(out, slice_from_text(peer));
    gpr_free(peer);
}

void rpc_call_audit(const struct rpc_call *call, const struct audit_event *event) {
    struct audit_event located = *event;
    if (call->pipe) located.address = call->pipe->peer;
    rpc_server_audit(call->server ? &call->server->authorizer : NULL, call->call,
                     &call->credentials, call->path, &located);
}

struct rpc_server *rpc_call_server(const struct rpc_call *call) {
    return call->server;
}

int64_t rpc_call_certified_s(const struct rpc_call *call) {
    return call->credentials.certificate.not_before_s;
}

struct certificate rpc_call_certificate_of_placement(const struct rpc_call *call) {
    ASSERT(!rpc_call_is_cut_off(call) && call->role == RPC_ROLE_PLACEMENT);
    return call->credentials.certificate;
}

void rpc_server_reauthorize_calls(struct rpc_server *server) {
    LIST_FOR_EACH (at, &server->calls) {
        struct rpc_call *call = CONTAINER_OF(at, struct rpc_call, node);
        struct buf why = {0};
        if (call->unauthorized ||
            rpc_authorize(&server->authorizer, &call->credentials, call->role, &why) == RPC_OK)
            continue;
        call->unauthorized = true;
        rpc_call_audit(
            call, &(struct audit_event){.kind = AUDIT_REFUSAL, .detail = slice_from_buf(&why)});
        /* Not with the code of a refusal: the handler may still do it. */
        if (!call->pipe) rpc_carrier_cancel(call->call, GRPC_STATUS_CANCELLED, buf_text(&why));
        buf_done(&why);
    }
}
