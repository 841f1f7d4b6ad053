/* Holds: the checks of their requests, and reserving, extending and releasing. A confirmation
 * (confirm.c) and a give-back each delete the rows that the other is guarded by, so exactly one of
 * them commits. */
#include "leases/holds.h"

#include "base/assert.h"
#include "base/log.h"
#include "base/numbers.h"
#include "leases/audit.h"
#include "leases/recent_holds.h"

/* ---- reserving ---- */

static void opened(struct lease_call *call, const struct txn_outcome *outcome) {
    uint64_t lapses_us = call->env.now_us(call->env.ctx) + call->request.ttl_ms * 1000;
    lease_recent_holds_put(call->env.recent_holds, call->name.id, slice_from_buf(&call->value),
                           lapses_us);
    lease_hold_answer(call, outcome, LEASE_HOLD_OPEN);
}

static void reserved(struct lease_call *call, const struct router_reply *reply) {
    const struct txn_outcome *outcome = reply->outcome;
    if (outcome->result == TXN_REFUSED_GUARD &&
        outcome->index >= call->request.command->guard_count)
        lease_call_answer(call, LEASE_EXISTS);
    else if (outcome->result != TXN_DONE)
        lease_hold_answer(call, outcome, LEASE_HOLD_UNTOLD);
    else if (outcome->replayed)
        lease_hold_answer_with_state(call, outcome);
    else
        opened(call, outcome);
}

/* Only the bound that the give-back moves towards can be a reason to refuse it. Every give-back
 * needs its key, so `must_exist` is not kept. Without bounds, 64 bits are none either. */
static struct txn_op undo(const struct txn_op *add, bool bounded) {
    struct txn_op back = {.kind = TXN_OP_ADD,
                          .wide = add->wide || !bounded,
                          .journal = add->journal,
                          .key = add->key,
                          .value = add->value,
                          .delta = -add->delta,
                          .give_back_if_exists = add->give_back_if_exists};
    back.minimum = bounded && add->delta > 0 ? add->minimum : txn_add_least(&back);
    back.maximum = bounded && add->delta < 0 ? add->maximum : txn_add_most(&back);
    return back;
}

/* The fingerprint is stored in request records, so it must never change. It depends on the request
 * alone, so a repeated request finds its record through any router. */
static struct txn_command reservation(struct lease_call *call, const struct lease_timer *timer) {
    struct arena *arena = &call->scratch;
    struct txn_command command = *call->request.command;
    bool has_random_id = call->request.id == 0 && command.request_id.len == 0;
    buf_assign(&call->value, lease_timer_encode(arena, timer));
    lease_command_grow(&command, arena, 3);
    command.guards[command.guard_count++] = lease_guard_version(call->timer_key, 0);
    command.ops[command.op_count++] = lease_op_put(call->timer_key, slice_from_buf(&call->value));
    command.ops[command.op_count++] = lease_op_put(
        lease_hold_marker_key(arena, call->name.id, timer), lease_hold_marker_value(arena, timer));
    if (has_random_id) return command;
    command.fingerprint = txn_command_fingerprint_of(&command);
    /* The end of an earlier hold with this id must not pass for this one's. */
    command.ops[command.op_count++] =
        lease_op_delete(lease_row_key(arena, LEASE_ROW_END, call->name, SLICE_EMPTY));
    return command;
}

static const struct txn_op *step_lacking_consent(const struct lease_timer *timer) {
    const struct txn_op *step = txn_ops_lacking_consent(timer->steps, timer->step_count);
    if (!step) step = txn_ops_lacking_consent(timer->on_release.ops, timer->on_release.count);
    if (!step) step = txn_ops_lacking_consent(timer->on_lapse.ops, timer->on_lapse.count);
    return step;
}

/* Nodes see the steps only when the hold ends, so the safeguards judge them here. */
static void send_reservation(struct lease_call *call, const struct lease_timer *timer) {
    const struct txn_op *step = step_lacking_consent(timer);
    if (!step) {
        lease_call_write(call, reservation(call, timer), call->request.user, reserved);
        return;
    }
    struct buf refusal = {0};
    range_protected_explain(router_protected_prefix(call->env.router), step->key, &refusal);
    lease_call_fail(call, ROUTER_INVALID, slice_from_buf(&refusal));
    buf_done(&refusal);
}

static void reserve(struct lease_call *call) {
    const struct txn_command *own = call->request.command;
    struct txn_op adds[LEASE_HOLD_ADDS_MAX];
    call->timer.ttl_ms = call->request.ttl_ms;
    call->timer.owner = call->request.user;
    struct lease_timer timer = call->timer; /* it has the steps */
    timer.adds = adds;
    bool fits = true;
    for (uint32_t i = own->op_count; fits && i-- > 0;) {
        if (!txn_op_traits(own->ops[i].kind)->adds) continue;
        fits = timer.add_count < LEASE_HOLD_ADDS_MAX &&
               own->ops[i].delta != txn_add_least(&own->ops[i]);
        if (fits)
            adds[timer.add_count++] = undo(&own->ops[i], !call->request.give_back_ignores_bounds);
    }
    if (fits && timer.add_count > 0)
        send_reservation(call, &timer);
    else
        lease_call_fail(call, ROUTER_INVALID,
                        SLICE_LITERAL("a hold needs 1 to 100 adds (--add), none of them of -2^63, "
                                      "or of -2^127 if it is wide"));
}

/* ---- giving back ---- */

static void refusal_stored(struct lease_call *call, const struct router_reply *reply) {
    if (reply->outcome->result != TXN_DONE) {
        lease_call_read(call);
        return;
    }
    call->reply.lease.refusal = call->refusal.result;
    if (call->refused_add != LEASE_NO_ADD)
        call->reply.refused_key = call->reply.lease.refused_key =
            call->timer.adds[call->refused_add].key;
    lease_hold_answer(call, &call->refusal, LEASE_HOLD_GIVE_BACK_REFUSED);
}

static void store_refusal(struct lease_call *call, const struct txn_outcome *outcome,
                          uint32_t add) {
    call->refused_add = add;
    call->refusal = (struct txn_outcome){
        .result = outcome->result, .index = outcome->index, .number = outcome->number};
    struct txn_guard guard = lease_guard_version(call->timer_key, call->version);
    struct txn_op ops[LEASE_HOLD_REFUSAL_OPS];
    struct txn_command command = {.guard_count = 1, .guards = &guard, .ops = ops};
    lease_hold_add_refusal(&command, &call->scratch, call->name.id, &call->timer,
                           lease_ending_refusal(&call->timer, add, outcome->result));
    lease_call_write(call, command, SLICE_EMPTY, refusal_stored);
}

static enum lease_hold_state end_of_give_back(const struct lease_call *call) {
    return call->due.version > 0 ? LEASE_HOLD_LAPSED : LEASE_HOLD_RELEASED;
}

static struct lease_steps steps_of_give_back(const struct lease_call *call) {
    return end_of_give_back(call) == LEASE_HOLD_LAPSED ? call->timer.on_lapse
                                                       : call->timer.on_release;
}

static void give_back(struct lease_call *call);

static void give_back_with_less(struct lease_call *call, const struct txn_outcome *refusal) {
    uint32_t add = lease_refusal_is_of_op(refusal->result)
                       ? lease_ending_add_at(&call->timer, &call->waiver, refusal->index)
                       : LEASE_NO_ADD;
    enum lease_waived waived = lease_ending_waive(&call->waiver, &call->timer,
                                                  steps_of_give_back(call), add, refusal->result);
    if (waived == LEASE_WAIVED_NOTHING)
        store_refusal(call, refusal, add);
    else if (waived == LEASE_WAIVED_ENTRY &&
             !lease_audit_lost_entry(call->name.id, &call->timer, add))
        lease_call_fail_unaudited(call);
    else
        give_back(call);
}

/* The first guard is the timer's. */
static void given_back(struct lease_call *call, const struct router_reply *reply) {
    call->hears_denial = false;
    if (reply->code != ROUTER_OK) {
        call->waiver.steps = true;
        give_back(call);
        return;
    }
    const struct txn_outcome *outcome = reply->outcome;
    if (outcome->result == TXN_DONE) {
        call->reply.steps_skipped = call->waiver.steps;
        lease_hold_answer(call, outcome, end_of_give_back(call));
    } else if (outcome->result == TXN_REFUSED_GUARD && outcome->index == 0) {
        lease_call_read(call);
    } else {
        give_back_with_less(call, outcome);
    }
}

static void give_back(struct lease_call *call) {
    ASSERT(call->version > 0 && !lease_call_is_stale(call) && lease_call_owns(call, &call->timer));
    struct txn_command command = {0};
    lease_command_grow(&command, &call->scratch, lease_ending_room(&call->timer));
    lease_ending_add_give_back(&command, &call->timer, &call->waiver, false);
    command.guards[command.guard_count++] = lease_guard_version(call->timer_key, call->version);
    lease_hold_add_end(&command, &call->scratch, call->name.id, &call->timer,
                       end_of_give_back(call), call->waiver.steps);
    if (!call->waiver.steps) lease_ending_add_steps(&command, steps_of_give_back(call));
    call->sent = command;
    lease_recent_holds_forget(call->env.recent_holds, call->name.id);
    const struct slice user =
        lease_ending_user(&call->env, &call->timer, steps_of_give_back(call), &call->waiver);
    call->hears_denial = user.len > 0 || txn_ops_lacking_consent(command.ops, command.op_count);
    lease_call_write(call, command, user, given_back);
}

/* ---- extending ---- */

static void extended(struct lease_call *call, const struct router_reply *reply) {
    if (reply->outcome->result != TXN_DONE) {
        lease_call_read(call);
        return;
    }
    call->reply.ts = reply->outcome->commit_ts;
    call->reply.state = LEASE_HOLD_OPEN;
    call->reply.lease.ttl_ms = call->reply.lease.left_ms = call->timer.ttl_ms;
    lease_call_answer(call, LEASE_DONE);
}

/* It never takes time away, so a late copy of an earlier extension is harmless. */
static void extend(struct lease_call *call) {
    uint64_t left_ms = lease_timer_left_ms(&call->timer, call->version, call->reply.ts);
    call->timer.ttl_ms = max_u64(call->request.ttl_ms, left_ms);
    struct txn_guard guard = lease_guard_version(call->timer_key, call->version);
    struct txn_op op =
        lease_op_put(call->timer_key, lease_timer_encode(&call->scratch, &call->timer));
    const struct txn_command command = {
        .guard_count = 1, .guards = &guard, .op_count = 1, .ops = &op};
    lease_call_write(call, command, call->request.user, extended);
}

static void decide(struct lease_call *call) {
    bool extends = call->request.op == LEASE_HOLD_EXTEND;
    call->waiver = (struct lease_waiver){0};
    if (call->version != 0 && !lease_call_owns(call, &call->timer))
        lease_call_deny(call);
    else if (lease_call_is_stale(call))
        lease_call_answer(call, LEASE_NOT_FOUND);
    else if (call->version == 0 || (extends && call->timer.closed))
        lease_hold_answer_with_state(call, NULL);
    else if (extends)
        extend(call);
    else
        give_back(call);
}

/* ---- requests: each is checked, and the call gets a copy of what it borrows ---- */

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
        if (call->request.op == LEASE_HOLD_RESERVE && op->kind == TXN_OP_ADD &&
            txn_op_has_ttl(op)) {
            buf_printf(error,
                       "an add of a hold cannot have a ttl or keep one, because its give-back "
                       "would outlive the key; leave that out, and the counter becomes permanent");
            return false;
        }
        op->key = arena_copy(arena, op->key);
        op->value = arena_copy(arena, op->value);
    }
    return true;
}

/* An insert is judged before all operations (ending.h), so it cannot see another step. */
static bool check_insert(const struct txn_command *steps, uint32_t insert, struct buf *error) {
    for (uint32_t i = 0; i < steps->op_count; i++) {
        if (i == insert || !slice_equal(steps->ops[i].key, steps->ops[insert].key)) continue;
        buf_printf(error, "a step inserts key %s, so no other step may write it",
                   log_bytes(steps->ops[i].key));
        return false;
    }
    return true;
}

static bool check_steps(struct lease_call *call, struct lease_steps given, const char *when,
                        struct buf *error) {
    size_t bytes = 0;
    if (given.count == 0) return true;
    for (uint32_t i = 0; i < given.count; i++)
        bytes += given.ops[i].key.len + given.ops[i].value.len;
    if (given.count > LEASE_HOLD_STEPS_MAX || bytes > LEASE_HOLD_STEP_BYTES_MAX) {
        buf_printf(error,
                   "the hold has %u steps with %zu bytes; the limits are %u and %u. Pass larger "
                   "writes to the confirmation itself",
                   given.count, bytes, LEASE_HOLD_STEPS_MAX, LEASE_HOLD_STEP_BYTES_MAX);
        return false;
    }
    struct txn_command steps = {.op_count = given.count};
    steps.ops = ARENA_NEW_ARRAY(&call->arena, struct txn_op, steps.op_count);
    memcpy(steps.ops, given.ops, steps.op_count * sizeof(*steps.ops));
    if (txn_command_check(&steps, error) != STATUS_OK) {
        buf_printf(error, " (among the steps on %s)", when);
        return false;
    }
    for (uint32_t i = 0; i < steps.op_count; i++) {
        ASSERT(!steps.ops[i].tracked && !steps.ops[i].needs_key); /* no API offers them */
        const struct txn_op_traits *traits = txn_op_traits(steps.ops[i].kind);
        if (txn_op_has_ttl(&steps.ops[i])) { /* a timer has no room for it */
            buf_printf(error, "a step of a hold cannot have a ttl; pass it to the confirmation "
                              "itself");
            return false;
        }
        if (traits->operand == TXN_OPERAND_NUMBER ||
            traits->operand == TXN_OPERAND_END) { /* nor for such an operand */
            buf_printf(error, "%s cannot be a step of a hold; pass it to the confirmation itself",
                       traits->name);
            return false;
        }
        if (steps.ops[i].give_back_if_exists) {
            buf_printf(error,
                       "the step on key %s is never given back, so it takes no "
                       "give_back_if_exists; put that on an add of the reservation",
                       log_bytes(steps.ops[i].key));
            return false;
        }
        if (steps.ops[i].has_consent) {
            buf_printf(error,
                       "a hold does not keep may_damage_ledgers for its step on key %s; pass that "
                       "operation to the confirmation itself",
                       log_bytes(steps.ops[i].key));
            return false;
        }
        if (traits->inserts && !check_insert(&steps, i, error)) return false;
    }
    return true;
}

/* They are encoded before the call first waits, so their bytes stay borrowed. */
static bool adopt_steps(struct lease_call *call, struct buf *error) {
    const struct lease_request *request = &call->request;
    const struct lease_steps on_confirm = {request->step_count, request->steps};
    if (!check_steps(call, on_confirm, "confirmation", error) ||
        !check_steps(call, request->on_release, "release", error) ||
        !check_steps(call, request->on_lapse, "lapse", error))
        return false;
    call->timer = (struct lease_timer){
        .step_count = on_confirm.count,
        .steps = ARENA_NEW_ARRAY(&call->arena, struct txn_op, on_confirm.count),
        .on_release = request->on_release,
        .on_lapse = request->on_lapse};
    for (uint32_t i = 0; i < on_confirm.count; i++)
        call->timer.steps[i] = on_confirm.ops[i];
    return true;
}

static bool adopt_amounts(struct lease_call *call, struct lease_amounts *amounts,
                          struct buf *error) {
    if (amounts->count == 0) return true;
    if (call->request.keeps_amount) {
        buf_printf(error, "give either one amount to keep or an amount for each add, not both");
        return false;
    }
    if (amounts->count > LEASE_HOLD_ADDS_MAX || call->request.keep.count == 0) {
        buf_printf(error, "a partial confirmation needs one amount to keep for each add of the "
                          "reservation, and one for each add among its steps");
        return false;
    }
    struct lease_amount *items = ARENA_NEW_ARRAY(&call->arena, struct lease_amount, amounts->count);
    for (uint32_t i = 0; i < amounts->count; i++)
        items[i] = (struct lease_amount){arena_copy(&call->arena, amounts->items[i].key),
                                         amounts->items[i].delta};
    amounts->items = items;
    return true;
}

static bool adopt(struct lease_call *call, struct buf *error) {
    struct lease_request *request = &call->request;
    if (request->op == LEASE_HOLD_EXTEND &&
        (request->ttl_ms < LEASE_TTL_MS_MIN || request->ttl_ms > LEASE_TTL_MS_MAX)) {
        buf_printf(error, "a time to live must be from 1 to 9,000,000,000 seconds");
        return false;
    }
    return adopt_command(call, error) && adopt_steps(call, error) &&
           adopt_amounts(call, &request->keep, error) &&
           adopt_amounts(call, &request->step_amounts, error) && lease_hold_adopt_key(call, error);
}

void lease_hold_begin(struct lease_call *call) {
    struct buf error = {0};
    call->decide = decide;
    if (!adopt(call, &error))
        lease_call_fail(call, ROUTER_INVALID, slice_from_buf(&error));
    else if (call->request.op == LEASE_HOLD_RESERVE)
        reserve(call);
    else if (call->request.op == LEASE_HOLD_CONFIRM)
        lease_hold_confirm(call);
    else if (call->request.op == LEASE_HOLD_GET)
        lease_hold_get(call);
    else
        lease_call_read(call);
    buf_done(&error);
}
