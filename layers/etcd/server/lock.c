/* The services Lock and Election, over etcd/lock/. Every call is served as a stream, because only a
 * stream learns that its client has given up. */
#include "layers/etcd/lock/lock.h"

#include "base/memory.h"
#include "layers/etcd/server/call.h"
#include "rpc/activity/table.h"
#include "rpc/grpc/server/stream_token.h"
#include "rpc/grpc/server/timing.h"

#define RECHECK_US 1000000U /* of the permissions of a call that waits */

struct client {
    struct gateway *gateway;
    struct rpc_stream *stream; /* open as long as this lives */
    enum etcd_lock_method method;
    struct arena arena;          /* holds the request */
    struct etcd_lock_call *call; /* NULL until the request has come */
    struct rpc_timer timer, recheck_timer;
    struct rpc_activity activity; /* of a call that waits */
    struct rpc_timing timing;     /* from its request on */
};

static uint64_t now_us(void *ctx) {
    const struct client *client = ctx;
    return rpc_loop_now_us(client->gateway->backend.loop);
}

static void close_with(struct client *client, enum rpc_code code, const char *text) {
    rpc_timing_end(&client->timing, rpc_outcome_from_code(code), rpc_stream_account(client->stream),
                   now_us(client));
    rpc_stream_close(client->stream, code, "%s", text);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    const struct client *client = ctx;
    const struct kv_caller caller = kv_caller_of_stream(&client->gateway->backend, client->stream);
    kv_access_submit(&caller, request, done, done_ctx);
}

static void reply(void *ctx, const ProtobufCMessage *response) {
    const struct client *client = ctx;
    if (rpc_stream_send_message(client->stream, response) != STATUS_OK)
        rpc_stream_close(client->stream, RPC_UNAVAILABLE, "the client does not read its answers");
}

static void end(void *ctx, enum etcd_code code, const char *text) {
    close_with(ctx, (enum rpc_code)code, text);
}

static void fail_router(void *ctx, enum router_code code, struct slice text) {
    struct client *client = ctx;
    const struct gateway_error error = gateway_error_from_router(&client->arena, code, text);
    close_with(client, error.code, error.text);
}

static void wake_at(void *ctx, uint64_t at_us) {
    struct client *client = ctx;
    rpc_timer_start(client->gateway->backend.loop, &client->timer, at_us);
}

static void on_timer(struct rpc_timer *timer) {
    etcd_lock_turn(CONTAINER_OF(timer, struct client, timer)->call);
}

/* While this gateway has no policy, the call goes on. */
static bool is_denied(const struct kv_caller *caller, const struct etcd_lock_keys *keys) {
    struct txn_op put = {.kind = TXN_OP_PUT, .tracked = true, .key = keys->own};
    const struct txn_command entry = {.op_count = 1, .ops = &put};
    struct buf error = {0};
    enum router_code code = kv_access_check_watch(caller, &keys->queue, 1, &error);
    if (code == ROUTER_OK && keys->own.len > 0)
        code = kv_access_check_permissions(caller, &entry, &error);
    buf_done(&error);
    return code == ROUTER_DENIED;
}

static void recheck_later(struct client *client) {
    rpc_timer_start(client->gateway->backend.loop, &client->recheck_timer,
                    now_us(client) + RECHECK_US);
}

static void recheck(struct rpc_timer *timer) {
    struct client *client = CONTAINER_OF(timer, struct client, recheck_timer);
    const struct kv_caller caller = kv_caller_of_stream(&client->gateway->backend, client->stream);
    const struct etcd_lock_keys keys = etcd_lock_keys(client->call);
    if (caller.user.len == 0 || keys.queue.start.len == 0) return;
    if (is_denied(&caller, &keys))
        fail_router(client, ROUTER_DENIED, SLICE_EMPTY);
    else
        recheck_later(client);
}

/* The other methods wait by design. */
static struct rpc_timing timing_of(enum etcd_lock_method method, uint64_t arrived_us) {
    if (method == ETCD_UNLOCK) return (struct rpc_timing){RPC_KIND_WRITE, "Unlock", arrived_us};
    if (method == ETCD_PROCLAIM) return (struct rpc_timing){RPC_KIND_WRITE, "Proclaim", arrived_us};
    if (method == ETCD_RESIGN) return (struct rpc_timing){RPC_KIND_WRITE, "Resign", arrived_us};
    if (method == ETCD_LEADER) return (struct rpc_timing){RPC_KIND_READ, "Leader", arrived_us};
    return (struct rpc_timing){RPC_KIND_UNTIMED};
}

static void look(const struct rpc_activity *activity, struct rpc_activity_view *view) {
    const struct client *client = CONTAINER_OF(activity, struct client, activity);
    const struct router_interval queue = etcd_lock_keys(client->call).queue;
    view->state = client->method == ETCD_OBSERVE ? RPC_ACTIVITY_ACTIVE : RPC_ACTIVITY_WAITING;
    if (queue.start.len > 0)
        rpc_activity_view_add(view, (struct rpc_activity_key){queue.start, queue.end, true});
}

static void end_for_operator(struct rpc_activity *activity) {
    rpc_activity_end_stream(activity, CONTAINER_OF(activity, struct client, activity)->stream);
}

static void list_if_it_waits(struct client *client) {
    static const struct rpc_activity_type lock = {RPC_ACTIVITY_LOCK, .look = look,
                                                  .end = end_for_operator};
    static const struct rpc_activity_type watch = {RPC_ACTIVITY_WATCH, .look = look,
                                                   .end = end_for_operator};
    const enum etcd_lock_method method = client->method;
    if (method == ETCD_LOCK || method == ETCD_CAMPAIGN || method == ETCD_OBSERVE)
        rpc_activity_enter(&client->activity, method == ETCD_OBSERVE ? &watch : &lock, 0,
                           client->gateway->backend.loop, client->stream);
}

/* Not before the request has come, or a client could keep a stream to write with later. */
static void begin(struct client *client, const struct etcd_caller *caller,
                  const ProtobufCMessage *request) {
    rpc_stream_outlive_token(client->stream);
    client->call = etcd_lock_open(caller, &client->gateway->lines, client->method, request);
    list_if_it_waits(client);
    client->recheck_timer.fire = recheck;
    recheck_later(client);
}

static void on_message(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    static const struct etcd_io io = {now_us, submit, reply, end, fail_router, .wake_at = wake_at};
    struct client *client = ctx;
    const struct etcd_caller caller = gateway_caller(client->gateway, &io, client);
    struct buf error = {0};
    ProtobufCMessage *request = NULL;
    if (!client->call) client->timing = timing_of(client->method, now_us(client));
    if (client->call)
        end(client, ETCD_INVALID_ARGUMENT, "this method takes only one message");
    else if (rpc_message_unpack_response(&client->arena, etcd_lock_request_type(client->method),
                                         bytes, &error, &request) != STATUS_OK)
        fail_router(client, ROUTER_INVALID, slice_from_buf(&error));
    else
        begin(client, &caller, request);
    buf_done(&error);
}

static void on_half_close(void *ctx, struct rpc_stream *stream) {
    struct client *client = ctx;
    if (!client->call) end(client, ETCD_INVALID_ARGUMENT, "no request was sent");
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct client *client = ctx;
    rpc_timing_end(&client->timing, RPC_OUTCOME_FAILED, rpc_stream_account(stream), now_us(client));
    rpc_activity_leave(&client->activity);
    etcd_lock_close(client->call);
    rpc_timer_stop(client->gateway->backend.loop, &client->timer);
    rpc_timer_stop(client->gateway->backend.loop, &client->recheck_timer);
    arena_done(&client->arena);
    memory_free(client);
}

static void on_open(struct gateway *gateway, struct rpc_stream *stream,
                    enum etcd_lock_method method) {
    static const struct rpc_stream_events events = {.on_message = on_message,
                                                    .on_half_close = on_half_close,
                                                    .on_stopping = rpc_stream_end_for_stop,
                                                    .on_close = on_close};
    struct client *client = MEMORY_NEW(struct client);
    *client = (struct client){
        .gateway = gateway, .method = method, .stream = stream, .timer.fire = on_timer};
    rpc_stream_accept(stream, &events, client);
}

/* path, method, place. Calls that wait must not take the places of those that end their wait. */
#define METHODS(X)                                         \
    X("/v3lockpb.Lock/Lock", LOCK, WATCH)                  \
    X("/v3lockpb.Lock/Unlock", UNLOCK, STREAM)             \
    X("/v3electionpb.Election/Campaign", CAMPAIGN, WATCH)  \
    X("/v3electionpb.Election/Proclaim", PROCLAIM, STREAM) \
    X("/v3electionpb.Election/Resign", RESIGN, STREAM)     \
    X("/v3electionpb.Election/Leader", LEADER, STREAM)     \
    X("/v3electionpb.Election/Observe", OBSERVE, WATCH)

#define OPEN(path, method, kind)                                      \
    static void open_##method(void *ctx, struct rpc_stream *stream) { \
        on_open(ctx, stream, ETCD_##method);                          \
    }
METHODS(OPEN)

/* A request is small, since it is kept for as long as its call waits. */
#define ROW(path, method, kind)                              \
    {RPC_METHOD(path, RPC_ROLE_USER), .open = open_##method, \
     .stream = {.message_bytes_max = RPC_SMALL_REQUEST_BYTES_MAX, .place = ACCOUNT_##kind}},

void gateway_serve_election(struct gateway *gateway) {
    static const struct rpc_method methods[] = {METHODS(ROW)};
    gateway->lines.bytes_max = ETCD_LOCK_LINES_BYTES;
    rpc_server_add(gateway->backend.server, methods, sizeof(methods) / sizeof(methods[0]), gateway);
}
