#include "rpc/kv/lease_client.h"

#include "rpc/kv/kv_messages.h"

const char *kv_lease_method(enum lease_op op) {
    static const char *const paths[] = {
        [LEASE_GRANT] = KV_METHOD("GrantLease"),
        [LEASE_KEEP_ALIVE] = KV_METHOD("RenewLease"),
        [LEASE_REVOKE] = KV_METHOD("RevokeLease"),
        [LEASE_TIME_TO_LIVE] = KV_METHOD("GetLease"),
        [LEASE_LIST] = KV_METHOD("ListLeases"),
        [LEASE_WRITE] = KV_METHOD("WriteWithLease"),
        [LEASE_HOLD_RESERVE] = KV_METHOD("ReserveHold"),
        [LEASE_HOLD_CONFIRM] = KV_METHOD("ConfirmHold"),
        [LEASE_HOLD_RELEASE] = KV_METHOD("ReleaseHold"),
        [LEASE_HOLD_LIST] = KV_METHOD("ListHolds"),
    };
    return paths[op];
}

struct slice kv_lease_pack(struct arena *arena, const struct lease_request *request) {
    Flotilla__V1__LeaseRequest message = FLOTILLA__V1__LEASE_REQUEST__INIT;
    message.id = request->id;
    message.ttl_ms = request->ttl_ms;
    message.with_keys = request->with_keys;
    if (request->command) {
        const struct router_request write = {.op = ROUTER_WRITE, .command = request->command};
        Flotilla__V1__PipeCall call;
        kv_request_to_proto(arena, &write, &call);
        message.write = call.write;
    }
    uint8_t *bytes = arena_alloc(arena, protobuf_c_message_get_packed_size(&message.base) + 1);
    return slice_make(bytes, protobuf_c_message_pack(&message.base, bytes));
}

static struct kv_lease read_lease(struct arena *arena, const Flotilla__V1__Lease *lease) {
    if (!lease) return (struct kv_lease){.refusal = ""};
    struct txn_op *adds = ARENA_NEW_ARRAY(arena, struct txn_op, lease->n_give_back);
    for (size_t i = 0; i < lease->n_give_back; i++)
        adds[i] = (struct txn_op){.kind = TXN_OP_ADD,
                                  .key = rpc_slice_from_bytes(lease->give_back[i]->key),
                                  .delta = lease->give_back[i]->delta};
    return (struct kv_lease){lease->id,      lease->ttl_ms,      lease->left_ms,
                             lease->refusal, lease->n_give_back, adds};
}

const struct kv_lease_answer *kv_lease_unpack(struct arena *arena, struct slice bytes,
                                              struct buf *error) {
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_response(arena, &flotilla__v1__lease_response__descriptor,
                                    arena_copy(arena, bytes), error, &message) != STATUS_OK)
        return NULL;
    const Flotilla__V1__LeaseResponse *in = (const void *)message;
    struct kv_lease_answer *answer = arena_alloc(arena, sizeof(*answer));
    *answer = (struct kv_lease_answer){.result = (enum lease_result)in->result,
                                       .lease = read_lease(arena, in->lease),
                                       .key_count = in->n_keys,
                                       .list_count = in->n_list,
                                       .more = in->more};
    answer->keys = ARENA_NEW_ARRAY(arena, struct slice, in->n_keys);
    for (size_t i = 0; i < in->n_keys; i++)
        answer->keys[i] = rpc_slice_from_bytes(in->keys[i]);
    answer->list = ARENA_NEW_ARRAY(arena, struct kv_lease, in->n_list);
    for (size_t i = 0; i < in->n_list; i++)
        answer->list[i] = read_lease(arena, in->list[i]);
    if (!in->write) return answer;
    Flotilla__V1__PipeReply written = FLOTILLA__V1__PIPE_REPLY__INIT;
    written.response_case = FLOTILLA__V1__PIPE_REPLY__RESPONSE_WRITE;
    written.write = in->write;
    struct router_reply reply;
    kv_reply_from_proto(arena, FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE, false, &written, &reply);
    if (reply.code != ROUTER_OK) {
        buf_assign(error, reply.text);
        return NULL;
    }
    answer->outcome = reply.outcome;
    answer->refusal = in->write->text;
    return answer;
}
