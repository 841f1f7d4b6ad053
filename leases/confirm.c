/* Confirms a hold: one write does the user's operations, ends the hold and does its steps. A
 * partial confirmation also gives back what it does not keep. The call reads the timer, makes the
 * command, sends it, and explains its outcome. It skips the read if it can guess the timer.
 *
 *   guards      the user's ‖ the marker's ‖ ABSENT for each insert among the steps
 *   operations  the user's ‖ the hold's end ‖ the give-back of the rest ‖ the steps
 *
 *  C1  The marker's guard lets one confirmation or give-back commit. It is not on the timer, which
 *      an extension rewrites: a refusal uses up the request id, so only an ended hold may cause it.
 *  C2  A retry must match the first attempt's request record, even once the timer is gone. So every
 *      command has the fingerprint, the anchor and the index of the marker's guard of the *legacy
 *      command*, which release 0.2.0 sends and which does not depend on the timer. */
#include "leases/holds.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/log.h"

#define IMPOSSIBLE_VERSION 1U /* no row has it */

_Static_assert(LEASE_HOLD_STEPS_MAX <= LEASE_HOLD_ADDS_MAX, "both take their amounts in one way");

static bool is_partial(const struct lease_call *call) {
    return call->request.keep.count > 0;
}

/* ---- the amounts of a partial confirmation ---- */

static bool is_part_of(int64_t part, int64_t whole) {
    return whole < 0 ? whole <= part && part <= 0 : 0 <= part && part <= whole;
}

/* Gives each add the first unused amount of its key as its delta. The error calls them `what`. */
static bool take_amounts(struct txn_op *ops, uint32_t count, struct lease_amounts amounts,
                         const char *what, struct buf *error) {
    bool used[LEASE_HOLD_ADDS_MAX] = {0};
    for (uint32_t i = 0; i < count; i++) {
        if (!txn_op_traits(ops[i].kind)->adds) continue;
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

/* Gives back what is not kept, and scales the steps down. The timer has the reservation's adds
 * negated and in reverse order, so they are turned back to match the amounts. */
static bool apply_amounts(struct lease_call *call, struct txn_command *command, struct buf *error) {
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

/* An insert would become the anchor (C2), so it is sent as a guarded put. The adds are escrows, so
 * that the outcome has the numbers of the user's operations alone. */
static bool add_steps(struct lease_call *call, struct txn_command *command, struct buf *error) {
    for (uint32_t i = 0; i < call->timer.step_count; i++) {
        struct txn_op step = call->timer.steps[i];
        if (txn_op_traits(step.kind)->adds && step.delta == 0 && is_partial(call)) continue;
        if (txn_op_traits(step.kind)->inserts) {
            if (is_written_by(call->request.command, step.key)) {
                buf_printf(error, "the hold inserts key %s, so the confirmation must not write it",
                           log_bytes(step.key));
                return false;
            }
            step.kind = TXN_OP_PUT;
            command->guards[command->guard_count++] =
                (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = step.key};
        }
        step.escrow = txn_op_traits(step.kind)->adds;
        command->ops[command->op_count++] = step;
    }
    return true;
}

/* Its arrays have room for the full command. */
static struct txn_command legacy_command(struct lease_call *call) {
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

/* It is stored in request records, so it must never change. */
static uint64_t fingerprint_of(const struct lease_call *call, const struct txn_command *legacy) {
    uint64_t fingerprint = txn_command_fingerprint_of(legacy);
    if (!is_partial(call)) return fingerprint;
    struct buf amounts = {0};
    lease_hold_encode_amounts(&amounts, &call->request);
    fingerprint = checksum64_seeded(slice_from_buf(&amounts), fingerprint) | 1;
    buf_done(&amounts);
    return fingerprint;
}

/* Another hold may have taken the id since the read. The marker's value proves all that the command
 * depends on, except the amounts of a hold without steps: those need the marker's version. */
static struct txn_guard marker_guard(struct lease_call *call, uint64_t marker_version) {
    if (is_partial(call) && call->timer.step_count == 0)
        return lease_guard_version(call->marker_key,
                                   marker_version > 0 ? marker_version : IMPOSSIBLE_VERSION);
    return (struct txn_guard){
        .kind = TXN_GUARD_EQUALS,
        .key = lease_hold_marker_key(&call->scratch, call->name.id, &call->timer),
        .value = lease_hold_marker_value(&call->scratch, &call->timer)};
}

/* Makes `call->sent` from `call->timer`. False: the request does not fit the hold. */
static bool make_command(struct lease_call *call, uint64_t marker_version, struct buf *error) {
    const struct txn_command *own = call->request.command;
    struct txn_command *command = &call->sent;
    *command = legacy_command(call);
    /* A hold with steps proves the cluster version to a router that has not heard of it yet. */
    if (!lease_hold_records_ends(call) && call->timer.step_count == 0) return true;
    command->fingerprint = fingerprint_of(call, command);
    struct txn_guard *guard = &command->guards[own->guard_count];
    if (call->version == 0 || call->timer.closed) { /* it only looks for an earlier outcome */
        *guard = lease_guard_version(call->marker_key, IMPOSSIBLE_VERSION);
        return true;
    }
    *guard = marker_guard(call, marker_version);
    command->op_count = own->op_count; /* the end replaces the legacy command's two deletes */
    lease_hold_add_end(command, &call->scratch, call->name.id, &call->timer, LEASE_HOLD_CONFIRMED);
    if (is_partial(call) && !apply_amounts(call, command, error)) return false;
    return add_steps(call, command, error);
}

/* ---- the outcome ---- */

/* Reports a refused step or give-back by its key, with the index after the user's operations.
 *
 * Over several ranges, the writes of a rival confirmation may refuse this one before the marker's
 * guard is judged. `may_have_lost` makes that NOT_FOUND if the hold proves confirmed. A replay
 * keeps its first answer, unless an inserting step was refused, on which every loser can fail. */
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
        if (index < sent->op_count && txn_op_traits(sent->ops[index].kind)->computes)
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

/* ---- reading the timer first ---- */

/* It writes even if the hold is gone: an earlier attempt may have confirmed it (C2). */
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
    else if (make_command(call, marker_version, &error))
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

/* ---- guessing the timer ---- */

static void guessed(struct lease_call *call, const struct router_reply *reply) {
    if (reply->outcome->result != TXN_REFUSED_GUARD || reply->outcome->replayed) {
        written(call, reply);
        return;
    }
    call->has_guessed = true;
    read_rows(call);
}

/* Assumes an open hold of the caller's, without steps. The marker's guard checks that, and is
 * `presumed`: a wrong guess leaves the request id unused for a second attempt, after the read. */
static void guess(struct lease_call *call) {
    struct buf error = {0};
    call->timer = (struct lease_timer){.owner = call->request.user};
    call->version = IMPOSSIBLE_VERSION;    /* present, but not read */
    ASSERT(make_command(call, 0, &error)); /* only amounts and steps can be wrong */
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
