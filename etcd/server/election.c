/* The services Lock and Election, for clients that have no recipes of their own. */
#include "etcd/revision.h"
#include "etcd/server/queue.h"

static Etcdserverpb__ResponseHeader header_of(const struct queue_call *call) {
    return gateway_header(call->gateway, etcd_revision_from_ts(call->ts));
}

static void send_message(struct queue_call *call, const ProtobufCMessage *response) {
    if (rpc_stream_send_message(call->stream, response) != STATUS_OK)
        rpc_stream_close(call->stream, RPC_UNAVAILABLE, "the client does not read its answers");
}

static void answer(struct queue_call *call, const ProtobufCMessage *response) {
    send_message(call, response);
    rpc_stream_close(call->stream, RPC_OK, "%s", "");
}

static void answer_header(struct queue_call *call) {
    Etcdserverpb__ResponseHeader header = header_of(call);
    Etcdserverpb__HeaderResponse response = ETCDSERVERPB__HEADER_RESPONSE__INIT;
    response.header = &header;
    answer(call, &response.base);
}

/* ---- locks ---- */

static void locked(struct queue_call *call) {
    Etcdserverpb__ResponseHeader header = header_of(call);
    Etcdserverpb__LockResponse response = ETCDSERVERPB__LOCK_RESPONSE__INIT;
    response.header = &header;
    response.key = rpc_bytes_from_slice(slice_from_buf(&call->own.key));
    answer(call, &response.base);
}

static void lock(struct queue_call *call) {
    const Etcdserverpb__LockRequest *request = call->request;
    queue_contend(call, rpc_slice_from_bytes(request->name), request->lease, SLICE_EMPTY, locked);
}

static void unlock(struct queue_call *call) {
    const Etcdserverpb__UnlockRequest *request = call->request;
    const struct txn_op op = {.kind = TXN_OP_DELETE, .key = rpc_slice_from_bytes(request->key)};
    queue_write(call, NULL, op, answer_header);
}

/* ---- candidates ---- */

static void elected(struct queue_call *call) {
    const Etcdserverpb__CampaignRequest *request = call->request;
    Etcdserverpb__LeaderKey key = ETCDSERVERPB__LEADER_KEY__INIT;
    key.name = request->name;
    key.key = rpc_bytes_from_slice(slice_from_buf(&call->own.key));
    key.rev = etcd_revision_from_ts(call->own.meta.create_ts);
    key.lease = request->lease;
    Etcdserverpb__ResponseHeader header = header_of(call);
    Etcdserverpb__CampaignResponse response = ETCDSERVERPB__CAMPAIGN_RESPONSE__INIT;
    response.header = &header;
    response.leader = &key;
    answer(call, &response.base);
}

static void campaign(struct queue_call *call) {
    const Etcdserverpb__CampaignRequest *request = call->request;
    queue_contend(call, rpc_slice_from_bytes(request->name), request->lease,
                  rpc_slice_from_bytes(request->value), elected);
}

/* The guard fences a former leader off, even if its lease has campaigned again. */
static void write_as_leader(struct queue_call *call, const Etcdserverpb__LeaderKey *key,
                            struct txn_op op, queue_step_fn *then) {
    if (!key) {
        rpc_stream_close(call->stream, RPC_UNKNOWN, "\"leader\" field must be provided");
        return;
    }
    op.key = rpc_slice_from_bytes(key->key);
    if (op.tracked) op.lease = key->lease;
    struct txn_guard guard = {.kind = TXN_GUARD_COMPARE,
                              .key = op.key,
                              .target = TXN_COMPARE_CREATE,
                              .relation = TXN_EQUAL,
                              .number = (int64_t)etcd_revision_to_ts(key->rev)};
    queue_write(call, &guard, op, then);
}

static void proclaimed(struct queue_call *call) {
    if (call->refused)
        rpc_stream_close(call->stream, RPC_UNKNOWN, "election: not leader");
    else
        answer_header(call);
}

static void proclaim(struct queue_call *call) {
    const Etcdserverpb__ProclaimRequest *request = call->request;
    const struct txn_op put = {
        .kind = TXN_OP_PUT, .tracked = true, .value = rpc_slice_from_bytes(request->value)};
    write_as_leader(call, request->leader, put, proclaimed);
}

static void resign(struct queue_call *call) {
    const Etcdserverpb__ResignRequest *request = call->request;
    write_as_leader(call, request->leader, (struct txn_op){.kind = TXN_OP_DELETE}, answer_header);
}

/* ---- observers ---- */

static void send_head(struct queue_call *call) {
    const struct queue_entry *head = &call->found;
    Etcdserverpb__KeyValue row = ETCDSERVERPB__KEY_VALUE__INIT;
    row.key = rpc_bytes_from_slice(slice_from_buf(&head->key));
    row.value = rpc_bytes_from_slice(slice_from_buf(&head->value));
    row.create_revision = etcd_revision_from_ts(head->meta.create_ts);
    row.mod_revision = etcd_revision_from_ts(head->version);
    row.version = (int64_t)head->meta.count;
    row.lease = head->meta.lease;
    Etcdserverpb__ResponseHeader header = header_of(call);
    Etcdserverpb__LeaderResponse response = ETCDSERVERPB__LEADER_RESPONSE__INIT;
    response.header = &header;
    response.kv = &row;
    send_message(call, &response.base);
    call->told_version = head->version;
}

static void leader_found(struct queue_call *call) {
    if (!call->found.version) {
        rpc_stream_close(call->stream, RPC_UNKNOWN, "election: no leader");
        return;
    }
    send_head(call);
    rpc_stream_close(call->stream, RPC_OK, "%s", "");
}

static void leader(struct queue_call *call) {
    const Etcdserverpb__LeaderRequest *request = call->request;
    queue_find_head(call, rpc_slice_from_bytes(request->name), leader_found);
}

static void observed(struct queue_call *call) {
    if (call->found.version && call->found.version != call->told_version) send_head(call);
    queue_wait(call);
}

static void observe(struct queue_call *call) {
    const Etcdserverpb__LeaderRequest *request = call->request;
    queue_find_head(call, rpc_slice_from_bytes(request->name), observed);
}

/* path, first step, request, place. Calls that wait must not take the places of those that would
 * end their wait. */
#define METHODS(X)                                                   \
    X("/v3lockpb.Lock/Lock", lock, lock, WATCH)                      \
    X("/v3lockpb.Lock/Unlock", unlock, unlock, STREAM)               \
    X("/v3electionpb.Election/Campaign", campaign, campaign, WATCH)  \
    X("/v3electionpb.Election/Proclaim", proclaim, proclaim, STREAM) \
    X("/v3electionpb.Election/Resign", resign, resign, STREAM)       \
    X("/v3electionpb.Election/Leader", leader, leader, STREAM)       \
    X("/v3electionpb.Election/Observe", observe, leader, WATCH)

#define OPEN(path, step, type, kind)                                                            \
    static void open_##step(void *ctx, struct rpc_stream *stream) {                             \
        static const struct queue_method method = {&etcdserverpb__##type##_request__descriptor, \
                                                   step};                                       \
        queue_open(ctx, stream, &method);                                                       \
    }
METHODS(OPEN)

/* A request is small, since it is kept for as long as its call waits. */
#define ROW(path, step, type, kind)                        \
    {RPC_METHOD(path, RPC_ROLE_USER), .open = open_##step, \
     .stream = {.message_bytes_max = RPC_SMALL_REQUEST_BYTES_MAX, .place = ACCOUNT_##kind}},

void gateway_serve_election(struct gateway *gateway) {
    static const struct rpc_method methods[] = {METHODS(ROW)};
    rpc_server_add(gateway->backend.server, methods, sizeof(methods) / sizeof(methods[0]), gateway);
}
