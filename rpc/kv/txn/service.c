/* KeyValue.Transact, whose stream carries one session (session.h) with a step in each message, and
 * KeyValue.Status. The stream is held while the session is BUSY, and ends once the outcome has
 * left. */
#include "base/assert.h"
#include "base/memory.h"
#include "rpc/kv/txn/session.h"

/* For a client to begin, and to read its outcome. */
#define PATIENCE_US 30000000U
#define QUEUE_BYTES_MAX (8U << 20)
#define NOT_READ "the client does not read its answers"

struct txn_service {
    struct txn_sessions sessions;
    struct rpc_method methods[2];
    struct arena request_arena;
    bool ready;
};

struct txn_stream {
    struct txn_session session;
    struct txn_service *service;
    struct rpc_timer patience; /* NEW, OVER */
    bool is_closing;           /* an answer could not be sent */
};

/* ---- Transact ---- */

static void wait_for_client(struct txn_stream *own) {
    struct rpc_loop *loop = own->service->sessions.backend.loop;
    rpc_timer_start(loop, &own->patience, rpc_loop_now_us(loop) + PATIENCE_US);
}

static void send_answer(struct txn_session *session, Flotilla__V1__TransactResponse *response) {
    struct txn_stream *own = CONTAINER_OF(session, struct txn_stream, session);
    if (rpc_stream_send_message(session->stream, &response->base) != STATUS_OK) {
        own->is_closing = true; /* or the stream is over already */
        rpc_stream_close(session->stream, RPC_CANCELLED, NOT_READ);
    }
    rpc_stream_hold(session->stream, false);
}

static void on_ended(struct txn_session *session) {
    wait_for_client(CONTAINER_OF(session, struct txn_stream, session));
}

static void send_heartbeat(struct txn_session *session, Flotilla__V1__TransactResponse *heartbeat) {
    if (rpc_stream_queued_bytes(session->stream) > 0) return;
    enum status status = rpc_stream_send_message(session->stream, &heartbeat->base);
    ASSERT(status == STATUS_OK || status == STATUS_UNAVAILABLE); /* it may be closing */
}

static void on_message(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct txn_stream *own = ctx;
    struct arena *arena = &own->service->request_arena;
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    if (own->session.state == TXN_SESSION_OVER || own->is_closing) return;
    rpc_timer_stop(own->service->sessions.backend.loop, &own->patience);
    arena_reset(arena);
    if (rpc_message_unpack_request(arena, &flotilla__v1__transact_request__descriptor, bytes,
                                   &error, &message) == STATUS_OK) {
        Flotilla__V1__TransactRequest *step = (void *)message;
        txn_session_take(&own->session, &step, 1);
    } else {
        txn_session_end(&own->session, ROUTER_TXN_INVALID, slice_from_buf(&error));
    }
    if (own->session.state == TXN_SESSION_BUSY) rpc_stream_hold(stream, true);
    buf_done(&error);
}

static void on_half_close(void *ctx, struct rpc_stream *stream) {
    struct txn_stream *own = ctx;
    if (own->session.state != TXN_SESSION_OVER)
        txn_session_end(&own->session, ROUTER_TXN_ABORTED, SLICE_LITERAL("rolled back"));
}

static void on_drained(void *ctx, struct rpc_stream *stream) {
    const struct txn_stream *own = ctx;
    if (own->session.state == TXN_SESSION_OVER && rpc_stream_queued_bytes(stream) == 0)
        rpc_stream_close(stream, RPC_OK, "%s", "");
}

static void on_patience(struct rpc_timer *timer) {
    struct txn_session *session = &CONTAINER_OF(timer, struct txn_stream, patience)->session;
    if (session->state == TXN_SESSION_OVER)
        rpc_stream_close(session->stream, RPC_CANCELLED, NOT_READ);
    else
        txn_session_end(
            session, ROUTER_TXN_DEADLINE,
            SLICE_LITERAL("no begin came within 30 seconds; open a stream when it is needed"));
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct txn_stream *own = ctx;
    rpc_timer_stop(own->service->sessions.backend.loop, &own->patience);
    txn_session_done(&own->session);
    memory_free(own);
}

static void on_open(void *ctx, struct rpc_stream *stream) {
    static const struct txn_carrier carrier = {
        .answer = send_answer, .ended = on_ended, .beat = send_heartbeat};
    static const struct rpc_stream_events events = {.on_message = on_message,
                                                    .on_half_close = on_half_close,
                                                    .on_drained = on_drained,
                                                    .on_close = on_close};
    struct txn_service *service = ctx;
    if (!service->ready) {
        rpc_stream_refuse(stream, RPC_UNAVAILABLE, "%s", KV_NOT_READY);
        return;
    }
    struct txn_stream *own = MEMORY_NEW(struct txn_stream);
    own->service = service;
    own->patience.fire = on_patience;
    txn_session_init(&own->session, &service->sessions, &carrier, stream,
                     rpc_stream_peer(stream)->heartbeats);
    wait_for_client(own);
    rpc_stream_accept(stream, &events, own);
}

/* ---- Status ---- */

struct status_call {
    struct kv_caller caller;
    bool names_transaction; /* the anchor is given, and is the request id */
};

/* A record lies only at its request's anchor, and an id does not tell where a write has that. So
 * finding none is a verdict only on a transaction. */
static void on_settled(void *ctx, const struct router_txn_outcome *outcome) {
    struct status_call *own = ctx;
    struct arena arena = {0};
    Flotilla__V1__Outcome *answer = txn_outcome_to_proto(&arena, outcome);
    if (outcome->state == ROUTER_TXN_ABORTED && !own->names_transaction) {
        answer->state = FLOTILLA__V1__OUTCOME__STATE__UNKNOWN;
        answer->absent_at_anchor = true;
    }
    rpc_call_reply_message(own->caller.call, &answer->base);
    arena_done(&arena);
    access_policy_unref(own->caller.policy);
    memory_free(own);
}

static void on_status(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct txn_service *service = ctx;
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    arena_reset(&service->request_arena);
    if (!service->ready) {
        rpc_call_fail(call, RPC_UNAVAILABLE, "%s", KV_NOT_READY);
    } else if (rpc_message_unpack_request(&service->request_arena,
                                          &flotilla__v1__outcome_request__descriptor, bytes, &error,
                                          &message) != STATUS_OK) {
        rpc_call_fail(call, RPC_INVALID_ARGUMENT, "%.*s", (int)error.len, (const char *)error.data);
    } else {
        const Flotilla__V1__OutcomeRequest *request = (const void *)message;
        const struct slice id = rpc_slice_from_bytes(request->request_id);
        const struct slice anchor = rpc_slice_from_bytes(request->anchor);
        struct status_call *own = MEMORY_NEW(struct status_call);
        *own = (struct status_call){.caller = kv_caller_of_call(&service->sessions.backend, call),
                                    .names_transaction = slice_equal(anchor, id)};
        access_policy_ref(own->caller.policy);
        const struct router_port port = kv_access_port(&own->caller);
        uint64_t timeout_us = kv_call_timeout_us(call);
        uint64_t deadline_us = timeout_us > 0 ? port.now_us(port.ctx) + timeout_us : 0;
        router_txn_status(&port, id, anchor, deadline_us, on_settled, own);
    }
    buf_done(&error);
}

/* ---- the service ---- */

struct txn_service *txn_service_new(const struct kv_backend *backend) {
    struct txn_service *service = MEMORY_NEW(struct txn_service);
    *service = (struct txn_service){
        .sessions.backend = {backend->loop, backend->server, backend->router,
                             .open_rows = backend->open_rows},
        .ready = true,
        .methods = {{RPC_METHOD(KV_METHOD("Transact"), RPC_ROLE_USER), .open = on_open,
                     .stream = {.place = ACCOUNT_TRANSACTION,
                                .hold_back = true,
                                .queue_bytes_max = QUEUE_BYTES_MAX}},
                    {RPC_METHOD(KV_METHOD("Status"), RPC_ROLE_USER), .unary = on_status,
                     .kind = RPC_KIND_READ}}};
    rpc_server_add(backend->server, service->methods, 2, service);
    return service;
}

struct txn_sessions *txn_service_sessions(struct txn_service *service) {
    return &service->sessions;
}

void txn_service_set_ready(struct txn_service *service, bool ready) {
    service->ready = ready;
}

void txn_service_free(struct txn_service *service) {
    ASSERT_CMP(service->sessions.count, ==, 0); /* the server was freed first */
    arena_done(&service->request_arena);
    arena_done(&service->sessions.step_arena);
    arena_done(&service->sessions.reply_arena);
    memory_free(service);
}
