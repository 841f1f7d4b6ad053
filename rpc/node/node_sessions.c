/* Sessions: the request streams of routers. A session outlives its stream as long as a worker has
 * answers for it, which then go nowhere. Each loop of the node has its own sessions. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/resources/reached.h"
#include "router/proxy.h"
#include "rpc/limits.h"
#include "rpc/link/frame.h"
#include "rpc/metrics.h"
#include "rpc/node/node_internal.h"

#define DRAIN_POLL_US 20000u
/* The rest of a session's queue is for the replies that workers are gathering. */
#define BEHIND_BYTES (RPC_STREAM_QUEUE_BYTES_DEFAULT / 4 * 3)

/* Where sessions come in on one loop. It has copies, since the node belongs to the first loop. */
struct node_door {
    const struct rpc_node *node; /* read only while the first loop waits */
    struct list_node in_node;
    struct rpc_loop *loop;
    struct range_store *store; /* NULL before start and after stop */
    struct router *proxy;      /* of this loop; NULL: forwarded writes are declined */
    uint64_t node_id;
    bool stopped;
    struct list_node sessions; /* open */
};

struct node_session {
    struct range_session base;
    struct router_peer peer;
    _Atomic uint32_t refs; /* one is the stream's, dropped by its on_close */
    struct node_door *door;
    struct rpc_stream *stream; /* counted */
    struct list_node in_door;
    struct rpc_timer drain_timer; /* from the half-close on */
};

static struct node_session *session_of(struct range_session *base) {
    return CONTAINER_OF(base, struct node_session, base);
}

static void session_retain(struct range_session *base) {
    atomic_fetch_add_explicit(&session_of(base)->refs, 1, memory_order_relaxed);
}

static void session_release(struct range_session *base) {
    struct node_session *session = session_of(base);
    uint32_t before = atomic_fetch_sub_explicit(&session->refs, 1, memory_order_acq_rel);
    ASSERT_CMP(before, >, 0);
    if (before > 1) return;
    rpc_stream_unref(session->stream);
    memory_free(session);
}

/* Worker threads. */
static void session_send(struct range_session *base, struct slice frame) {
    struct node_session *session = session_of(base);
    enum status status = rpc_frame_send(session->stream, frame);
    /* UNAVAILABLE: the router is gone, and asks again elsewhere. */
    if (status == STATUS_BUSY)
        rpc_stream_close(session->stream, RPC_RESOURCE_EXHAUSTED,
                         "the router does not read its replies: %u bytes are queued",
                         RPC_STREAM_QUEUE_BYTES_DEFAULT);
    else if (status == STATUS_TOO_LARGE)
        rpc_stream_close(session->stream, RPC_INTERNAL,
                         "a reply frame of %zu bytes cannot be sent; at most %u", frame.len,
                         RPC_MESSAGE_BYTES_MAX);
}

/* A session may exceed a client's backlog, as long as its queue and the pool have room. */
static bool session_is_behind(struct range_session *base) {
    const struct account *account = rpc_stream_account(session_of(base)->stream);
    size_t held = account_held(account, ACCOUNT_ANSWERS);
    return held > ACCOUNT_SMALL_BYTES &&
           (held >= BEHIND_BYTES || held >= account_room(account, ACCOUNT_ANSWERS));
}

static void peer_send(struct router_peer *peer, struct slice frame) {
    session_send(&CONTAINER_OF(peer, struct node_session, peer)->base, frame);
}

static void peer_retain(struct router_peer *peer) {
    session_retain(&CONTAINER_OF(peer, struct node_session, peer)->base);
}

static void peer_release(struct router_peer *peer) {
    session_release(&CONTAINER_OF(peer, struct node_session, peer)->base);
}

/* A batching proxy writes for whichever user a frame names, so it takes none from a user's session.
 */
static enum status take_forwarded(struct node_session *session, struct slice frame) {
    const struct node_door *door = session->door;
    if (!door->proxy || session->base.user.len > 0)
        return router_proxy_decline(&session->peer, frame);
    return router_proxy_receive(door->proxy, &session->peer, frame, rpc_loop_now_us(door->loop));
}

/* A router passes a denial on to its client with the text, and at once. A closed stream would only
 * make the client time out. */
static enum status deny(struct node_session *session, struct slice frame, struct slice why) {
    if (range_is_forward_frame(frame)) return router_proxy_decline(&session->peer, frame);
    struct decoder calls;
    struct slice call;
    struct buf replies = {0};
    struct range_reply reply = {.code = RANGE_REPLY_DENIED, .text = why};
    uint64_t range_id;
    enum status status = range_frame_open(frame, &calls);
    range_frame_begin(&replies);
    while (status == STATUS_OK && range_frame_next(&calls, &call)) {
        status = range_request_peek(call, &reply.call_id, &range_id);
        if (status == STATUS_OK) range_reply_encode(&replies, &reply);
    }
    if (status == STATUS_OK) session_send(&session->base, slice_from_buf(&replies));
    buf_done(&replies);
    return status;
}

/* The version is checked for each frame, because an upgrade is finalized while sessions last. */
static enum status take_frame(struct node_session *session, struct slice frame) {
    struct range_store *store = session->door->store;
    const uint32_t version = rpc_stream_peer(session->stream)->version;
    const uint32_t cluster_version = range_store_version(store);
    struct buf why = {0};
    if (rpc_handshake_check_version(version, cluster_version, &why) != STATUS_OK) {
        const enum status status = deny(session, frame, slice_from_buf(&why));
        buf_done(&why);
        return status;
    }
    /* A node that has just started cannot tell yet whether that router is too old. */
    const bool must_wait =
        cluster_version == CLUSTER_VERSION_UNKNOWN && version < CLUSTER_VERSION_NEWEST;
    if (range_is_forward_frame(frame))
        return must_wait ? router_proxy_decline(&session->peer, frame)
                         : take_forwarded(session, frame);
    if (!must_wait) return range_store_requests(store, &session->base, frame);
    range_store_refuse_frame(&session->base, frame, RPC_NODE_RETRY_AFTER_US);
    return STATUS_OK;
}

static void session_message(void *ctx, struct rpc_stream *stream, struct slice message) {
    struct node_session *session = ctx;
    struct range_store *store = session->door->store;
    struct decoder in;
    struct slice frame;
    enum status status = rpc_frame_open(message, &in) ? STATUS_OK : STATUS_CORRUPTION;
    while (store && status == STATUS_OK && rpc_frame_next(&in, &frame)) {
        status = take_frame(session, frame);
        if (status != STATUS_BUSY) continue;
        metric_add(&metric_rpc_node_request_frames_refused_total, 1);
        limit_reached(LIMIT_RANGE_REQUESTS);
        range_store_refuse_frame(&session->base, frame, RPC_NODE_RETRY_AFTER_US);
        status = STATUS_OK;
    }
    if (status == STATUS_CORRUPTION)
        rpc_stream_close(stream, RPC_INVALID_ARGUMENT,
                         "node %" PRIu64 " cannot read that request frame; is the router of "
                         "another version?",
                         session->door->node_id);
    else if (!store || status != STATUS_OK)
        rpc_stream_close(stream, RPC_UNAVAILABLE, "node %" PRIu64 " is shutting down",
                         session->door->node_id);
}

/* Workers hold references for as long as they owe answers. */
static void close_when_drained(struct rpc_timer *timer) {
    struct node_session *session = CONTAINER_OF(timer, struct node_session, drain_timer);
    struct rpc_loop *loop = session->door->loop;
    if (atomic_load(&session->refs) == 1)
        rpc_stream_close(session->stream, RPC_OK, "%s", "");
    else
        rpc_timer_start(loop, timer, rpc_loop_now_us(loop) + DRAIN_POLL_US);
}

static void session_half_closed(void *ctx, struct rpc_stream *stream) {
    struct node_session *session = ctx;
    session->drain_timer.fire = close_when_drained;
    close_when_drained(&session->drain_timer);
}

static void session_closed(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct node_session *session = ctx;
    rpc_timer_stop(session->door->loop, &session->drain_timer);
    list_remove(&session->in_door);
    metric_add(&metric_rpc_node_sessions_open, -1);
    log_debug("rpc_node_session_closed", "code=%s reason=\"%.*s\"", rpc_code_name(status->code),
              (int)status->text.len, (const char *)status->text.data);
    session_release(&session->base);
}

static const struct rpc_stream_events session_events = {.on_message = session_message,
                                                        .on_half_close = session_half_closed,
                                                        .on_close = session_closed};

static void open_session(void *ctx, struct rpc_stream *stream) {
    struct node_door *door = ctx;
    if (!door->store) {
        rpc_node_refuse(stream, door->node_id, door->stopped);
        return;
    }
    struct node_session *session = MEMORY_NEW(struct node_session);
    session->base = (struct range_session){.send = session_send,
                                           .retain = session_retain,
                                           .release = session_release,
                                           .is_behind = session_is_behind};
    session->peer = (struct router_peer){peer_send, peer_retain, peer_release};
    const struct principal *principal = rpc_stream_principal(stream); /* lives as the stream does */
    if (principal->kind == PRINCIPAL_USER) session->base.user = slice_from_text(principal->name);
    session->base.of_server =
        principal->kind == PRINCIPAL_ROUTER || principal->kind == PRINCIPAL_NODE;
    atomic_init(&session->refs, 1);
    session->door = door;
    session->stream = rpc_stream_ref(stream);
    list_push_back(&door->sessions, &session->in_door);
    metric_add(&metric_rpc_node_sessions_open, 1);
    rpc_stream_accept(stream, &session_events, session);
}

/* ---- doors ---- */

void rpc_node_serve_requests(struct rpc_node *node, struct rpc_loop *loop,
                             struct rpc_server *server) {
    static const struct rpc_method method = {
        RPC_METHOD("/flotilla.v1.Node/Requests", RPC_ROLE_REQUESTER), .open = open_session,
        .handshake = true, .stream = {.merge = true, .hold_back = true}};
    struct node_door *door = MEMORY_NEW(struct node_door);
    door->node = node;
    door->loop = loop;
    list_init(&door->sessions);
    list_push_back(&node->doors, &door->in_node);
    rpc_server_add(server, &method, 1, door);
}

void rpc_node_set_proxy(struct rpc_node *node, const struct rpc_loop *loop, struct router *router) {
    LIST_FOR_EACH (at, &node->doors) {
        struct node_door *door = CONTAINER_OF(at, struct node_door, in_node);
        if (door->loop == loop) door->proxy = router;
    }
}

static void unset_proxy(void *door) {
    ((struct node_door *)door)->proxy = NULL;
}

void rpc_node_stop_proxies(struct rpc_node *node) {
    LIST_FOR_EACH (at, &node->doors) {
        struct node_door *door = CONTAINER_OF(at, struct node_door, in_node);
        rpc_loop_call_and_wait(door->loop, unset_proxy, door);
    }
}

static void follow(void *ctx) {
    struct node_door *door = ctx;
    door->store = atomic_load(&door->node->store);
    door->node_id = door->node->identity.node_id;
    door->stopped = door->node->stopped;
    if (!door->stopped) return;
    LIST_FOR_EACH (at, &door->sessions) {
        struct node_session *session = CONTAINER_OF(at, struct node_session, in_door);
        rpc_stream_close(session->stream, RPC_UNAVAILABLE, "node %" PRIu64 " is shutting down",
                         door->node_id);
    }
}

void rpc_node_sessions_follow(struct rpc_node *node) {
    LIST_FOR_EACH (at, &node->doors) {
        struct node_door *door = CONTAINER_OF(at, struct node_door, in_node);
        rpc_loop_call_and_wait(door->loop, follow, door);
    }
}

void rpc_node_sessions_done(struct rpc_node *node) {
    for (struct list_node *at; (at = list_pop_front(&node->doors));) {
        struct node_door *door = CONTAINER_OF(at, struct node_door, in_node);
        ASSERT(list_empty(&door->sessions));
        memory_free(door);
    }
}
