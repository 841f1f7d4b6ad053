/* The service Maintenance: what clients ask about the servers themselves. */
#include "base/numbers.h"
#include "layers/etcd/revision.h"
#include "layers/etcd/server/members.h"

static void answer_status(void *ctx, const struct router_reply *reply) {
    struct gateway_call *call = ctx;
    if (reply->code != ROUTER_OK) {
        gateway_fail_router(call, reply->code, reply->text);
        return;
    }
    Etcdserverpb__ResponseHeader header =
        gateway_header(call->gateway, etcd_revision_from_ts(reply->as_of));
    Etcdserverpb__StatusResponse response = ETCDSERVERPB__STATUS_RESPONSE__INIT;
    response.header = &header;
    response.version = (char *)GATEWAY_ETCD_VERSION; /* The packer only reads it. */
    response.leader = header.member_id;              /* Every gateway takes writes. */
    /* etcdctl divides by the size. A difference between the two would invite a Defragment. */
    response.dbsize = response.dbsizeinuse =
        (int64_t)max_u64(gateway_members_data_bytes(call->gateway->members), 1);
    response.raftterm = header.raft_term;
    response.raftindex = response.raftappliedindex = (uint64_t)header.revision;
    gateway_reply(call, &response.base);
}

/* Only the timestamp of the read is told, so it needs no permission. */
static void serve_status(void *ctx, struct rpc_call *rpc, struct slice bytes) {
    struct gateway *gateway = ctx;
    struct gateway_call *call =
        gateway_call_new(gateway, rpc, &etcdserverpb__status_request__descriptor, bytes);
    if (!call) return;
    const struct slice key = slice_make("", 1);
    const struct router_request read = {.op = ROUTER_GET,
                                        .deadline_us = call->deadline_us,
                                        .account = rpc_call_account(rpc),
                                        .read_mode = RANGE_READ_AT,
                                        .at = RANGE_AT_NOW,
                                        .key_count = 1,
                                        .keys = &key};
    router_submit(gateway->backend.router, &read, rpc_loop_now_us(gateway->backend.loop),
                  answer_status, call);
}

static void serve_alarm(void *ctx, struct rpc_call *rpc, struct slice bytes) {
    struct gateway_call *call =
        gateway_call_new(ctx, rpc, &etcdserverpb__alarm_request__descriptor, bytes);
    if (!call) return;
    const Etcdserverpb__AlarmRequest *request = call->request;
    if (request->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE) {
        gateway_fail(call, RPC_UNIMPLEMENTED, "Flotilla has no alarms to raise");
        return;
    }
    Etcdserverpb__ResponseHeader header = gateway_header(ctx, 0);
    Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    response.header = &header;
    gateway_reply(call, &response.base);
}

/* The engine reclaims space by itself. */
static void serve_defragment(void *ctx, struct rpc_call *rpc, struct slice bytes) {
    Etcdserverpb__ResponseHeader header = gateway_header(ctx, 0);
    Etcdserverpb__DefragmentResponse response = ETCDSERVERPB__DEFRAGMENT_RESPONSE__INIT;
    response.header = &header;
    rpc_call_reply_message(rpc, &response.base);
}

static void refuse_snapshot(void *ctx, struct rpc_stream *stream) {
    rpc_stream_refuse(stream, RPC_UNIMPLEMENTED,
                      "Flotilla writes no snapshots in etcd's format; use `flotilla backup`");
}

void gateway_serve_cluster(struct gateway *gateway) {
    static const struct rpc_method methods[] = {
        {GATEWAY_METHOD("Maintenance/Status"), .unary = serve_status},
        {GATEWAY_METHOD("Maintenance/Alarm"), .unary = serve_alarm},
        {GATEWAY_METHOD("Maintenance/Defragment"), .unary = serve_defragment},
        {GATEWAY_METHOD("Maintenance/Snapshot"), .open = refuse_snapshot},
    };
    rpc_server_add(gateway->backend.server, methods, sizeof(methods) / sizeof(methods[0]), gateway);
}
