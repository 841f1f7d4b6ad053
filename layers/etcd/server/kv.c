/* The service KV, over etcd/kv/. */
#include "layers/etcd/server/answers.h"
#include "layers/etcd/server/watch.h"
#include "rpc/grpc/server/timing.h"

static uint64_t now_us(void *ctx) {
    const struct gateway_call *call = ctx;
    return rpc_loop_now_us(call->gateway->backend.loop);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    const struct gateway_call *call = ctx;
    kv_access_submit(&call->caller, request, done, done_ctx);
}

static void reply(void *ctx, const ProtobufCMessage *response) {
    gateway_reply(ctx, response);
}

static void end(void *ctx, enum etcd_code code, const char *text) {
    gateway_fail(ctx, (enum rpc_code)code, text);
}

static void fail_router(void *ctx, enum router_code code, struct slice text) {
    gateway_fail_router(ctx, code, text);
}

static enum router_code check_read(void *ctx, const struct router_interval *interval,
                                   struct buf *error) {
    const struct gateway_call *call = ctx;
    return kv_access_check_watch(&call->caller, interval, 1, error);
}

static void note_read(void *ctx, struct slice key, int64_t revision) {
    const struct gateway_call *call = ctx;
    gateway_watches_note_read(call->gateway->watches, key, revision);
}

static bool may_write(void *ctx, const struct router_interval *interval) {
    const struct gateway_call *call = ctx;
    return kv_access_may_write(&call->caller, interval);
}

/* Compact hides the history of every user's keys. False: the call has been refused. */
static bool admit_compaction(struct gateway_call *call) {
    struct buf error = {0};
    enum router_code code = kv_access_check_all_keys(&call->caller, &error);
    if (code != ROUTER_OK) gateway_fail_router(call, code, slice_from_buf(&error));
    buf_done(&error);
    return code == ROUTER_OK;
}

static bool is_scan(const ProtobufCMessage *request) {
    return request->descriptor == &etcdserverpb__range_request__descriptor &&
           ((const Etcdserverpb__RangeRequest *)(const void *)request)->range_end.len > 0;
}

static void serve(struct gateway *gateway, struct rpc_call *rpc,
                  const ProtobufCMessageDescriptor *type, struct slice bytes) {
    static const struct etcd_io io = {now_us,      submit,     reply,     end,
                                      fail_router, check_read, note_read, NULL};
    struct gateway_call *call = gateway_call_new(gateway, rpc, type, bytes);
    if (!call) return;
    if (is_scan(call->request)) rpc_call_set_kind(rpc, RPC_KIND_SCAN);
    const struct etcd_kv_limits limits = {.txn_ops_max = gateway->config.txn_ops_max,
                                          .deletes_in_portions =
                                              gateway->config.deletes_in_portions};
    if (type == &etcdserverpb__compaction_request__descriptor && !admit_compaction(call)) return;
    gateway_run_kv(call, (struct etcd_kv_call){.caller = gateway_caller(gateway, &io, call),
                                               .counts = gateway->counts,
                                               .account = rpc_call_account(rpc),
                                               .deadline_us = call->deadline_us,
                                               .limits = limits,
                                               .may_write = may_write,
                                               .request = call->request});
}

#define SERVE(type)                                                                 \
    static void serve_##type(void *ctx, struct rpc_call *rpc, struct slice bytes) { \
        serve(ctx, rpc, &etcdserverpb__##type##_request__descriptor, bytes);        \
    }
SERVE(range)
SERVE(put)
SERVE(delete_range)
SERVE(txn)
SERVE(compaction)

void gateway_serve_kv(struct gateway *gateway) {
    static const struct rpc_method methods[] = {
        {GATEWAY_METHOD("KV/Range"), .unary = serve_range, .kind = RPC_KIND_READ},
        {GATEWAY_METHOD("KV/Put"), .unary = serve_put, .kind = RPC_KIND_WRITE},
        {GATEWAY_METHOD("KV/DeleteRange"), .unary = serve_delete_range, .kind = RPC_KIND_WRITE},
        {GATEWAY_METHOD("KV/Txn"), .unary = serve_txn, .kind = RPC_KIND_WRITE},
        {GATEWAY_METHOD("KV/Compact"), .unary = serve_compaction, .kind = RPC_KIND_BULK},
    };
    rpc_server_add(gateway->backend.server, methods, sizeof(methods) / sizeof(methods[0]), gateway);
}
