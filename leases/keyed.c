/* Reservations and confirmations under an idempotency key. The key's record has a label, because a
 * repeat may name another hold, or have another number of steps:
 *
 *   label  hold id u64 ‖ count of the user's guards u32 ‖ count of the user's operations u32 */
#include "leases/holds.h"

/* Stored in records. 0 is a write or a transaction. */
enum { KIND_RESERVE = 1, KIND_CONFIRM = 2 };

void lease_hold_encode_amounts(struct buf *out, const struct lease_request *request) {
    const struct lease_amounts lists[] = {request->keep, request->step_amounts};
    for (size_t list = 0; list < 2; list++) {
        encode_varint(out, lists[list].count);
        for (uint32_t i = 0; i < lists[list].count; i++) {
            encode_bytes(out, lists[list].items[i].key);
            txn_amount_encode(out, lists[list].items[i].delta);
        }
    }
    if (request->keeps_amount) txn_amount_encode(out, request->keep_amount);
}

/* What a request asks for beside its command and its steps. */
static void encode_terms(struct buf *asked, struct lease_call *call) {
    const struct lease_request *request = &call->request;
    lease_hold_encode_amounts(asked, request);
    const struct lease_timer ends = {.on_release = request->on_release,
                                     .on_lapse = request->on_lapse};
    if (!lease_timer_is_plain(&ends)) buf_append(asked, lease_timer_encode(&call->scratch, &ends));
    if (request->give_back_ignores_bounds) encode_u8(asked, 1);
    for (uint32_t i = 0; i < request->command->op_count; i++) /* a command's bytes lack this */
        if (request->command->ops[i].give_back_if_exists) encode_u32(asked, i);
}

/* Without the guards, and without the hold's id and time to live, which the reply tells. */
static uint64_t operations_of(struct lease_call *call) {
    const struct txn_command *command = call->request.command;
    struct buf asked = {0};
    encode_u64(&asked, router_once_checksum(command->ops, command->op_count));
    encode_u64(&asked, router_once_checksum(call->timer.steps, call->timer.step_count));
    encode_terms(&asked, call);
    const uint64_t checksum = checksum64(slice_from_buf(&asked)) | 1;
    buf_done(&asked);
    return checksum;
}

/* Of what was asked for, so without an id that was drawn or a timer that was read. Never 0.
 * For `same_steps`, `once` also gets the steps themselves, since checksums can be made to collide.
 */
static uint64_t fingerprint_of(struct lease_call *call, struct router_once *once) {
    const struct lease_request *request = &call->request;
    const struct txn_command steps = {.op_count = call->timer.step_count, .ops = call->timer.steps};
    struct buf asked = {0};
    encode_u64(&asked, (uint64_t)request->id);
    encode_u64(&asked, request->ttl_ms);
    encode_u64(&asked, txn_command_fingerprint_of(request->command));
    encode_u64(&asked, txn_command_fingerprint_of(&steps));
    encode_terms(&asked, call);
    uint64_t fingerprint = checksum64(slice_from_buf(&asked)) | 1;
    if (once->same_steps) {
        txn_command_encode(&asked, request->command);
        txn_command_encode(&asked, &steps);
        once->asked = arena_copy(&call->arena, slice_from_buf(&asked));
    }
    buf_done(&asked);
    return fingerprint;
}

bool lease_hold_adopt_key(struct lease_call *call, struct buf *error) {
    const struct router_once *given = call->request.once;
    const struct txn_command *command = call->request.command;
    if (!given) return true;
    if (given->scope.len > 0) {
        buf_printf(error, ROUTER_ONCE_HOLDS_TAKE_NO_SCOPE);
        return false;
    }
    if (router_once_check(given, command, error) != STATUS_OK) return false;
    struct buf label = {0};
    encode_u64(&label, (uint64_t)call->name.id);
    encode_u32(&label, command->guard_count);
    encode_u32(&label, command->op_count);
    struct router_once *once = ARENA_NEW_ARRAY(&call->arena, struct router_once, 1);
    *once = (struct router_once){.key = arena_copy(&call->arena, given->key),
                                 .result = arena_copy(&call->arena, given->result),
                                 .kind = call->request.op == LEASE_HOLD_RESERVE ? KIND_RESERVE
                                                                                : KIND_CONFIRM,
                                 .fingerprint = arena_copy(&call->arena, given->fingerprint),
                                 .same_steps = given->same_steps,
                                 .label = arena_copy(&call->arena, slice_from_buf(&label))};
    once->steps = fingerprint_of(call, once);
    if (!router_once_has_digest(once)) once->operations = operations_of(call);
    call->request.once = once;
    buf_done(&label);
    return true;
}

/* The caller of a confirmation has named its hold, and must not take another's outcome for it. */
static const struct txn_outcome reused = {.result = TXN_REFUSED_REQUEST_ID_REUSED};
static const struct router_reply of_other_hold = {.code = ROUTER_OK, .outcome = &reused};

/* From here on only the counts of the user's command are looked at, to place a refusal's index. */
const struct router_reply *lease_hold_follow_key(struct lease_call *call,
                                                 const struct router_reply *reply) {
    if (!reply->once) return reply;
    struct decoder label = decoder_make(reply->once->label);
    struct txn_command *first = ARENA_NEW_ARRAY(&call->arena, struct txn_command, 1);
    int64_t id = (int64_t)decode_u64(&label);
    *first = (struct txn_command){.guard_count = decode_u32(&label)};
    first->op_count = decode_u32(&label);
    if (!decoder_finished(&label)) return NULL;
    if (call->request.op != LEASE_HOLD_RESERVE && id != call->name.id) return &of_other_hold;
    if (reply->outcome->result == TXN_REFUSED_MISMATCH) /* it says whether the first is done */
        call->reply.text = arena_copy(&call->arena, reply->text);
    call->request.command = first;
    if (reply->once->steps_differed) call->sent = (struct txn_command){0};
    call->name.id = call->reply.lease.id = id;
    call->timer_key = lease_row_key(&call->arena, LEASE_ROW_TIMER, call->name, SLICE_EMPTY);
    call->marker_key = lease_row_key(&call->arena, LEASE_ROW_MARKER, call->name, SLICE_EMPTY);
    call->reply.once =
        (struct router_once_reply){.result = arena_copy(&call->arena, reply->once->result),
                                   .steps_differed = reply->once->steps_differed};
    return reply;
}
