/* The services Cluster and Maintenance: what clients ask about the servers themselves. */
#include "base/codec.h"
#include "etcd/revision.h"
#include "etcd/server/call.h"

uint64_t gateway_member_id(struct slice address) {
    return checksum64(address) | 1;
}

static char *join(struct arena *arena, struct slice head, struct slice tail) {
    char *text = arena_alloc(arena, head.len + tail.len + 1);
    memcpy(text, head.data, head.len);
    memcpy(text + head.len, tail.data, tail.len);
    text[head.len + tail.len] = '\0';
    return text;
}

static Etcdserverpb__Member *member_at(struct gateway_call *call, struct slice address) {
    bool plaintext = rpc_call_principal(call->caller.call)->kind == PRINCIPAL_INSECURE;
    struct slice scheme = slice_from_text(plaintext ? "http://" : "https://");
    Etcdserverpb__Member *member = arena_alloc(&call->arena, sizeof(*member));
    etcdserverpb__member__init(member);
    member->id = gateway_member_id(address);
    member->n_clienturls = 1;
    member->clienturls = arena_alloc(&call->arena, sizeof(char *));
    member->clienturls[0] = join(&call->arena, scheme, address);
    member->name = member->clienturls[0] + scheme.len;
    return member;
}

static void serve_member_list(void *ctx, struct rpc_call *rpc, struct slice bytes) {
    struct gateway *gateway = ctx;
    struct gateway_call *call =
        gateway_call_new(gateway, rpc, &etcdserverpb__member_list_request__descriptor, bytes);
    if (!call) return;
    const char *list = gateway->config.advertise;
    if (!list[0]) list = buf_text(&gateway->address);
    Etcdserverpb__ResponseHeader header = gateway_header(gateway, 0);
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    response.header = &header;
    response.members = arena_alloc(&call->arena, strlen(list) * sizeof(void *));
    while (*list) {
        size_t len = strcspn(list, ", ");
        if (len > 0)
            response.members[response.n_members++] = member_at(call, slice_make(list, len));
        list += len > 0 ? len : 1;
    }
    gateway_reply(call, &response.base);
}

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
        {GATEWAY_METHOD("Cluster/MemberList"), .unary = serve_member_list},
        {GATEWAY_METHOD("Maintenance/Status"), .unary = serve_status},
        {GATEWAY_METHOD("Maintenance/Alarm"), .unary = serve_alarm},
        {GATEWAY_METHOD("Maintenance/Defragment"), .unary = serve_defragment},
        {GATEWAY_METHOD("Maintenance/Snapshot"), .open = refuse_snapshot},
    };
    rpc_server_add(gateway->backend.server, methods, sizeof(methods) / sizeof(methods[0]), gateway);
}
