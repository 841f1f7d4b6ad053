/* The services Lock and Election, for clients that have no recipes of their own. */
#include "base/memory.h"
#include "layers/etcd/lock/queue.h"
#include "layers/etcd/revision.h"

static Etcdserverpb__ResponseHeader header_of(const struct etcd_lock_call *call) {
    Etcdserverpb__ResponseHeader header = call->caller.header;
    header.revision = etcd_revision_from_ts(call->ts);
    return header;
}

static void send_message(struct etcd_lock_call *call, const ProtobufCMessage *response) {
    ASSERT(call->state == QUEUE_RUNNING);
    call->caller.io->reply(call->caller.ctx, response);
}

static void answer(struct etcd_lock_call *call, const ProtobufCMessage *response) {
    send_message(call, response);
    queue_end(call, ETCD_OK, "");
}

static void answer_header(struct etcd_lock_call *call) {
    Etcdserverpb__ResponseHeader header = header_of(call);
    Etcdserverpb__HeaderResponse response = ETCDSERVERPB__HEADER_RESPONSE__INIT;
    response.header = &header;
    answer(call, &response.base);
}

/* Invariants 1 and 3: a holder's key is at the head, and will not be withdrawn. */
static ProtobufCBinaryData held_key(const struct etcd_lock_call *call) {
    ASSERT(call->own.version > 0 && call->found.version == 0 && call->entered_ts == 0);
    return etcd_bytes(slice_from_buf(&call->own.key));
}

/* ---- locks ---- */

static void locked(struct etcd_lock_call *call) {
    Etcdserverpb__ResponseHeader header = header_of(call);
    Etcdserverpb__LockResponse response = ETCDSERVERPB__LOCK_RESPONSE__INIT;
    response.header = &header;
    response.key = held_key(call);
    answer(call, &response.base);
}

static void lock(struct etcd_lock_call *call) {
    const Etcdserverpb__LockRequest *request = call->request;
    queue_contend(call, etcd_slice(request->name), request->lease, SLICE_EMPTY, locked);
}

static void unlock(struct etcd_lock_call *call) {
    const Etcdserverpb__UnlockRequest *request = call->request;
    const struct txn_op op = {.kind = TXN_OP_DELETE, .key = etcd_slice(request->key)};
    queue_write(call, NULL, op, answer_header);
}

/* ---- candidates ---- */

static void elected(struct etcd_lock_call *call) {
    const Etcdserverpb__CampaignRequest *request = call->request;
    Etcdserverpb__LeaderKey key = ETCDSERVERPB__LEADER_KEY__INIT;
    key.name = request->name;
    key.key = held_key(call);
    key.rev = etcd_revision_from_ts(call->own.meta.create_ts);
    key.lease = request->lease;
    Etcdserverpb__ResponseHeader header = header_of(call);
    Etcdserverpb__CampaignResponse response = ETCDSERVERPB__CAMPAIGN_RESPONSE__INIT;
    response.header = &header;
    response.leader = &key;
    answer(call, &response.base);
}

static void campaign(struct etcd_lock_call *call) {
    const Etcdserverpb__CampaignRequest *request = call->request;
    queue_contend(call, etcd_slice(request->name), request->lease, etcd_slice(request->value),
                  elected);
}

/* The guard fences a former leader off, even if its lease has campaigned again. */
static void write_as_leader(struct etcd_lock_call *call, const Etcdserverpb__LeaderKey *key,
                            struct txn_op op, queue_step_fn *then) {
    if (!key) {
        queue_end(call, ETCD_UNKNOWN, "\"leader\" field must be provided");
        return;
    }
    op.key = etcd_slice(key->key);
    if (op.tracked) op.lease = key->lease;
    struct txn_guard guard = {.kind = TXN_GUARD_COMPARE,
                              .key = op.key,
                              .target = TXN_COMPARE_CREATE,
                              .relation = TXN_EQUAL,
                              .number = (int64_t)etcd_revision_to_ts(key->rev)};
    queue_write(call, &guard, op, then);
}

static void proclaimed(struct etcd_lock_call *call) {
    if (call->refused)
        queue_end(call, ETCD_UNKNOWN, "election: not leader");
    else
        answer_header(call);
}

static void proclaim(struct etcd_lock_call *call) {
    const Etcdserverpb__ProclaimRequest *request = call->request;
    const struct txn_op put = {
        .kind = TXN_OP_PUT, .tracked = true, .value = etcd_slice(request->value)};
    write_as_leader(call, request->leader, put, proclaimed);
}

static void resign(struct etcd_lock_call *call) {
    const Etcdserverpb__ResignRequest *request = call->request;
    write_as_leader(call, request->leader, (struct txn_op){.kind = TXN_OP_DELETE}, answer_header);
}

/* ---- observers ---- */

static void send_head(struct etcd_lock_call *call) {
    const struct queue_entry *head = &call->found;
    Etcdserverpb__KeyValue row = ETCDSERVERPB__KEY_VALUE__INIT;
    row.key = etcd_bytes(slice_from_buf(&head->key));
    row.value = etcd_bytes(slice_from_buf(&head->value));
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

static void leader_found(struct etcd_lock_call *call) {
    if (!call->found.version) {
        queue_end(call, ETCD_UNKNOWN, "election: no leader");
        return;
    }
    send_head(call);
    queue_end(call, ETCD_OK, "");
}

static void leader(struct etcd_lock_call *call) {
    const Etcdserverpb__LeaderRequest *request = call->request;
    queue_find_head(call, etcd_slice(request->name), leader_found);
}

static void observed(struct etcd_lock_call *call) {
    if (call->found.version && call->found.version != call->told_version) send_head(call);
    queue_wait(call);
}

static void observe(struct etcd_lock_call *call) {
    const Etcdserverpb__LeaderRequest *request = call->request;
    queue_find_head(call, etcd_slice(request->name), observed);
}

/* ---- calls ---- */

static const struct {
    const ProtobufCMessageDescriptor *type;
    queue_step_fn *begin;
} methods[] = {
    [ETCD_LOCK] = {&etcdserverpb__lock_request__descriptor, lock},
    [ETCD_UNLOCK] = {&etcdserverpb__unlock_request__descriptor, unlock},
    [ETCD_CAMPAIGN] = {&etcdserverpb__campaign_request__descriptor, campaign},
    [ETCD_PROCLAIM] = {&etcdserverpb__proclaim_request__descriptor, proclaim},
    [ETCD_RESIGN] = {&etcdserverpb__resign_request__descriptor, resign},
    [ETCD_LEADER] = {&etcdserverpb__leader_request__descriptor, leader},
    [ETCD_OBSERVE] = {&etcdserverpb__leader_request__descriptor, observe},
};

const ProtobufCMessageDescriptor *etcd_lock_request_type(enum etcd_lock_method method) {
    return methods[method].type;
}

struct etcd_lock_call *etcd_lock_open(const struct etcd_caller *caller,
                                      struct etcd_lock_lines *lines, enum etcd_lock_method method,
                                      const ProtobufCMessage *request) {
    ASSERT(request->descriptor == methods[method].type);
    struct etcd_lock_call *call = MEMORY_NEW(struct etcd_lock_call);
    call->caller = *caller;
    call->lines = lines;
    call->request = request;
    methods[method].begin(call);
    return call;
}
