#include "rpc/kv/lease_client.h"

#include "rpc/kv/amounts.h"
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
        [LEASE_HOLD_GET] = KV_METHOD("GetHold"),
        [LEASE_HOLD_EXTEND] = KV_METHOD("ExtendHold"),
    };
    return paths[op];
}

const char *kv_hold_state_name(enum lease_hold_state state) {
    static const char *const names[] = {[LEASE_HOLD_CONFIRMED] = "confirmed",
                                        [LEASE_HOLD_RELEASED] = "released",
                                        [LEASE_HOLD_LAPSED] = "lapsed",
                                        [LEASE_HOLD_OPEN] = "open",
                                        [LEASE_HOLD_GIVE_BACK_REFUSED] = "give_back_refused",
                                        [LEASE_HOLD_UNKNOWN] = "unknown"};
    return names[state];
}

const char *kv_hold_absence(enum lease_hold_state state) {
    if (state == LEASE_HOLD_CONFIRMED) return "has ended: it was confirmed";
    if (state == LEASE_HOLD_RELEASED) return "has ended: it was released";
    if (state == LEASE_HOLD_LAPSED) return "has ended: it lapsed";
    if (state == LEASE_HOLD_GIVE_BACK_REFUSED) return "has ended, but its give-back was refused";
    return "has ended, or never existed";
}

bool kv_hold_is_lost(enum lease_hold_state state) {
    return state != LEASE_HOLD_UNTOLD && state != LEASE_HOLD_OPEN && state != LEASE_HOLD_CONFIRMED;
}

const char *kv_hold_loss(enum lease_hold_state state) {
    return state == LEASE_HOLD_UNKNOWN ? "has ended, perhaps by its confirmation"
                                       : kv_hold_absence(state);
}

/* ---- requests ---- */

static Flotilla__V1__Amount **write_amounts(struct arena *arena, struct lease_amounts amounts) {
    Flotilla__V1__Amount **list = ARENA_NEW_ARRAY(arena, Flotilla__V1__Amount *, amounts.count);
    for (uint32_t i = 0; i < amounts.count; i++) {
        list[i] = KV_NEW(arena, Flotilla__V1__Amount, flotilla__v1__amount);
        list[i]->key = rpc_bytes_from_slice(amounts.items[i].key);
        kv_amount_to_proto(arena, amounts.items[i].delta, &list[i]->delta, &list[i]->wide_delta);
    }
    return list;
}

Flotilla__V1__LeaseRequest *kv_lease_to_proto(struct arena *arena,
                                              const struct lease_request *request) {
    Flotilla__V1__LeaseRequest *message =
        KV_NEW(arena, Flotilla__V1__LeaseRequest, flotilla__v1__lease_request);
    message->id = request->id;
    message->ttl_ms = request->ttl_ms;
    message->with_keys = request->with_keys;
    message->key = rpc_bytes_from_slice(request->key);
    if (request->command) {
        const struct router_request write = {
            .op = ROUTER_WRITE, .command = request->command, .once = request->once};
        Flotilla__V1__PipeCall call;
        kv_request_to_proto(arena, &write, &call);
        message->write = call.write;
    }
    message->n_on_confirm = request->step_count;
    message->on_confirm = kv_ops_to_proto(arena, request->steps, request->step_count);
    message->n_on_release = request->on_release.count;
    message->on_release =
        kv_ops_to_proto(arena, request->on_release.ops, request->on_release.count);
    message->n_on_lapse = request->on_lapse.count;
    message->on_lapse = kv_ops_to_proto(arena, request->on_lapse.ops, request->on_lapse.count);
    message->give_back_ignores_bounds = request->give_back_ignores_bounds;
    if (request->keeps_amount) message->keep_amount = kv_amount_text(arena, request->keep_amount);
    message->n_keep = request->keep.count;
    message->keep = write_amounts(arena, request->keep);
    message->n_step_amounts = request->step_amounts.count;
    message->step_amounts = write_amounts(arena, request->step_amounts);
    return message;
}

struct slice kv_lease_pack(struct arena *arena, const struct lease_request *request) {
    const ProtobufCMessage *message = &kv_lease_to_proto(arena, request)->base;
    uint8_t *bytes = arena_alloc(arena, protobuf_c_message_get_packed_size(message) + 1);
    return slice_make(bytes, protobuf_c_message_pack(message, bytes));
}

/* ---- answers ---- */

static bool read_steps(struct arena *arena, const Flotilla__V1__Lease *from, struct kv_lease *lease,
                       struct buf *error) {
    lease->step_count = from->n_on_confirm;
    lease->steps = kv_ops_from_proto(arena, from->on_confirm, from->n_on_confirm, error);
    lease->on_release.count = (uint32_t)from->n_on_release;
    lease->on_release.ops = kv_ops_from_proto(arena, from->on_release, from->n_on_release, error);
    lease->on_lapse.count = (uint32_t)from->n_on_lapse;
    lease->on_lapse.ops = kv_ops_from_proto(arena, from->on_lapse, from->n_on_lapse, error);
    return lease->steps && lease->on_release.ops && lease->on_lapse.ops;
}

static bool read_lease(struct arena *arena, const Flotilla__V1__Lease *from, struct kv_lease *lease,
                       struct buf *error) {
    *lease = (struct kv_lease){.refusal = ""};
    if (!from) return true;
    struct txn_op *adds = ARENA_NEW_ARRAY(arena, struct txn_op, from->n_give_back);
    for (size_t i = 0; i < from->n_give_back; i++) {
        const Flotilla__V1__GiveBack *add = from->give_back[i];
        adds[i] = (struct txn_op){.kind = TXN_OP_ADD,
                                  .wide = add->wide_delta[0] != 0,
                                  .give_back_if_exists = add->if_exists,
                                  .key = rpc_slice_from_bytes(add->key)};
        if (!kv_amount_from_proto(add->delta, add->wide_delta, &adds[i].delta, error)) return false;
    }
    *lease = (struct kv_lease){from->id,      from->ttl_ms,      from->left_ms,
                               from->refusal, from->n_give_back, adds};
    lease->refused_key = rpc_slice_from_bytes(from->refused_key);
    return from->n_on_confirm + from->n_on_release + from->n_on_lapse == 0 ||
           read_steps(arena, from, lease, error);
}

const struct kv_lease_answer *kv_lease_unpack(struct arena *arena, struct slice bytes,
                                              struct buf *error) {
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_response(arena, &flotilla__v1__lease_response__descriptor,
                                    arena_copy(arena, bytes), error, &message) != STATUS_OK)
        return NULL;
    return kv_lease_from_proto(arena, (const void *)message, error);
}

const struct kv_lease_answer *
kv_lease_from_proto(struct arena *arena, const Flotilla__V1__LeaseResponse *in, struct buf *error) {
    struct kv_lease_answer *answer = arena_alloc(arena, sizeof(*answer));
    *answer = (struct kv_lease_answer){.result = (enum lease_result)in->result,
                                       .key_count = in->n_keys,
                                       .list_count = in->n_list,
                                       .more = in->more,
                                       .others_left_out = in->others_left_out,
                                       .resume_id = in->resume_id,
                                       .steps_skipped = in->steps_skipped,
                                       .refused_key = rpc_slice_from_bytes(in->refused_key)};
    if (in->n_list > 0 && in->more && in->resume_id == 0) {
        buf_printf(error, CLUSTER_TOO_OLD);
        return NULL;
    }
    if ((unsigned)in->state <= LEASE_HOLD_UNKNOWN) answer->state = (enum lease_hold_state)in->state;
    if (!read_lease(arena, in->lease, &answer->lease, error)) return NULL;
    answer->keys = ARENA_NEW_ARRAY(arena, struct slice, in->n_keys);
    for (size_t i = 0; i < in->n_keys; i++)
        answer->keys[i] = rpc_slice_from_bytes(in->keys[i]);
    answer->list = ARENA_NEW_ARRAY(arena, struct kv_lease, in->n_list);
    for (size_t i = 0; i < in->n_list; i++)
        if (!read_lease(arena, in->list[i], &answer->list[i], error)) return NULL;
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
    if (reply.once) answer->once = *reply.once;
    answer->refusal = in->write->text;
    return answer;
}
