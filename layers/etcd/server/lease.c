/* The unary methods of the service Lease, over leases/. etcd counts in seconds. */
#include <stdlib.h>

#include "layers/etcd/revision.h"
#include "layers/etcd/server/call.h"

#define TTL_S_MIN 2 /* etcd raises a shorter one to this too */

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

static Etcdserverpb__ResponseHeader header_of(const struct gateway *gateway,
                                              const struct lease_reply *reply) {
    return gateway_header(gateway, etcd_revision_from_ts(reply->ts));
}

static void submit(struct gateway_call *call, struct lease_request request, lease_done_fn *done) {
    request.deadline_us = call->deadline_us;
    const struct lease_env env = gateway_lease_env(call->gateway);
    kv_access_submit_lease(&call->caller, &env, &request, done, call);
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

void gateway_serve_lease(struct gateway *gateway) {
    static const struct rpc_method methods[] = {
        {GATEWAY_METHOD("Lease/LeaseGrant"), .unary = serve_grant, .kind = RPC_KIND_LEASE},
        {GATEWAY_METHOD("Lease/LeaseRevoke"), .unary = serve_revoke, .kind = RPC_KIND_LEASE},
        {GATEWAY_METHOD("Lease/LeaseTimeToLive"), .unary = serve_time_to_live,
         .kind = RPC_KIND_READ},
        {GATEWAY_METHOD("Lease/LeaseLeases"), .unary = serve_list, .kind = RPC_KIND_SCAN},
    };
    rpc_server_add(gateway->backend.server, methods, sizeof(methods) / sizeof(methods[0]), gateway);
}
