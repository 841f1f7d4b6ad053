/* The confirmation of a hold. Its command is laid out like this:
 *
 *   guards      the user's ‖ the marker's ‖ ABSENT for each insert among the steps
 *   operations  the user's ‖ the hold's end ‖ the give-back of the rest ‖ the steps
 *
 * What follows the user's part depends on the timer, which a repeated request no longer finds. To
 * meet its record all the same, every form keeps three things of the form that release 0.2.0 sends:
 * its fingerprint, its anchor, and the index of the marker's guard.
 *
 * A refusal uses the request id up, so the guard must fail only if the hold has ended. It is
 * therefore on the marker, which an extension leaves alone.
 *
 * A confirmation that brings nothing of its own first *guesses* the timer: that of the caller's own
 * hold, without steps. The marker's guard proves the guess. A wrong one leaves the request id
 * unused, and the timer is read after all. */
#include "leases/holds.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/log.h"

/* No row has this version. */
#define VERSION_OF_NOTHING 1U

_Static_assert(LEASE_HOLD_STEPS_MAX <= LEASE_HOLD_ADDS_MAX, "both take their amounts in one way");

static bool is_partial(const struct lease_call *call) {
    return call->request.keep.count > 0;
}

/* ---- a part ---- */

static bool is_part_of(int64_t part, int64_t whole) {
    return whole < 0 ? whole <= part && part <= 0 : 0 <= part && part <= whole;
}

/* Replaces the delta of each add. `what` names the operations in the error. */
static bool take_amounts(struct txn_op *ops, uint32_t count, struct lease_amounts amounts,
                         const char *what, struct buf *error) {
    bool used[LEASE_HOLD_ADDS_MAX] = {0};
    for (uint32_t i = 0; i < count; i++) {
        if (ops[i].kind != TXN_OP_ADD) continue;
        uint32_t at = 0;
        while (at < amounts.count && (used[at] || !slice_equal(amounts.items[at].key, ops[i].key)))
            at++;
        if (at == amounts.count || !is_part_of(amounts.items[at].delta, ops[i].delta)) {
            buf_printf(error,
                       "a partial confirmation needs an amount from 0 to %" PRId64
                       " for key %s of the hold's %s",
                       ops[i].delta, log_bytes(ops[i].key), what);
            return false;
        }
        used[at] = true;
        ops[i].delta = amounts.items[at].delta;
    }
    for (uint32_t at = 0; at < amounts.count; at++) {
        if (used[at]) continue;
        buf_printf(error, "no add of the hold's %s is left for the amount of key %s; leave it out",
                   what, log_bytes(amounts.items[at].key));
        return false;
    }
    return true;
}

/* The timer has the reservation's adds negated, and the last one first. */
static bool add_rest(struct lease_call *call, struct txn_command *command, struct buf *error) {
    const struct lease_timer *timer = &call->timer;
    uint32_t count = timer->add_count;
    struct txn_op *kept = ARENA_NEW_ARRAY(&call->scratch, struct txn_op, count);
    for (uint32_t i = 0; i < count; i++) {
        kept[count - 1 - i] = timer->adds[i];
        kept[count - 1 - i].delta = -timer->adds[i].delta;
    }
    if (!take_amounts(kept, count, call->request.keep, "reservation", error)) return false;
    for (uint32_t i = 0; i < count; i++) {
        struct txn_op rest = timer->adds[i];
        rest.delta += kept[count - 1 - i].delta;
        rest.escrow = rest.needs_key = true;
        if (rest.delta != 0) command->ops[command->op_count++] = rest;
    }
    return take_amounts(timer->steps, timer->step_count, call->request.step_amounts, "steps",
                        error);
}

/* ---- the command ---- */

static bool is_written_by(const struct txn_command *command, struct slice key) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (slice_equal(command->ops[i].key, key)) return true;
    return false;
}

/* An insert would become the anchor, so it is done as a guarded put. The adds are escrows, so that
 * the outcome has the numbers of the user's operations alone. */
static bool add_steps(struct lease_call *call, struct txn_command *command, struct buf *error) {
    for (uint32_t i = 0; i < call->timer.step_count; i++) {
        struct txn_op step = call->timer.steps[i];
        if (step.kind == TXN_OP_ADD && step.delta == 0 && is_partial(call)) continue;
        if (step.kind == TXN_OP_INSERT) {
            if (is_written_by(call->request.command, step.key)) {
                buf_printf(error, "the hold inserts key %s, so the confirmation must not write it",
                           log_bytes(step.key));
                return false;
            }
            step.kind = TXN_OP_PUT;
            command->guards[command->guard_count++] =
                (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = step.key};
        }
        step.escrow = step.kind == TXN_OP_ADD;
        command->ops[command->op_count++] = step;
    }
    return true;
}

static struct txn_command released_form(struct lease_call *call) {
    struct txn_command command = *call->request.command;
    struct txn_guard guard = {.kind = TXN_GUARD_EXISTS, .key = call->marker_key};
    if (!call->request.admin && call->request.user.len > 0) {
        guard.kind = TXN_GUARD_EQUALS; /* another user may have taken the id since the read */
        guard.value = call->request.user;
    }
    uint32_t room = LEASE_HOLD_END_OPS + call->timer.add_count + call->timer.step_count;
    lease_command_grow(&command, &call->scratch, room);
    command.guards[command.guard_count++] = guard;
    command.ops[command.op_count++] = lease_op_delete(call->timer_key);
    command.ops[command.op_count++] = lease_op_delete(call->marker_key);
    return command;
}

static void encode_amounts(struct buf *out, struct lease_amounts amounts) {
    encode_varint(out, amounts.count);
    for (uint32_t i = 0; i < amounts.count; i++) {
        encode_bytes(out, amounts.items[i].key);
        encode_zigzag(out, amounts.items[i].delta);
    }
}

/* It is stored in request records, so it must never change. */
static uint64_t fingerprint_of(const struct lease_call *call, const struct txn_command *released) {
    uint64_t fingerprint = txn_command_fingerprint_of(released);
    if (!is_partial(call)) return fingerprint;
    struct buf amounts = {0};
    encode_amounts(&amounts, call->request.keep);
    encode_amounts(&amounts, call->request.step_amounts);
    fingerprint = checksum64_seeded(slice_from_buf(&amounts), fingerprint) | 1;
    buf_done(&amounts);
    return fingerprint;
}

/* Another hold may have taken the id since the read. The value of a marker covers all that a whole
 * confirmation depends on. A part of a hold without steps also depends on its amounts. */
static struct txn_guard marker_guard(struct lease_call *call, uint64_t marker_version) {
    if (is_partial(call) && call->timer.step_count == 0)
        return lease_guard_version(call->marker_key,
                                   marker_version > 0 ? marker_version : VERSION_OF_NOTHING);
    return (struct txn_guard){
        .kind = TXN_GUARD_EQUALS,
        .key = lease_hold_marker_key(&call->scratch, call->name.id, &call->timer),
        .value = lease_hold_marker_value(&call->scratch, &call->timer)};
}

static bool make_command(struct lease_call *call, uint64_t marker_version,
                         struct txn_command *command, struct buf *error) {
    const struct txn_command *own = call->request.command;
    *command = released_form(call);
    /* A hold with steps proves the cluster version to a router that has not heard of it yet. */
    if (!lease_hold_records_ends(call) && call->timer.step_count == 0) return true;
    command->fingerprint = fingerprint_of(call, command);
    struct txn_guard *guard = &command->guards[own->guard_count];
    if (call->version == 0 || call->timer.closed) { /* it only looks for an earlier outcome */
        *guard = lease_guard_version(call->marker_key, VERSION_OF_NOTHING);
        return true;
    }
    *guard = marker_guard(call, marker_version);
    command->op_count = own->op_count;
    lease_hold_add_end(command, &call->scratch, call->name.id, &call->timer, LEASE_HOLD_CONFIRMED);
    return (!is_partial(call) || add_rest(call, command, error)) && add_steps(call, command, error);
}

/* ---- the call ---- */

/* If the hold's own part of the command was refused, the outcome points behind the user's.
 *
 * Over several ranges, a write may be refused before the marker's guard is judged. A replay keeps
 * its first answer, unless that was about an inserting step, on which every loser can fail. */
static void attribute_refusal(struct lease_call *call, struct txn_outcome *outcome) {
    const struct txn_command *own = call->request.command, *sent = &call->sent;
    enum txn_result result = outcome->result;
    uint32_t index = outcome->index;
    bool of_add = result == TXN_REFUSED_NOT_A_NUMBER || result == TXN_REFUSED_OVERFLOW ||
                  result == TXN_REFUSED_BOUND;
    call->may_have_lost = !outcome->replayed && (of_add || result == TXN_REFUSED_EXISTS);
    if (result == TXN_REFUSED_GUARD && index > own->guard_count) {
        call->may_have_lost = true;
        if (index < sent->guard_count) call->reply.refused_key = sent->guards[index].key;
        outcome->result = TXN_REFUSED_EXISTS;
        outcome->index = own->op_count;
    } else if (of_add && index >= own->op_count) {
        if (index < sent->op_count && sent->ops[index].kind == TXN_OP_ADD)
            call->reply.refused_key = sent->ops[index].key;
        outcome->index = own->op_count;
    }
}

static void written(struct lease_call *call, const struct router_reply *reply) {
    struct txn_outcome outcome = *reply->outcome;
    if (outcome.result == TXN_DONE) {
        lease_hold_answer(call, &outcome, LEASE_HOLD_CONFIRMED);
    } else if (outcome.result == TXN_REFUSED_GUARD &&
               outcome.index == call->request.command->guard_count) {
        lease_hold_answer_with_state(call, NULL);
    } else {
        attribute_refusal(call, &outcome);
        lease_hold_answer_with_state(call, &outcome);
    }
}

/* It writes even if the hold is gone: an earlier copy of the request may have confirmed it. */
static void rows_read(struct lease_call *call, const struct router_reply *reply) {
    if (!lease_call_take_timer(call, reply)) {
        lease_call_fail_unreadable(call);
        return;
    }
    struct buf error = {0};
    call->guess_is_void = call->timer.step_count > 0 || call->timer.closed;
    uint64_t marker_version = is_partial(call) ? reply->rows[1].version : 0;
    if (call->version != 0 && !lease_call_owns(call, &call->timer))
        lease_call_deny(call);
    else if (make_command(call, marker_version, &call->sent, &error))
        lease_call_write(call, call->sent, call->request.user, written);
    else
        lease_call_fail(call, ROUTER_INVALID, slice_from_buf(&error));
    buf_done(&error);
}

/* The read needs no timestamp, and so no round trip to placement. */
static void read_rows(struct lease_call *call) {
    const struct slice keys[] = {call->timer_key, call->marker_key};
    const struct router_request request = {.op = ROUTER_GET,
                                           .user = call->request.user,
                                           .read_mode = RANGE_READ_LINEARIZABLE,
                                           .key_count = is_partial(call) ? 2 : 1,
                                           .keys = keys};
    lease_call_submit(call, request, rows_read);
}

static void guessed(struct lease_call *call, const struct router_reply *reply) {
    if (reply->outcome->result != TXN_REFUSED_GUARD || reply->outcome->replayed) {
        written(call, reply);
        return;
    }
    call->has_guessed = true;
    read_rows(call);
}

static void guess(struct lease_call *call) {
    struct buf error = {0};
    call->timer = (struct lease_timer){.owner = call->request.user};
    call->version = VERSION_OF_NOTHING;
    ASSERT(make_command(call, 0, &call->sent, &error)); /* only amounts and steps can be wrong */
    call->sent.guards->presumed = true;
    lease_call_write(call, call->sent, call->request.user, guessed);
}

/* Over several ranges a guess could join no group. The marker lies between these two rows. */
static bool rows_share_a_range(struct lease_call *call) {
    uint64_t leader;
    struct slice end = lease_row_key(&call->scratch, LEASE_ROW_END, call->name, SLICE_EMPTY);
    return router_range_of(call->env.router, end, &leader) ==
           router_range_of(call->env.router, call->timer_key, &leader);
}

void lease_hold_confirm(struct lease_call *call) {
    const struct txn_command *own = call->request.command;
    if (own->guard_count + own->op_count == 0 && !is_partial(call) &&
        lease_hold_records_ends(call) && rows_share_a_range(call))
        guess(call);
    else
        read_rows(call);
}
