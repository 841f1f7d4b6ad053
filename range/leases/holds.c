/* Holds. A confirmation and a give-back each delete the rows that the other is guarded by, so
 * exactly one of them commits. The commands that reserve and confirm depend on the request alone,
 * so that a repeated request finds its record. */
#include "range/leases/call.h"

#include "base/assert.h"

static void answer_outcome(struct lease_call *call, const struct txn_outcome *outcome) {
    bool done = outcome->result == TXN_DONE;
    call->reply.outcome = outcome;
    call->reply.ts = done ? outcome->commit_ts : 0;
    lease_call_answer(call, done ? LEASE_DONE : LEASE_REFUSED);
}

static void written(struct lease_call *call, const struct router_reply *reply) {
    const struct txn_outcome *outcome = reply->outcome;
    if (outcome->result == TXN_REFUSED_GUARD &&
        outcome->index >= call->request.command->guard_count)
        lease_call_answer(call,
                          call->request.op == LEASE_HOLD_RESERVE ? LEASE_EXISTS : LEASE_NOT_FOUND);
    else
        answer_outcome(call, outcome);
}

/* Only the bound that the give-back moves towards can be a reason to refuse it. */
static struct txn_op undo(const struct txn_op *add) {
    return (struct txn_op){.kind = TXN_OP_ADD,
                           .key = add->key,
                           .delta = -add->delta,
                           .minimum = add->delta > 0 ? add->minimum : INT64_MIN,
                           .maximum = add->delta < 0 ? add->maximum : INT64_MAX};
}

static void reserve(struct lease_call *call) {
    struct txn_command command = *call->request.command;
    struct txn_op adds[LEASE_HOLD_ADDS_MAX];
    struct lease_timer timer = {
        .ttl_ms = call->request.ttl_ms, .owner = call->request.user, .adds = adds};
    bool fits = true;
    for (uint32_t i = command.op_count; fits && i-- > 0;) {
        if (command.ops[i].kind != TXN_OP_ADD) continue;
        fits = timer.add_count < LEASE_HOLD_ADDS_MAX && command.ops[i].delta != INT64_MIN;
        if (fits) adds[timer.add_count++] = undo(&command.ops[i]);
    }
    if (!fits || timer.add_count == 0) {
        lease_call_fail(call, ROUTER_INVALID,
                        SLICE_LITERAL("a hold needs 1 to 100 adds (--add), none of them of -2^63"));
        return;
    }
    lease_call_add_creation(call, &command, &timer);
    lease_call_write(call, command, call->request.user, written);
}

static void add_removal(struct lease_call *call, struct txn_command *command,
                        struct txn_guard guard) {
    lease_command_grow(command, &call->scratch, 2);
    command->guards[command->guard_count++] = guard;
    command->ops[command->op_count++] = lease_op_delete(call->timer_key);
    command->ops[command->op_count++] = lease_op_delete(call->marker_key);
}

static void confirm(struct lease_call *call) {
    struct txn_command command = *call->request.command;
    struct txn_guard guard = {.kind = TXN_GUARD_EXISTS, .key = call->marker_key};
    if (!call->request.admin && call->request.user.len > 0) {
        guard.kind = TXN_GUARD_EQUALS; /* another user may have taken the id since the read */
        guard.value = call->request.user;
    }
    add_removal(call, &command, guard);
    lease_call_write(call, command, call->request.user, written);
}

static void refusal_stored(struct lease_call *call, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE)
        answer_outcome(call, &call->refusal);
    else
        lease_call_read(call);
}

static void store_refusal(struct lease_call *call, const struct txn_outcome *outcome) {
    call->refusal = (struct txn_outcome){
        .result = outcome->result, .index = outcome->index, .number = outcome->number};
    call->timer.closed = true;
    call->timer.refusal = call->reply.lease.refusal = outcome->result;
    struct txn_guard guard = lease_guard_version(call->timer_key, call->version);
    struct txn_op ops[] = {
        lease_op_put(call->timer_key, lease_timer_encode(&call->scratch, &call->timer)),
        lease_op_delete(call->marker_key)};
    const struct txn_command command = {
        .guard_count = 1, .guards = &guard, .op_count = 2, .ops = ops};
    lease_call_write(call, command, SLICE_EMPTY, refusal_stored);
}

/* The guards are those of give_back. */
static void given_back(struct lease_call *call, const struct router_reply *reply) {
    struct txn_outcome outcome = *reply->outcome;
    if (outcome.result == TXN_REFUSED_GUARD && outcome.index < call->timer.add_count)
        outcome.result = TXN_REFUSED_NOT_A_NUMBER;
    if (outcome.result == TXN_DONE)
        answer_outcome(call, reply->outcome);
    else if (outcome.result == TXN_REFUSED_GUARD)
        lease_call_read(call);
    else
        store_refusal(call, &outcome);
}

/* In the router's name: permissions were checked with the reservation. An add alone would count a
 * deleted key as 0, and so bring back seats of a show that is cancelled. */
static void give_back(struct lease_call *call) {
    ASSERT(call->version > 0 && !lease_call_is_stale(call) && lease_call_owns(call, &call->timer));
    struct txn_command command = {.op_count = call->timer.add_count, .ops = call->timer.adds};
    lease_command_grow(&command, &call->scratch, command.op_count);
    for (uint32_t i = 0; i < command.op_count; i++)
        command.guards[command.guard_count++] =
            (struct txn_guard){.kind = TXN_GUARD_EXISTS, .key = command.ops[i].key};
    add_removal(call, &command, lease_guard_version(call->timer_key, call->version));
    lease_call_write(call, command, SLICE_EMPTY, given_back);
}

static void decide(struct lease_call *call) {
    if (call->version != 0 && !lease_call_owns(call, &call->timer))
        lease_call_deny(call);
    else if (call->request.op == LEASE_HOLD_CONFIRM)
        confirm(call); /* even if the hold is gone: an earlier copy may have confirmed it */
    else if (call->version == 0 || lease_call_is_stale(call))
        lease_call_answer(call, LEASE_NOT_FOUND);
    else
        give_back(call);
}

/* Checks the user's command, and gives the call a copy of it. */
static bool adopt_command(struct lease_call *call, struct buf *error) {
    struct arena *arena = &call->arena;
    struct txn_command *command = ARENA_NEW_ARRAY(arena, struct txn_command, 1);
    *command = call->request.command ? *call->request.command : (struct txn_command){0};
    call->request.command = command;
    command->reserved = false;
    if (command->guard_count + command->op_count > 0 &&
        txn_command_check(command, error) != STATUS_OK)
        return false;
    command->request_id = arena_copy(arena, command->request_id);
    lease_command_grow(command, arena, 0);
    for (uint32_t i = 0; i < command->guard_count; i++) {
        struct txn_guard *guard = &command->guards[i];
        guard->key = arena_copy(arena, guard->key);
        guard->end = arena_copy(arena, guard->end);
        guard->value = arena_copy(arena, guard->value);
    }
    for (uint32_t i = 0; i < command->op_count; i++) {
        struct txn_op *op = &command->ops[i];
        if (op->tracked && op->lease != 0) {
            buf_printf(error, "a hold cannot put a key with a lease; use a separate write");
            return false;
        }
        op->key = arena_copy(arena, op->key);
        op->value = arena_copy(arena, op->value);
    }
    return true;
}

void lease_hold_begin(struct lease_call *call) {
    struct buf error = {0};
    call->decide = decide;
    if (!adopt_command(call, &error))
        lease_call_fail(call, ROUTER_INVALID, slice_from_buf(&error));
    else if (call->request.op == LEASE_HOLD_RESERVE)
        reserve(call);
    else
        lease_call_read(call);
    buf_done(&error);
}
