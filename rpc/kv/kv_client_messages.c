/* The client's half of kv_messages.h. */
#include "base/assert.h"
#include "rpc/kv/amounts.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/kv_service.h"

/* ---- requests ---- */

static Flotilla__V1__Guard *write_guard(struct arena *arena, const struct txn_guard *from) {
    Flotilla__V1__Guard *guard = KV_NEW(arena, Flotilla__V1__Guard, flotilla__v1__guard);
    guard->key = rpc_bytes_from_slice(from->key);
    switch (from->kind) {
    case TXN_GUARD_EXISTS:
    case TXN_GUARD_ABSENT:
        guard->condition_case = FLOTILLA__V1__GUARD__CONDITION_EXISTS;
        guard->exists = from->kind == TXN_GUARD_EXISTS;
        break;
    case TXN_GUARD_EQUALS:
        guard->condition_case = FLOTILLA__V1__GUARD__CONDITION_EQUALS;
        guard->equals = rpc_bytes_from_slice(from->value);
        break;
    case TXN_GUARD_VERSION:
        guard->condition_case = FLOTILLA__V1__GUARD__CONDITION_VERSION;
        guard->version = from->version;
        break;
    case TXN_GUARD_COMPARE:
        break; /* This API lacks it. The server refuses a guard without a condition. */
    case TXN_GUARD_ANCHOR:
        guard->condition_case = FLOTILLA__V1__GUARD__CONDITION_ANCHOR;
        guard->anchor = from->version;
        break;
    case TXN_GUARD_UNCHANGED:
        guard->condition_case = FLOTILLA__V1__GUARD__CONDITION_UNCHANGED;
        guard->unchanged = KV_NEW(arena, Flotilla__V1__Unchanged, flotilla__v1__unchanged);
        guard->unchanged->end = rpc_bytes_from_slice(from->end);
        guard->unchanged->version = from->version;
        break;
    }
    return guard;
}

static Flotilla__V1__Bound *write_bound(struct arena *arena, txn_amount value, txn_amount none) {
    if (value == none) return NULL;
    Flotilla__V1__Bound *bound = KV_NEW(arena, Flotilla__V1__Bound, flotilla__v1__bound);
    kv_amount_to_proto(arena, value, &bound->value, &bound->wide_value);
    return bound;
}

static Flotilla__V1__Add *write_add(struct arena *arena, const struct txn_op *from) {
    Flotilla__V1__Add *add = KV_NEW(arena, Flotilla__V1__Add, flotilla__v1__add);
    add->escrow = from->escrow;
    add->must_exist = from->must_exist;
    add->give_back_if_exists = from->give_back_if_exists;
    add->journal = from->journal;
    if (from->journal) add->note = rpc_bytes_from_slice(from->value);
    if (from->wide)
        add->wide_delta = kv_amount_text(arena, from->delta);
    else
        add->delta = (int64_t)from->delta;
    add->minimum = write_bound(arena, from->minimum, txn_add_least(from));
    add->maximum = write_bound(arena, from->maximum, txn_add_most(from));
    return add;
}

Flotilla__V1__Operation *kv_op_to_proto(struct arena *arena, const struct txn_op *from) {
    Flotilla__V1__Operation *op = KV_NEW(arena, Flotilla__V1__Operation, flotilla__v1__operation);
    op->key = rpc_bytes_from_slice(from->key);
    op->may_damage_ledgers = from->has_consent;
    op->ttl_ms = from->ttl_ms;
    op->expires_at_ms = from->deadline_ms;
    op->keep_ttl = from->keeps_ttl;
    switch (from->kind) {
    case TXN_OP_PUT:
        op->action_case = FLOTILLA__V1__OPERATION__ACTION_PUT;
        op->put = rpc_bytes_from_slice(from->value);
        break;
    case TXN_OP_INSERT:
        op->action_case = FLOTILLA__V1__OPERATION__ACTION_INSERT;
        op->insert = rpc_bytes_from_slice(from->value);
        break;
    case TXN_OP_DELETE:
        op->action_case = FLOTILLA__V1__OPERATION__ACTION_REMOVE;
        op->remove = KV_NEW(arena, Flotilla__V1__Remove, flotilla__v1__remove);
        op->remove->has_value = from->has_value;
        break;
    case TXN_OP_ADD:
        op->action_case = FLOTILLA__V1__OPERATION__ACTION_ADD;
        op->add = write_add(arena, from);
        break;
    case TXN_OP_CLEAR:
        op->action_case = FLOTILLA__V1__OPERATION__ACTION_CLEAR;
        op->clear = KV_NEW(arena, Flotilla__V1__Clear, flotilla__v1__clear);
        op->clear->end = rpc_bytes_from_slice(from->value);
        op->clear->as_of = from->as_of;
        break;
    case TXN_OP_MAX:
        op->action_case = FLOTILLA__V1__OPERATION__ACTION_MAX;
        op->max = from->number;
        break;
    case TXN_OP_MIN:
        op->action_case = FLOTILLA__V1__OPERATION__ACTION_MIN;
        op->min = from->number;
        break;
    }
    return op;
}

Flotilla__V1__Operation **kv_ops_to_proto(struct arena *arena, const struct txn_op *from,
                                          uint32_t count) {
    Flotilla__V1__Operation **ops = ARENA_NEW_ARRAY(arena, Flotilla__V1__Operation *, count);
    for (uint32_t i = 0; i < count; i++)
        ops[i] = kv_op_to_proto(arena, &from[i]);
    return ops;
}

Flotilla__V1__Guard **kv_guards_to_proto(struct arena *arena, const struct txn_guard *from,
                                         uint32_t count) {
    Flotilla__V1__Guard **guards = ARENA_NEW_ARRAY(arena, Flotilla__V1__Guard *, count);
    for (uint32_t i = 0; i < count; i++)
        guards[i] = write_guard(arena, &from[i]);
    return guards;
}

static Flotilla__V1__WriteRequest *write_command(struct arena *arena,
                                                 const struct txn_command *command) {
    Flotilla__V1__WriteRequest *write =
        KV_NEW(arena, Flotilla__V1__WriteRequest, flotilla__v1__write_request);
    write->request_id = rpc_bytes_from_slice(command->request_id);
    write->n_guards = command->guard_count;
    write->guards = kv_guards_to_proto(arena, command->guards, command->guard_count);
    write->n_operations = command->op_count;
    write->operations = kv_ops_to_proto(arena, command->ops, command->op_count);
    return write;
}

static void write_hold_ends(struct arena *arena, const struct router_hold_ends *ends,
                            Flotilla__V1__WriteRequest *write) {
    write->n_hold_ends = ends->count;
    write->hold_ends = ARENA_NEW_ARRAY(arena, Flotilla__V1__HoldEnd *, ends->count);
    for (uint32_t i = 0; i < ends->count; i++) {
        const struct router_hold_end *from = &ends->items[i];
        Flotilla__V1__HoldEnd *end = KV_NEW(arena, Flotilla__V1__HoldEnd, flotilla__v1__hold_end);
        end->id = from->id;
        end->release = from->release;
        if (from->keeps_amount) end->keep_amount = kv_amount_text(arena, from->keep_amount);
        write->hold_ends[i] = end;
    }
}

/* 0: the first range makes one. */
static uint64_t moment(const struct router_request *request) {
    return request->read_mode == RANGE_READ_AT && request->at != RANGE_AT_NOW ? request->at : 0;
}

static Flotilla__V1__ReadMode mode_of(const struct router_request *request) {
    if (request->may_be_undated) return FLOTILLA__V1__READ_MODE__READ_MODE_PART;
    if (request->is_dated) return FLOTILLA__V1__READ_MODE__READ_MODE_DATED;
    if (request->follower && request->at != RANGE_AT_NOW)
        return FLOTILLA__V1__READ_MODE__READ_MODE_FOLLOWER;
    return (Flotilla__V1__ReadMode)request->read_mode;
}

static Flotilla__V1__Claim *write_claim(struct arena *arena, const struct range_claim *from) {
    Flotilla__V1__Claim *claim = KV_NEW(arena, Flotilla__V1__Claim, flotilla__v1__claim);
    claim->action = (Flotilla__V1__Claim__Action)from->action;
    if (from->is_turn) claim->action = FLOTILLA__V1__CLAIM__ACTION__TAKE_TURN;
    if (from->only_tries) claim->action = FLOTILLA__V1__CLAIM__ACTION__TRY;
    claim->request_id = rpc_bytes_from_slice(from->request_id);
    claim->age = from->age;
    claim->priority = from->priority;
    claim->holds_others = from->holds_others;
    return claim;
}

static void write_get(struct arena *arena, const struct router_request *request,
                      Flotilla__V1__PipeCall *call) {
    Flotilla__V1__ReadMode mode = mode_of(request);
    uint64_t at = moment(request);
    if (request->key_count == 1 && !request->claim && !request->is_dated) {
        call->request_case = FLOTILLA__V1__PIPE_CALL__REQUEST_GET;
        call->get = KV_NEW(arena, Flotilla__V1__GetRequest, flotilla__v1__get_request);
        call->get->key = rpc_bytes_from_slice(request->keys[0]);
        call->get->mode = mode;
        call->get->at = at;
        call->get->max_age_ms = request->max_age_ms;
        return;
    }
    call->request_case = FLOTILLA__V1__PIPE_CALL__REQUEST_BATCH_GET;
    call->batch_get = KV_NEW(arena, Flotilla__V1__BatchGetRequest, flotilla__v1__batch_get_request);
    call->batch_get->mode = mode;
    if (request->claim) call->batch_get->claim = write_claim(arena, request->claim);
    call->batch_get->per_range = request->per_range;
    call->batch_get->at = request->claim && request->claim->then_read ? KV_CLAIM_THEN_READ : at;
    call->batch_get->max_age_ms = request->max_age_ms;
    call->batch_get->n_keys = request->key_count;
    call->batch_get->keys = ARENA_NEW_ARRAY(arena, ProtobufCBinaryData, request->key_count);
    for (uint32_t i = 0; i < request->key_count; i++)
        call->batch_get->keys[i] = rpc_bytes_from_slice(request->keys[i]);
}

static void write_scan(struct arena *arena, const struct router_request *request,
                       Flotilla__V1__PipeCall *call) {
    Flotilla__V1__ScanRequest *scan =
        KV_NEW(arena, Flotilla__V1__ScanRequest, flotilla__v1__scan_request);
    scan->start = rpc_bytes_from_slice(request->start);
    scan->end = rpc_bytes_from_slice(request->end);
    scan->reverse = request->reverse;
    scan->keys_only = request->keys_only;
    scan->with_leases = request->with_meta;
    scan->row_limit = request->row_limit;
    scan->byte_limit = request->byte_limit;
    scan->mode = mode_of(request);
    scan->per_range = request->per_range;
    scan->at = moment(request);
    scan->max_age_ms = request->max_age_ms;
    if (request->claim) scan->claim = write_claim(arena, request->claim);
    call->request_case = FLOTILLA__V1__PIPE_CALL__REQUEST_SCAN;
    call->scan = scan;
}

void kv_request_to_proto(struct arena *arena, const struct router_request *request,
                         Flotilla__V1__PipeCall *ret_call) {
    *ret_call = (Flotilla__V1__PipeCall)FLOTILLA__V1__PIPE_CALL__INIT;
    switch (request->op) {
    case ROUTER_GET:
        write_get(arena, request, ret_call);
        break;
    case ROUTER_SCAN:
        write_scan(arena, request, ret_call);
        break;
    case ROUTER_WRITE:
        ret_call->request_case = FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE;
        ret_call->write = write_command(arena, request->command);
        if (request->hold_ends) write_hold_ends(arena, request->hold_ends, ret_call->write);
        ret_call->write->claim_age = request->claim_age;
        ret_call->write->fallback_lease = request->fallback_lease;
        ret_call->write->priority = (Flotilla__V1__Priority)request->priority;
        if (!request->once) break;
        ret_call->write->idempotency_key = rpc_bytes_from_slice(request->once->key);
        ret_call->write->result = rpc_bytes_from_slice(request->once->result);
        ret_call->write->fingerprint = rpc_bytes_from_slice(request->once->fingerprint);
        ret_call->write->same_steps = request->once->same_steps;
        ret_call->write->scope = rpc_bytes_from_slice(request->once->scope);
        break;
    case ROUTER_TRANSFER:
    case ROUTER_CHANGE_REPLICAS:
    case ROUTER_DESCRIBE:
    case ROUTER_SPLIT:
    case ROUTER_MERGE:
    case ROUTER_WATCH:
    case ROUTER_CLOSE:
    case ROUTER_RENEW:
    case ROUTER_EXPORT:
    case ROUTER_IMPORT:
        ASSERT(!"not part of the public API");
    }
}

/* ---- replies ---- */

static struct range_row read_value(const Flotilla__V1__GetResponse *response) {
    return (struct range_row){.value = rpc_slice_from_bytes(response->value),
                              .version = response->found ? response->version : 0,
                              .meta.deadline_ms = response->expires_at_ms};
}

static void read_values(struct arena *arena, Flotilla__V1__GetResponse *const *responses,
                        size_t count, struct router_reply *reply) {
    struct range_row *rows = ARENA_NEW_ARRAY(arena, struct range_row, count);
    for (size_t i = 0; i < count; i++)
        rows[i] = read_value(responses[i]);
    reply->row_count = (uint32_t)count;
    reply->rows = rows;
}

static void read_rows(struct arena *arena, const Flotilla__V1__ScanResponse *scan,
                      struct router_reply *reply) {
    struct range_row *rows = ARENA_NEW_ARRAY(arena, struct range_row, scan->n_rows);
    for (size_t i = 0; i < scan->n_rows; i++)
        rows[i] = (struct range_row){
            .key = rpc_slice_from_bytes(scan->rows[i]->key),
            .value = rpc_slice_from_bytes(scan->rows[i]->value),
            .version = scan->rows[i]->version,
            .meta = {.lease = scan->rows[i]->lease, .deadline_ms = scan->rows[i]->expires_at_ms}};
    reply->row_count = (uint32_t)scan->n_rows;
    reply->rows = rows;
    reply->more = scan->more;
    if (scan->more) reply->resume = rpc_slice_from_bytes(scan->resume);
    reply->ranges_left = scan->ranges_left;
    reply->takes_loads = scan->takes_loads;
    reply->cluster_version = scan->cluster_version;
    reply->as_of = scan->as_of;
}

/* The results end before one that is malformed. The write's outcome stands all the same. */
static void read_numbers(struct arena *arena, const Flotilla__V1__WriteResponse *write,
                         struct txn_outcome *outcome) {
    bool wide = write->n_wide_numbers > 0;
    size_t count = wide ? write->n_wide_numbers : write->n_numbers;
    if (!kv_amount_from_proto(write->number, write->wide_number, &outcome->number, NULL)) return;
    if (count > 0) outcome->numbers = ARENA_NEW_ARRAY(arena, txn_amount, count);
    for (size_t i = 0; i < count; i++, outcome->number_count++)
        if (!kv_amount_from_proto(wide ? 0 : write->numbers[i], wide ? write->wide_numbers[i] : "",
                                  &outcome->numbers[i], NULL))
            return;
}

static void read_outcome(struct arena *arena, const Flotilla__V1__WriteResponse *write,
                         struct router_reply *reply) {
    struct txn_outcome *outcome = arena_alloc(arena, sizeof(*outcome));
    *outcome = (struct txn_outcome){.result = (enum txn_result)write->refusal,
                                    .replayed = write->replayed,
                                    .other_attempt = write->other_attempt,
                                    .commit_ts = write->version,
                                    .index = write->index};
    if (outcome->result == TXN_REFUSED_GUARD)
        outcome->detail = rpc_slice_from_bytes(write->written_key);
    read_numbers(arena, write, outcome);
    reply->outcome = outcome;
    if (outcome->result == TXN_REFUSED_MISMATCH) reply->text = slice_from_text(write->text);
    reply->released = write->released;
    reply->hold_key = rpc_slice_from_bytes(write->hold_key);
    if (write->result.len == 0 && !write->steps_differed && !write->may_be_own) return;
    struct router_once_reply *once = arena_alloc(arena, sizeof(*once));
    *once = (struct router_once_reply){.result = rpc_slice_from_bytes(write->result),
                                       .steps_differed = write->steps_differed,
                                       .may_be_own = write->may_be_own};
    reply->once = once;
}

void kv_reply_from_proto(struct arena *arena, kv_request_case request_case, bool write_unclear,
                         const Flotilla__V1__PipeReply *reply, struct router_reply *ret_reply) {
    bool write = request_case == FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE ||
                 kv_request_is_of_hold(request_case);
    *ret_reply = (struct router_reply){.text = slice_from_text(reply->text),
                                       .retry_after_us = (uint32_t)reply->retry_after_us};
    if (reply->code != RPC_OK) {
        enum rpc_code code = (enum rpc_code)reply->code;
        ret_reply->reason = (enum reason)reply->reason;
        ret_reply->advice_offset = reply->advice_offset;
        bool unclear =
            code == RPC_UNKNOWN || (write_unclear && ret_reply->reason != REASON_NOT_WRITTEN);
        ret_reply->code = kv_code_to_router(code, write && unclear);
        return;
    }
    if ((int)reply->response_case != (int)request_case + 2) {
        ret_reply->code = write ? ROUTER_UNKNOWN : ROUTER_UNAVAILABLE;
        ret_reply->text = SLICE_LITERAL("the router's answer does not match this request");
        return;
    }
    ret_reply->code = ROUTER_OK;
    switch (request_case) {
    case FLOTILLA__V1__PIPE_CALL__REQUEST_GET:
        read_values(arena, &reply->get, 1, ret_reply);
        ret_reply->as_of = reply->get->as_of;
        break;
    case FLOTILLA__V1__PIPE_CALL__REQUEST_BATCH_GET:
        read_values(arena, reply->batch_get->results, reply->batch_get->n_results, ret_reply);
        ret_reply->as_of = reply->batch_get->as_of;
        ret_reply->since_ts = reply->batch_get->since;
        ret_reply->until_ts = reply->batch_get->until;
        break;
    case FLOTILLA__V1__PIPE_CALL__REQUEST_SCAN:
        read_rows(arena, reply->scan, ret_reply);
        break;
    case FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE:
        read_outcome(arena, reply->write, ret_reply);
        break;
    default:
        ASSERT(!"the client sends no such request");
    }
}
