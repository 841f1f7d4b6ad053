/* The service Lease, over range/leases/. etcd counts in seconds. */
#include <stdlib.h>

#include "base/memory.h"
#include "etcd/revision.h"
#include "etcd/server/call.h"

#define TTL_S_MIN 2      /* etcd raises a shorter one to this too */
#define RENEWALS_MAX 64U /* under way for one stream; then it is not read */

static uint64_t now_us(void *ctx) {
    const struct gateway *gateway = ctx;
    return rpc_loop_now_us(gateway->backend.loop);
}

static uint64_t draw(void *ctx) {
    struct gateway *gateway = ctx;
    return prng_next(&gateway->prng);
}

struct lease_env gateway_lease_env(struct gateway *gateway) {
    return (struct lease_env){
        .router = gateway->backend.router, .ctx = gateway, .now_us = now_us, .random = draw};
}

static void submit_as(struct gateway *gateway, struct slice user, struct lease_request request,
                      lease_done_fn *done, void *ctx) {
    const struct lease_env env = gateway_lease_env(gateway);
    const struct access_policy *policy = rpc_server_policy(gateway->backend.server);
    request.user = user;
    request.admin =
        user.len > 0 && access_allows_span(policy, user, ACCESS_ADMIN, SLICE_EMPTY, SLICE_EMPTY);
    lease_submit(&env, &request, done, ctx);
}

static Etcdserverpb__ResponseHeader header_of(const struct gateway *gateway,
                                              const struct lease_reply *reply) {
    return gateway_header(gateway, etcd_revision_from_ts(reply->ts));
}

/* ---- unary calls ---- */

static void submit(struct gateway_call *call, struct lease_request request, lease_done_fn *done) {
    request.deadline_us = call->deadline_us;
    request.account = rpc_call_account(call->caller.call);
    submit_as(call->gateway, call->caller.user, request, done, call);
}

/* True: the call has been answered with an error. */
static bool fail_unless_done(struct gateway_call *call, const struct lease_reply *reply) {
    if (reply->code != ROUTER_OK)
        gateway_fail_router(call, reply->code, reply->text);
    else if (reply->result == LEASE_EXISTS)
        gateway_fail(call, RPC_FAILED_PRECONDITION, "etcdserver: lease already exists");
    else if (reply->result != LEASE_DONE)
        gateway_fail(call, RPC_NOT_FOUND, "etcdserver: requested lease not found");
    else if (reply->more) /* etcd's answer cannot say that it is partial. */
        gateway_fail(call, RPC_RESOURCE_EXHAUSTED, "the list is too long for one answer");
    else
        return false;
    return true;
}

static void answer_grant(void *ctx, const struct lease_reply *reply) {
    struct gateway_call *call = ctx;
    if (fail_unless_done(call, reply)) return;
    Etcdserverpb__ResponseHeader header = header_of(call->gateway, reply);
    Etcdserverpb__LeaseGrantResponse response = ETCDSERVERPB__LEASE_GRANT_RESPONSE__INIT;
    response.header = &header;
    response.id = reply->lease.id;
    response.ttl = (int64_t)(reply->lease.ttl_ms / 1000);
    gateway_reply(call, &response.base);
}

static void serve_grant(void *ctx, struct rpc_call *rpc, struct slice bytes) {
    struct gateway_call *call =
        gateway_call_new(ctx, rpc, &etcdserverpb__lease_grant_request__descriptor, bytes);
    if (!call) return;
    const Etcdserverpb__LeaseGrantRequest *request = call->request;
    uint64_t ttl_s = request->ttl < TTL_S_MIN ? TTL_S_MIN : (uint64_t)request->ttl;
    if (ttl_s > LEASE_TTL_MS_MAX / 1000)
        gateway_fail(call, RPC_OUT_OF_RANGE, "etcdserver: too large lease TTL");
    else
        submit(call,
               (struct lease_request){.op = LEASE_GRANT, .id = request->id, .ttl_ms = ttl_s * 1000},
               answer_grant);
}

static void answer_revoke(void *ctx, const struct lease_reply *reply) {
    struct gateway_call *call = ctx;
    if (fail_unless_done(call, reply)) return;
    Etcdserverpb__ResponseHeader header = header_of(call->gateway, reply);
    Etcdserverpb__LeaseRevokeResponse response = ETCDSERVERPB__LEASE_REVOKE_RESPONSE__INIT;
    response.header = &header;
    gateway_reply(call, &response.base);
}

static void serve_revoke(void *ctx, struct rpc_call *rpc, struct slice bytes) {
    struct gateway_call *call =
        gateway_call_new(ctx, rpc, &etcdserverpb__lease_revoke_request__descriptor, bytes);
    if (!call) return;
    const Etcdserverpb__LeaseRevokeRequest *request = call->request;
    submit(call, (struct lease_request){.op = LEASE_REVOKE, .id = request->id}, answer_revoke);
}

static void answer_time_to_live(void *ctx, const struct lease_reply *reply) {
    struct gateway_call *call = ctx;
    bool ended = reply->code == ROUTER_OK && reply->result == LEASE_NOT_FOUND;
    if (!ended && fail_unless_done(call, reply)) return;
    Etcdserverpb__ResponseHeader header = header_of(call->gateway, reply);
    Etcdserverpb__LeaseTimeToLiveResponse response =
        ETCDSERVERPB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    response.header = &header;
    response.id = reply->lease.id;
    response.ttl = -1;
    if (!ended) {
        response.ttl = (int64_t)(reply->lease.left_ms / 1000);
        response.grantedttl = (int64_t)(reply->lease.ttl_ms / 1000);
        response.n_keys = reply->count;
        response.keys = arena_alloc(&call->arena, reply->count * sizeof(*response.keys));
        for (uint32_t i = 0; i < reply->count; i++)
            response.keys[i] = rpc_bytes_from_slice(reply->keys[i]);
    }
    gateway_reply(call, &response.base);
}

static void serve_time_to_live(void *ctx, struct rpc_call *rpc, struct slice bytes) {
    struct gateway_call *call =
        gateway_call_new(ctx, rpc, &etcdserverpb__lease_time_to_live_request__descriptor, bytes);
    if (!call) return;
    const Etcdserverpb__LeaseTimeToLiveRequest *request = call->request;
    submit(call,
           (struct lease_request){
               .op = LEASE_TIME_TO_LIVE, .id = request->id, .with_keys = request->keys},
           answer_time_to_live);
}

static int compare_ends(const void *a, const void *b) {
    const struct lease_info *left = a;
    const struct lease_info *right = b;
    if (left->left_ms != right->left_ms) return left->left_ms < right->left_ms ? -1 : 1;
    return (left->renewed_ts > right->renewed_ts) - (left->renewed_ts < right->renewed_ts);
}

/* As in etcd, the lease that ends first comes first. */
static void answer_list(void *ctx, const struct lease_reply *reply) {
    struct gateway_call *call = ctx;
    if (fail_unless_done(call, reply)) return;
    Etcdserverpb__ResponseHeader header = header_of(call->gateway, reply);
    Etcdserverpb__LeaseLeasesResponse response = ETCDSERVERPB__LEASE_LEASES_RESPONSE__INIT;
    Etcdserverpb__LeaseStatus *leases = arena_alloc(&call->arena, reply->count * sizeof(*leases));
    response.header = &header;
    response.n_leases = reply->count;
    response.leases = arena_alloc(&call->arena, reply->count * sizeof(void *));
    struct lease_info *sorted = ARENA_NEW_ARRAY(&call->arena, struct lease_info, reply->count);
    for (uint32_t i = 0; i < reply->count; i++)
        sorted[i] = reply->list[i];
    if (reply->count > 1) qsort(sorted, reply->count, sizeof(*sorted), compare_ends);
    for (uint32_t i = 0; i < reply->count; i++) {
        etcdserverpb__lease_status__init(&leases[i]);
        leases[i].id = sorted[i].id;
        response.leases[i] = &leases[i];
    }
    gateway_reply(call, &response.base);
}

static void serve_list(void *ctx, struct rpc_call *rpc, struct slice bytes) {
    struct gateway_call *call =
        gateway_call_new(ctx, rpc, &etcdserverpb__lease_leases_request__descriptor, bytes);
    if (call) submit(call, (struct lease_request){.op = LEASE_LIST}, answer_list);
}

/* ---- the stream of keep-alives ---- */

/* Lives until the stream has closed and every renewal has ended. */
struct keeper {
    struct gateway *gateway;
    struct rpc_stream *stream; /* NULL: closed */
    uint32_t renewals;         /* under way */
    bool half_closed;
    bool denied; /* a lease of another user: the stream ends once the others are answered */
};

static void close_with(const struct keeper *keeper, enum router_code code, struct slice text) {
    struct arena arena = {0};
    struct gateway_error error = gateway_error_from_router(&arena, code, text);
    rpc_stream_end(keeper->stream, error.code, error.text);
    arena_done(&arena);
}

static void settle(struct keeper *keeper) {
    if (!keeper->stream) {
        if (keeper->renewals == 0) memory_free(keeper);
    } else if (keeper->denied) {
        rpc_stream_hold(keeper->stream, true);
        if (keeper->renewals == 0) close_with(keeper, ROUTER_DENIED, SLICE_EMPTY);
    } else if (keeper->half_closed) {
        if (keeper->renewals == 0) rpc_stream_close(keeper->stream, RPC_OK, "%s", "");
    } else {
        rpc_stream_hold(keeper->stream, keeper->renewals >= RENEWALS_MAX);
    }
}

static void send_renewal(const struct keeper *keeper, const struct lease_reply *reply) {
    if (reply->code != ROUTER_OK) {
        close_with(keeper, reply->code, reply->text);
        return;
    }
    Etcdserverpb__ResponseHeader header = header_of(keeper->gateway, reply);
    Etcdserverpb__LeaseKeepAliveResponse response = ETCDSERVERPB__LEASE_KEEP_ALIVE_RESPONSE__INIT;
    response.header = &header;
    response.id = reply->lease.id;
    if (reply->result == LEASE_DONE) response.ttl = (int64_t)(reply->lease.ttl_ms / 1000);
    if (rpc_stream_send_message(keeper->stream, &response.base) != STATUS_OK)
        rpc_stream_close(keeper->stream, RPC_UNAVAILABLE, "the client does not read its answers");
}

static void renewed(void *ctx, const struct lease_reply *reply) {
    struct keeper *keeper = ctx;
    if (reply->code == ROUTER_DENIED)
        keeper->denied = true;
    else if (keeper->stream)
        send_renewal(keeper, reply);
    keeper->renewals--;
    settle(keeper);
}

static void on_message(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct keeper *keeper = ctx;
    struct arena arena = {0};
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_response(&arena, &etcdserverpb__lease_keep_alive_request__descriptor,
                                    bytes, &error, &message) == STATUS_OK) {
        const Etcdserverpb__LeaseKeepAliveRequest *request = (const void *)message;
        if (++keeper->renewals >= RENEWALS_MAX) rpc_stream_hold(stream, true);
        submit_as(keeper->gateway, kv_caller_of_stream(&keeper->gateway->backend, stream).user,
                  (struct lease_request){.op = LEASE_KEEP_ALIVE, .id = request->id}, renewed,
                  keeper);
    } else {
        rpc_stream_close(stream, RPC_INVALID_ARGUMENT, "%s", buf_text(&error));
    }
    buf_done(&error);
    arena_done(&arena);
}

static void on_half_close(void *ctx, struct rpc_stream *stream) {
    struct keeper *keeper = ctx;
    keeper->half_closed = true;
    settle(keeper);
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct keeper *keeper = ctx;
    keeper->stream = NULL;
    settle(keeper);
}

static void open_keep_alive(void *ctx, struct rpc_stream *stream) {
    static const struct rpc_stream_events events = {.on_message = on_message,
                                                    .on_half_close = on_half_close,
                                                    .on_stopping = rpc_stream_end_for_stop,
                                                    .on_close = on_close};
    struct keeper *keeper = MEMORY_NEW(struct keeper);
    *keeper = (struct keeper){.gateway = ctx, .stream = stream};
    rpc_stream_accept(stream, &events, keeper);
}

void gateway_serve_lease(struct gateway *gateway) {
    static const struct rpc_method methods[] = {
        {GATEWAY_METHOD("Lease/LeaseGrant"), .unary = serve_grant},
        {GATEWAY_METHOD("Lease/LeaseRevoke"), .unary = serve_revoke},
        {GATEWAY_METHOD("Lease/LeaseTimeToLive"), .unary = serve_time_to_live},
        {GATEWAY_METHOD("Lease/LeaseLeases"), .unary = serve_list},
        {GATEWAY_METHOD("Lease/LeaseKeepAlive"), .open = open_keep_alive,
         .stream = {.message_bytes_max = RPC_SMALL_REQUEST_BYTES_MAX, .hold_back = true}},
    };
    rpc_server_add(gateway->backend.server, methods, sizeof(methods) / sizeof(methods[0]), gateway);
}
