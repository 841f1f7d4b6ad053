#include "rpc/kv/kv_messages.h"

#include "base/assert.h"
#include "base/printable.h"
#include "router/reply_text.h"
#include "rpc/kv/amounts.h"
#include "rpc/kv/kv_service.h"
#include "txn/reserved.h"
#include "txn/safeguards.h"

_Static_assert((int)FLOTILLA__V1__REFUSAL__REFUSAL_GUARD == (int)TXN_REFUSED_GUARD &&
                   (int)FLOTILLA__V1__REFUSAL__REFUSAL_EXISTS == (int)TXN_REFUSED_EXISTS &&
                   (int)FLOTILLA__V1__REFUSAL__REFUSAL_NOT_A_NUMBER ==
                       (int)TXN_REFUSED_NOT_A_NUMBER &&
                   (int)FLOTILLA__V1__REFUSAL__REFUSAL_OVERFLOW == (int)TXN_REFUSED_OVERFLOW &&
                   (int)FLOTILLA__V1__REFUSAL__REFUSAL_BOUND == (int)TXN_REFUSED_BOUND &&
                   (int)FLOTILLA__V1__REFUSAL__REFUSAL_REQUEST_ID_REUSED ==
                       (int)TXN_REFUSED_REQUEST_ID_REUSED,
               "refusals have the same numbers inside and outside");
_Static_assert((int)FLOTILLA__V1__REFUSAL__REFUSAL_WORK == (int)TXN_REFUSED_WORK &&
                   (int)FLOTILLA__V1__REFUSAL__REFUSAL_TOO_OLD == (int)TXN_REFUSED_TOO_OLD &&
                   (int)FLOTILLA__V1__REFUSAL__REFUSAL_MISSING == (int)TXN_REFUSED_MISSING &&
                   (int)FLOTILLA__V1__REFUSAL__REFUSAL_HOLD_ENDED == (int)TXN_RESULT_LAST,
               "refusals have the same numbers inside and outside");
_Static_assert((int)FLOTILLA__V1__READ_MODE__READ_MODE_READ_INDEX == (int)RANGE_READ_INDEX &&
                   (int)FLOTILLA__V1__READ_MODE__READ_MODE_STALE == (int)RANGE_READ_STALE &&
                   (int)FLOTILLA__V1__READ_MODE__READ_MODE_SNAPSHOT == (int)RANGE_READ_AT,
               "read modes have the same numbers inside and outside");
_Static_assert(FLOTILLA__V1__PIPE_REPLY__RESPONSE_GET == FLOTILLA__V1__PIPE_CALL__REQUEST_GET + 2 &&
                   FLOTILLA__V1__PIPE_REPLY__RESPONSE_WRITE ==
                       FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE + 2,
               "a response's field number is its request's plus two");

const struct kv_method kv_methods[KV_METHOD_COUNT] = {
    {KV_METHOD("Get"), FLOTILLA__V1__PIPE_CALL__REQUEST_GET, &flotilla__v1__get_request__descriptor,
     &flotilla__v1__get_response__descriptor},
    {KV_METHOD("BatchGet"), FLOTILLA__V1__PIPE_CALL__REQUEST_BATCH_GET,
     &flotilla__v1__batch_get_request__descriptor, &flotilla__v1__batch_get_response__descriptor},
    {KV_METHOD("Scan"), FLOTILLA__V1__PIPE_CALL__REQUEST_SCAN,
     &flotilla__v1__scan_request__descriptor, &flotilla__v1__scan_response__descriptor},
    {KV_METHOD("Put"), FLOTILLA__V1__PIPE_CALL__REQUEST_PUT, &flotilla__v1__put_request__descriptor,
     &flotilla__v1__put_response__descriptor},
    {KV_METHOD("Delete"), FLOTILLA__V1__PIPE_CALL__REQUEST_DELETE,
     &flotilla__v1__delete_request__descriptor, &flotilla__v1__delete_response__descriptor},
    {KV_METHOD("Write"), FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE,
     &flotilla__v1__write_request__descriptor, &flotilla__v1__write_response__descriptor},
};

const struct kv_method *kv_method_of(kv_request_case request_case) {
    for (size_t i = 0; i < KV_METHOD_COUNT; i++)
        if (kv_methods[i].request_case == request_case) return &kv_methods[i];
    return NULL;
}

/* ---- codes ---- */

enum rpc_code kv_code_from_router(enum router_code code) {
    switch (code) {
    case ROUTER_OK:
        return RPC_OK;
    case ROUTER_INVALID:
        return RPC_INVALID_ARGUMENT;
    case ROUTER_CROSS_RANGE:
        return RPC_UNIMPLEMENTED;
    case ROUTER_BUSY:
        return RPC_RESOURCE_EXHAUSTED;
    case ROUTER_TIMEOUT:
        return RPC_DEADLINE_EXCEEDED;
    case ROUTER_UNKNOWN:
        return RPC_UNKNOWN;
    case ROUTER_UNAVAILABLE:
        return RPC_UNAVAILABLE;
    case ROUTER_DENIED:
        return RPC_PERMISSION_DENIED;
    }
    return RPC_INTERNAL;
}

/* A write is unknown after every code that gRPC's core may give to a call under way. */
enum router_code kv_code_to_router(enum rpc_code code, bool write) {
    switch (code) {
    case RPC_OK:
        return ROUTER_OK;
    case RPC_INVALID_ARGUMENT:
    case RPC_FAILED_PRECONDITION:
        return ROUTER_INVALID;
    case RPC_UNIMPLEMENTED:
        return ROUTER_CROSS_RANGE;
    case RPC_RESOURCE_EXHAUSTED:
        return write ? ROUTER_UNKNOWN : ROUTER_BUSY;
    case RPC_PERMISSION_DENIED:
        return ROUTER_DENIED;
    case RPC_UNAUTHENTICATED: /* also of a call whose credentials end while it is under way */
        return write ? ROUTER_UNKNOWN : ROUTER_DENIED;
    case RPC_DEADLINE_EXCEEDED:
        return write ? ROUTER_UNKNOWN : ROUTER_TIMEOUT;
    default:
        return write ? ROUTER_UNKNOWN : ROUTER_UNAVAILABLE;
    }
}

/* ---- requests, at the server ---- */

static bool read_mode(Flotilla__V1__ReadMode mode, uint64_t at, uint64_t max_age_ms,
                      struct router_request *request, struct buf *error) {
    request->follower = mode == FLOTILLA__V1__READ_MODE__READ_MODE_FOLLOWER;
    if (request->follower) mode = FLOTILLA__V1__READ_MODE__READ_MODE_LINEARIZABLE;
    if ((unsigned)mode > (unsigned)RANGE_READ_AT) {
        buf_printf(error, "unknown read mode %d", (int)mode);
        return false;
    }
    request->read_mode = (enum range_read_mode)mode;
    request->max_age_ms = max_age_ms;
    if (max_age_ms > 0 && request->read_mode != RANGE_READ_STALE) {
        buf_printf(error, "max_age_ms needs READ_MODE_STALE");
        return false;
    }
    if (at == 0 && request->read_mode != RANGE_READ_AT) return true;
    if (request->read_mode != RANGE_READ_AT && request->read_mode != RANGE_READ_LINEARIZABLE) {
        buf_printf(error, "a read at a timestamp needs READ_MODE_SNAPSHOT, or no mode");
        return false;
    }
    request->read_mode = RANGE_READ_AT;
    request->at = at > 0 ? at : RANGE_AT_NOW;
    return true;
}

static void read_keys(struct arena *arena, const ProtobufCBinaryData *from, size_t count,
                      struct router_request *request) {
    struct slice *keys = count > 0 ? ARENA_NEW_ARRAY(arena, struct slice, count) : NULL;
    for (size_t i = 0; i < count; i++)
        keys[i] = rpc_slice_from_bytes(from[i]);
    request->op = ROUTER_GET;
    request->keys = keys;
    request->key_count = count < UINT32_MAX ? (uint32_t)count : UINT32_MAX;
}

_Static_assert((int)FLOTILLA__V1__CLAIM__ACTION__RELEASE == (int)RANGE_CLAIM_RELEASE,
               "actions have the same numbers inside and outside");

static bool read_claim(struct arena *arena, const Flotilla__V1__Claim *from,
                       struct router_request *request, struct buf *error) {
    if (!from) return true;
    struct range_claim *claim = arena_alloc(arena, sizeof(*claim));
    const bool is_turn = from->action == FLOTILLA__V1__CLAIM__ACTION__TAKE_TURN;
    const bool only_tries = from->action == FLOTILLA__V1__CLAIM__ACTION__TRY;
    *claim = (struct range_claim){.action = is_turn || only_tries
                                                ? RANGE_CLAIM_ACQUIRE
                                                : (enum range_claim_action)from->action,
                                  .is_turn = is_turn,
                                  .only_tries = only_tries,
                                  .holds_others = from->holds_others,
                                  .then_read = request->at == KV_CLAIM_THEN_READ,
                                  .priority = from->priority,
                                  .age = from->age,
                                  .request_id = rpc_slice_from_bytes(from->request_id)};
    request->claim = claim;
    if (range_claim_is_sound(claim)) return true;
    buf_printf(error, "a claim needs a known action, and a request id of 1 to 64 bytes");
    return false;
}

/* A page token:  version u8 ‖ as_of u64 ‖ resume key (varint length, bytes)
 * That of a transaction has a version of its own, and ends with the id of its scan, a u64. */
#define PAGE_TOKEN_VERSION 1u
#define TXN_PAGE_TOKEN_VERSION 2U

void kv_page_token_set_scan_id(struct arena *arena, ProtobufCBinaryData *token, uint64_t scan_id) {
    struct buf longer = buf_from_slice(rpc_slice_from_bytes(*token));
    ASSERT(longer.len > 0 && longer.data[0] == PAGE_TOKEN_VERSION);
    longer.data[0] = TXN_PAGE_TOKEN_VERSION;
    encode_u64(&longer, scan_id);
    *token = rpc_bytes_from_slice(arena_copy(arena, slice_from_buf(&longer)));
    buf_done(&longer);
}

uint64_t kv_page_token_scan_id(ProtobufCBinaryData token) {
    if (token.len <= sizeof(uint64_t) || token.data[0] != TXN_PAGE_TOKEN_VERSION) return 0;
    struct decoder in =
        decoder_make(slice_make(token.data + token.len - sizeof(uint64_t), sizeof(uint64_t)));
    return decode_u64(&in);
}

/* Programs hand tokens to their own users: a forged one must not show keys outside the scan. */
static bool widens_scan(const struct router_request *request, struct slice resume) {
    if (!request->reverse) return slice_compare(resume, request->start) < 0;
    return request->end.len > 0 && (resume.len == 0 || slice_compare(resume, request->end) > 0);
}

static bool read_page_token(struct slice token, struct router_request *request, struct buf *error) {
    if (token.len == 0) return true;
    struct decoder in = decoder_make(token);
    uint8_t version = decode_u8(&in);
    uint64_t as_of = decode_u64(&in);
    struct slice resume = decode_bytes(&in);
    if (version == TXN_PAGE_TOKEN_VERSION) (void)decode_u64(&in); /* its transaction reads that */
    const bool is_known = version == PAGE_TOKEN_VERSION || version == TXN_PAGE_TOKEN_VERSION;
    if (!is_known || !decoder_finished(&in) || widens_scan(request, resume)) {
        buf_printf(error, "the page_token is not the next_page_token of a page of this scan");
        return false;
    }
    *(request->reverse ? &request->end : &request->start) = resume;
    if (as_of > 0 && request->read_mode != RANGE_READ_STALE) {
        request->read_mode = RANGE_READ_AT;
        request->at = as_of;
    }
    return true;
}

static bool read_scan(const Flotilla__V1__ScanRequest *scan, struct router_request *request,
                      struct buf *error) {
    request->op = ROUTER_SCAN;
    request->start = rpc_slice_from_bytes(scan->start);
    request->end = rpc_slice_from_bytes(scan->end);
    request->per_range = scan->per_range;
    request->reverse = scan->reverse;
    request->keys_only = scan->keys_only;
    request->with_meta = scan->with_leases;
    request->row_limit = scan->row_limit;
    request->byte_limit = scan->byte_limit;
    request->may_be_undated = scan->mode == FLOTILLA__V1__READ_MODE__READ_MODE_PART;
    const Flotilla__V1__ReadMode mode =
        request->may_be_undated ? FLOTILLA__V1__READ_MODE__READ_MODE_LINEARIZABLE : scan->mode;
    return read_mode(mode, scan->at, scan->max_age_ms, request, error) &&
           read_page_token(rpc_slice_from_bytes(scan->page_token), request, error);
}

bool kv_guard_from_proto(const Flotilla__V1__Guard *from, size_t index, struct txn_guard *guard,
                         struct buf *error) {
    *guard = (struct txn_guard){.key = rpc_slice_from_bytes(from->key)};
    switch (from->condition_case) {
    case FLOTILLA__V1__GUARD__CONDITION_EXISTS:
        guard->kind = from->exists ? TXN_GUARD_EXISTS : TXN_GUARD_ABSENT;
        return true;
    case FLOTILLA__V1__GUARD__CONDITION_EQUALS:
        guard->kind = TXN_GUARD_EQUALS;
        guard->value = rpc_slice_from_bytes(from->equals);
        return true;
    case FLOTILLA__V1__GUARD__CONDITION_VERSION:
        guard->kind = TXN_GUARD_VERSION;
        guard->version = from->version;
        return true;
    case FLOTILLA__V1__GUARD__CONDITION_ANCHOR:
        guard->kind = TXN_GUARD_ANCHOR;
        guard->version = from->anchor;
        return true;
    case FLOTILLA__V1__GUARD__CONDITION_UNCHANGED:
        guard->kind = TXN_GUARD_UNCHANGED;
        guard->end = rpc_slice_from_bytes(from->unchanged->end);
        guard->version = from->unchanged->version;
        return true;
    default:
        buf_printf(error, "guard %zu has no condition", index);
        return false;
    }
}

static bool read_bound(const Flotilla__V1__Bound *bound, txn_amount none, txn_amount *ret_amount,
                       struct buf *error) {
    *ret_amount = none;
    return !bound || kv_amount_from_proto(bound->value, bound->wide_value, ret_amount, error);
}

static bool read_add(const Flotilla__V1__Add *add, struct txn_op *op, struct buf *error) {
    op->kind = TXN_OP_ADD;
    op->escrow = add->escrow;
    op->must_exist = add->must_exist;
    op->give_back_if_exists = add->give_back_if_exists;
    op->wide = add->wide_delta[0] != 0;
    op->journal = add->journal;
    op->value = rpc_slice_from_bytes(add->note);
    if (!add->journal && add->note.len > 0) {
        buf_printf(error, "a note belongs to a journal entry; ask for one");
        return false;
    }
    return kv_amount_from_proto(add->delta, add->wide_delta, &op->delta, error) &&
           read_bound(add->minimum, txn_add_least(op), &op->minimum, error) &&
           read_bound(add->maximum, txn_add_most(op), &op->maximum, error);
}

static void read_ttl(const Flotilla__V1__Operation *from, struct txn_op *op) {
    op->ttl_ms = from->ttl_ms;
    op->deadline_ms = from->expires_at_ms;
    op->keeps_ttl = from->keep_ttl;
}

static bool read_clear(const Flotilla__V1__Operation *from, struct txn_op *op, struct buf *error) {
    if (from->clear->end.len == 0 && !from->clear->to_last_key) {
        buf_printf(error, "the span has no end; to clear up to the last key, set to_last_key");
        return false;
    }
    *op = txn_clear_op(op->key, rpc_slice_from_bytes(from->clear->end));
    op->as_of = from->clear->as_of;
    read_ttl(from, op); /* it is refused */
    if (from->may_damage_ledgers) txn_op_consent(op);
    return true;
}

bool kv_op_from_proto(const Flotilla__V1__Operation *from, size_t index, struct txn_op *op,
                      struct buf *error) {
    *op = (struct txn_op){.key = rpc_slice_from_bytes(from->key)};
    read_ttl(from, op);
    if (from->may_damage_ledgers) txn_op_consent(op);
    switch (from->action_case) {
    case FLOTILLA__V1__OPERATION__ACTION_PUT:
        op->kind = TXN_OP_PUT;
        op->value = rpc_slice_from_bytes(from->put);
        return true;
    case FLOTILLA__V1__OPERATION__ACTION_INSERT:
        op->kind = TXN_OP_INSERT;
        op->value = rpc_slice_from_bytes(from->insert);
        return true;
    case FLOTILLA__V1__OPERATION__ACTION_REMOVE:
        op->kind = TXN_OP_DELETE;
        op->has_value = from->remove && from->remove->has_value;
        return true;
    case FLOTILLA__V1__OPERATION__ACTION_ADD:
        return read_add(from->add, op, error);
    case FLOTILLA__V1__OPERATION__ACTION_CLEAR:
        return read_clear(from, op, error);
    case FLOTILLA__V1__OPERATION__ACTION_MAX:
        op->kind = TXN_OP_MAX;
        op->number = from->max;
        return true;
    case FLOTILLA__V1__OPERATION__ACTION_MIN:
        op->kind = TXN_OP_MIN;
        op->number = from->min;
        return true;
    default:
        buf_printf(error, "operation %zu has no action", index);
        return false;
    }
}

struct txn_op *kv_ops_from_proto(struct arena *arena, Flotilla__V1__Operation *const *from,
                                 size_t count, struct buf *error) {
    struct txn_op *ops = ARENA_NEW_ARRAY(arena, struct txn_op, count + 1);
    for (size_t i = 0; i < count; i++)
        if (!kv_op_from_proto(from[i], i, &ops[i], error)) return NULL;
    return ops;
}

static struct txn_command *new_command(struct arena *arena, ProtobufCBinaryData request_id,
                                       size_t guards, size_t ops) {
    struct txn_command *command = arena_alloc(arena, sizeof(*command));
    *command = (struct txn_command){.request_id = rpc_slice_from_bytes(request_id),
                                    .guard_count = (uint32_t)guards,
                                    .op_count = (uint32_t)ops};
    if (guards > 0) command->guards = ARENA_NEW_ARRAY(arena, struct txn_guard, guards);
    if (ops > 0) command->ops = ARENA_NEW_ARRAY(arena, struct txn_op, ops);
    return command;
}

const struct router_once *kv_once_from_proto(struct arena *arena,
                                             const Flotilla__V1__WriteRequest *write) {
    if (!kv_write_has_once(write)) return NULL;
    struct router_once *once = arena_alloc(arena, sizeof(*once));
    *once = (struct router_once){.key = rpc_slice_from_bytes(write->idempotency_key),
                                 .result = rpc_slice_from_bytes(write->result),
                                 .fingerprint = rpc_slice_from_bytes(write->fingerprint),
                                 .same_steps = write->same_steps,
                                 .scope = rpc_slice_from_bytes(write->scope)};
    return once;
}

static bool read_hold_ends(struct arena *arena, const Flotilla__V1__WriteRequest *write,
                           struct router_request *request, struct buf *error) {
    if (write->n_hold_ends == 0) return true;
    if (write->n_hold_ends > ROUTER_HOLD_ENDS_MAX) {
        buf_printf(error, "the write ends %zu holds; the limit is %u", write->n_hold_ends,
                   ROUTER_HOLD_ENDS_MAX);
        return false;
    }
    struct router_hold_ends *ends = arena_alloc(arena, sizeof(*ends));
    *ends = (struct router_hold_ends){.count = (uint32_t)write->n_hold_ends};
    for (uint32_t i = 0; i < ends->count; i++) {
        const Flotilla__V1__HoldEnd *from = write->hold_ends[i];
        struct router_hold_end *end = &ends->items[i];
        *end = (struct router_hold_end){
            .id = from->id, .release = from->release, .keeps_amount = from->keep_amount[0] != 0};
        if (!kv_amount_from_proto(0, from->keep_amount, &end->keep_amount, error)) return false;
    }
    request->hold_ends = ends;
    return true;
}

static bool read_write(struct arena *arena, const Flotilla__V1__WriteRequest *write,
                       struct router_request *request, struct buf *error) {
    bool anchored = write->n_guards > 0 &&
                    write->guards[0]->condition_case == FLOTILLA__V1__GUARD__CONDITION_ANCHOR;
    if (write->n_guards + write->n_operations >
        (anchored ? TXN_ATTEMPT_PARTS_MAX : TXN_COMMAND_PARTS_MAX)) {
        buf_printf(error, "the write has %zu guards and operations; the limit is %u",
                   write->n_guards + write->n_operations, TXN_COMMAND_PARTS_MAX);
        return false;
    }
    if ((unsigned)write->priority > TXN_PRIORITY_HIGH) {
        buf_printf(error, "priority %d is unknown; use low, normal or high", (int)write->priority);
        return false;
    }
    request->priority = (enum txn_priority)write->priority;
    request->claim_age = write->claim_age;
    request->fallback_lease = write->fallback_lease;
    request->once = kv_once_from_proto(arena, write);
    struct txn_command *command =
        new_command(arena, write->request_id, write->n_guards, write->n_operations);
    for (size_t i = 0; i < write->n_guards; i++)
        if (!kv_guard_from_proto(write->guards[i], i, &command->guards[i], error)) return false;
    for (size_t i = 0; i < write->n_operations; i++)
        if (!kv_op_from_proto(write->operations[i], i, &command->ops[i], error)) return false;
    request->op = ROUTER_WRITE;
    request->command = command;
    return read_hold_ends(arena, write, request, error);
}

static void read_single_op(struct arena *arena, ProtobufCBinaryData request_id, struct txn_op op,
                           bool consents, struct router_request *request) {
    struct txn_command *command = new_command(arena, request_id, 0, 1);
    if (consents) txn_op_consent(&op);
    command->ops[0] = op;
    request->op = ROUTER_WRITE;
    request->command = command;
}

enum status kv_request_from_proto(struct arena *arena, const Flotilla__V1__PipeCall *call,
                                  struct router_request *ret_request, struct buf *error) {
    struct router_request request = {0};
    bool sound = true;
    switch (call->request_case) {
    case FLOTILLA__V1__PIPE_CALL__REQUEST_GET:
        read_keys(arena, &call->get->key, 1, &request);
        sound = read_mode(call->get->mode, call->get->at, call->get->max_age_ms, &request, error);
        break;
    case FLOTILLA__V1__PIPE_CALL__REQUEST_BATCH_GET:
        read_keys(arena, call->batch_get->keys, call->batch_get->n_keys, &request);
        request.per_range = call->batch_get->per_range;
        request.is_part = call->batch_get->mode == FLOTILLA__V1__READ_MODE__READ_MODE_PART;
        request.is_dated =
            request.is_part || call->batch_get->mode == FLOTILLA__V1__READ_MODE__READ_MODE_DATED;
        sound = read_mode(request.is_dated ? FLOTILLA__V1__READ_MODE__READ_MODE_LINEARIZABLE
                                           : call->batch_get->mode,
                          call->batch_get->at, call->batch_get->max_age_ms, &request, error) &&
                read_claim(arena, call->batch_get->claim, &request, error);
        break;
    case FLOTILLA__V1__PIPE_CALL__REQUEST_SCAN:
        sound = read_scan(call->scan, &request, error) &&
                read_claim(arena, call->scan->claim, &request, error);
        break;
    case FLOTILLA__V1__PIPE_CALL__REQUEST_PUT:
        read_single_op(arena, call->put->request_id,
                       (struct txn_op){.kind = TXN_OP_PUT,
                                       .key = rpc_slice_from_bytes(call->put->key),
                                       .value = rpc_slice_from_bytes(call->put->value),
                                       .ttl_ms = call->put->ttl_ms},
                       call->put->may_damage_ledgers, &request);
        break;
    case FLOTILLA__V1__PIPE_CALL__REQUEST_DELETE:
        read_single_op(
            arena, call->delete_->request_id,
            (struct txn_op){.kind = TXN_OP_DELETE, .key = rpc_slice_from_bytes(call->delete_->key)},
            call->delete_->may_damage_ledgers, &request);
        break;
    case FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE:
        sound = read_write(arena, call->write, &request, error);
        break;
    default:
        buf_printf(error, "the call has no request");
        sound = false;
    }
    if (!sound) return STATUS_INVALID;
    *ret_request = request;
    return STATUS_OK;
}

/* ---- replies, at the server ---- */

char *kv_printable(struct arena *arena, struct slice text) {
    struct buf shown = {0};
    printable_append(&shown, text);
    char *copy = memcpy(arena_alloc(arena, shown.len + 1), buf_text(&shown), shown.len + 1);
    buf_done(&shown);
    return copy;
}

static Flotilla__V1__GetResponse *write_value(struct arena *arena, const struct range_row *row) {
    Flotilla__V1__GetResponse *response =
        KV_NEW(arena, Flotilla__V1__GetResponse, flotilla__v1__get_response);
    response->found = row->version > 0;
    response->value = rpc_bytes_from_slice(row->value);
    response->version = row->version;
    response->expires_at_ms = row->meta.deadline_ms;
    return response;
}

static Flotilla__V1__BatchGetResponse *write_values(struct arena *arena,
                                                    const struct router_reply *reply) {
    Flotilla__V1__BatchGetResponse *response =
        KV_NEW(arena, Flotilla__V1__BatchGetResponse, flotilla__v1__batch_get_response);
    response->as_of = reply->as_of;
    response->since = reply->since_ts;
    response->until = reply->until_ts;
    response->n_results = reply->row_count;
    response->results = ARENA_NEW_ARRAY(arena, Flotilla__V1__GetResponse *, reply->row_count);
    for (uint32_t i = 0; i < reply->row_count; i++)
        response->results[i] = write_value(arena, &reply->rows[i]);
    return response;
}

static ProtobufCBinaryData write_page_token(struct arena *arena, const struct router_reply *reply) {
    struct buf token = {0};
    encode_u8(&token, PAGE_TOKEN_VERSION);
    encode_u64(&token, reply->as_of);
    encode_bytes(&token, reply->resume);
    struct slice kept = arena_copy(arena, slice_from_buf(&token));
    buf_done(&token);
    return rpc_bytes_from_slice(kept);
}

static Flotilla__V1__ScanResponse *write_rows(struct arena *arena,
                                              const struct router_reply *reply) {
    Flotilla__V1__ScanResponse *response =
        KV_NEW(arena, Flotilla__V1__ScanResponse, flotilla__v1__scan_response);
    response->more = reply->more;
    if (reply->more) response->resume = rpc_bytes_from_slice(reply->resume);
    if (reply->more) response->next_page_token = write_page_token(arena, reply);
    response->ranges_left = reply->ranges_left;
    response->takes_loads = reply->takes_loads;
    response->cluster_version = reply->cluster_version;
    response->as_of = reply->as_of;
    response->n_rows = reply->row_count;
    response->rows = ARENA_NEW_ARRAY(arena, Flotilla__V1__Row *, reply->row_count);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        Flotilla__V1__Row *row = KV_NEW(arena, Flotilla__V1__Row, flotilla__v1__row);
        row->key = rpc_bytes_from_slice(reply->rows[i].key);
        row->value = rpc_bytes_from_slice(reply->rows[i].value);
        row->version = reply->rows[i].version;
        row->lease = reply->rows[i].meta.lease;
        row->expires_at_ms = reply->rows[i].meta.deadline_ms;
        response->rows[i] = row;
    }
    return response;
}

static void write_numbers(struct arena *arena, const struct txn_outcome *outcome,
                          Flotilla__V1__WriteResponse *response) {
    uint32_t count = outcome->number_count, narrow = 0;
    if (count == 0) return;
    response->numbers = ARENA_NEW_ARRAY(arena, int64_t, count);
    for (; narrow < count && !txn_amount_is_wide(outcome->numbers[narrow]); narrow++)
        response->numbers[narrow] = (int64_t)outcome->numbers[narrow];
    if (narrow == count) {
        response->n_numbers = count;
        return;
    }
    response->wide_numbers = ARENA_NEW_ARRAY(arena, char *, count);
    for (; response->n_wide_numbers < count; response->n_wide_numbers++)
        response->wide_numbers[response->n_wide_numbers] =
            kv_amount_text(arena, outcome->numbers[response->n_wide_numbers]);
}

static Flotilla__V1__WriteResponse *write_outcome(struct arena *arena,
                                                  const struct router_reply *reply) {
    const struct txn_outcome *outcome = reply->outcome;
    Flotilla__V1__WriteResponse *response =
        KV_NEW(arena, Flotilla__V1__WriteResponse, flotilla__v1__write_response);
    response->refusal = (Flotilla__V1__Refusal)outcome->result;
    if (outcome->result != TXN_DONE)
        response->text = kv_printable(arena, router_refusal_text(reply));
    response->replayed = outcome->replayed;
    response->other_attempt = outcome->other_attempt;
    response->version = outcome->commit_ts;
    response->index = outcome->index;
    if (outcome->result == TXN_REFUSED_GUARD)
        response->written_key = rpc_bytes_from_slice(outcome->detail);
    kv_amount_to_proto(arena, outcome->number, &response->number, &response->wide_number);
    write_numbers(arena, outcome, response);
    return response;
}

/* `index` cannot point to the steps and give-backs of holds, so their key is named. */
static void name_hold_key(struct arena *arena, struct slice key,
                          Flotilla__V1__WriteResponse *response) {
    struct buf text = {0};
    response->hold_key = rpc_bytes_from_slice(key);
    buf_printf(&text, "%s (key ", response->text);
    buf_append(&text, key);
    buf_append_byte(&text, ')');
    response->text = kv_printable(arena, slice_from_buf(&text));
    buf_done(&text);
}

/* Put and Delete can be refused in one way only, so their answers have no place for a refusal. */
static bool write_simple(struct arena *arena, const struct txn_outcome *outcome,
                         Flotilla__V1__PipeReply *reply) {
    if (outcome->result != TXN_DONE) {
        reply->code = RPC_FAILED_PRECONDITION;
        reply->reason = FLOTILLA__V1__REASON__REASON_NOT_WRITTEN;
        reply->text = kv_printable(arena, slice_from_text(txn_result_text(outcome->result)));
        return false;
    }
    if (reply->response_case == FLOTILLA__V1__PIPE_REPLY__RESPONSE_PUT) {
        reply->put = KV_NEW(arena, Flotilla__V1__PutResponse, flotilla__v1__put_response);
        reply->put->version = outcome->commit_ts;
        reply->put->replayed = outcome->replayed;
    } else {
        reply->delete_ = KV_NEW(arena, Flotilla__V1__DeleteResponse, flotilla__v1__delete_response);
        reply->delete_->version = outcome->commit_ts;
        reply->delete_->replayed = outcome->replayed;
    }
    return true;
}

enum reason kv_reason_of(const struct router_reply *failure) {
    if (failure->reason != REASON_NONE) return failure->reason;
    return failure->code == ROUTER_UNKNOWN ? REASON_OTHER : REASON_NOT_WRITTEN;
}

static void write_failure(struct arena *arena, const struct router_reply *reply,
                          Flotilla__V1__PipeReply *ret_reply) {
    struct buf text = {0};
    buf_append(&text, reply->text);
    if (reply->code == ROUTER_BUSY)
        buf_printf(&text, " (after %u ms)", (reply->retry_after_us + 999) / 1000);
    ret_reply->code = kv_code_from_router(reply->code);
    ret_reply->text = kv_printable(arena, slice_from_buf(&text));
    ret_reply->retry_after_us = reply->retry_after_us;
    ret_reply->reason = (Flotilla__V1__Reason)kv_reason_of(reply);
    if (reply->advice_offset > 0 && reply->advice_offset < text.len)
        ret_reply->advice_offset =
            (uint32_t)strlen(kv_printable(arena, slice_make(text.data, reply->advice_offset)));
    ret_reply->anchor = rpc_bytes_from_slice(reply->anchor);
    buf_done(&text);
}

void kv_reply_to_proto(struct arena *arena, kv_request_case request_case,
                       const struct router_reply *reply, Flotilla__V1__PipeReply *ret_reply) {
    *ret_reply = (Flotilla__V1__PipeReply)FLOTILLA__V1__PIPE_REPLY__INIT;
    if (reply->code != ROUTER_OK) {
        write_failure(arena, reply, ret_reply);
        return;
    }
    bool done = true;
    ret_reply->response_case =
        (Flotilla__V1__PipeReply__ResponseCase)((int)request_case + 2); /* asserted above */
    switch (request_case) {
    case FLOTILLA__V1__PIPE_CALL__REQUEST_GET:
        ASSERT_CMP(reply->row_count, ==, 1);
        ret_reply->get = write_value(arena, &reply->rows[0]);
        ret_reply->get->as_of = reply->as_of;
        break;
    case FLOTILLA__V1__PIPE_CALL__REQUEST_BATCH_GET:
        ret_reply->batch_get = write_values(arena, reply);
        break;
    case FLOTILLA__V1__PIPE_CALL__REQUEST_SCAN:
        ret_reply->scan = write_rows(arena, reply);
        break;
    case FLOTILLA__V1__PIPE_CALL__REQUEST_PUT:
    case FLOTILLA__V1__PIPE_CALL__REQUEST_DELETE:
        done = write_simple(arena, reply->outcome, ret_reply);
        break;
    case FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE:
        ret_reply->write = write_outcome(arena, reply);
        if (reply->hold_key.len > 0) name_hold_key(arena, reply->hold_key, ret_reply->write);
        ret_reply->write->released = reply->released;
        ret_reply->write->anchor = rpc_bytes_from_slice(reply->anchor);
        if (!reply->once) break;
        ret_reply->write->result = rpc_bytes_from_slice(reply->once->result);
        ret_reply->write->steps_differed = reply->once->steps_differed;
        ret_reply->write->may_be_own = reply->once->may_be_own;
        break;
    default:
        ASSERT(!"a request that was never accepted");
    }
    if (!done) ret_reply->response_case = FLOTILLA__V1__PIPE_REPLY__RESPONSE__NOT_SET;
}
