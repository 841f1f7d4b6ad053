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
 *      command*, which does not depend on the timer. Stored records have them.
 *  C3  A call guesses at most once, before any read. The marker's guard is the guess's only guard,
 *      so a refusal by a guard means that the guess was wrong. Guards are judged first, so any
 *      other refusal means that it was right.
 *  C4  The command fits into the room that the legacy command has made. */
#include "leases/holds.h"

#include "base/assert.h"
#include "leases/recent_holds.h"
#include "range/audit_rules.h"

/* Only a confirmation of the whole hold, without steps of its own. */
static bool may_guess(const struct lease_call *call) {
    const struct txn_command *own = call->request.command;
    return own->guard_count + own->op_count == 0 && !lease_confirms_part(&call->request);
}

/* ---- the command ---- */

/* Its arrays have room for the full command. */
static struct txn_command legacy_command(struct lease_call *call) {
    struct txn_command command = *call->request.command;
    struct txn_guard guard = {.kind = TXN_GUARD_EXISTS, .key = call->marker_key};
    if (!call->request.admin && call->request.user.len > 0) {
        guard.kind = TXN_GUARD_EQUALS; /* another user may have taken the id since the read */
        guard.value = call->request.user;
    }
    lease_command_grow(&command, &call->scratch, lease_ending_room(&call->timer));
    command.guards[command.guard_count++] = guard;
    command.ops[command.op_count++] = lease_op_delete(call->timer_key);
    command.ops[command.op_count++] = lease_op_delete(call->marker_key);
    return command;
}

/* It is stored in request records, so it must never change. */
static uint64_t fingerprint_of(const struct lease_call *call, const struct txn_command *legacy) {
    uint64_t fingerprint = txn_command_fingerprint_of(legacy);
    if (!lease_confirms_part(&call->request)) return fingerprint;
    struct buf amounts = {0};
    lease_hold_encode_amounts(&amounts, &call->request);
    fingerprint = checksum64_seeded(slice_from_buf(&amounts), fingerprint) | 1;
    buf_done(&amounts);
    return fingerprint;
}

/* To keep all of a plain hold, only its owner matters, so its marker need not be read. */
static struct txn_guard marker_guard(struct lease_call *call, uint64_t marker_version) {
    if (lease_confirms_part(&call->request) || !lease_timer_is_plain(&call->timer))
        return lease_ending_guard(&call->scratch, call->name.id, &call->timer, marker_version);
    return (struct txn_guard){
        .kind = TXN_GUARD_EQUALS, .key = call->marker_key, .value = call->timer.owner};
}

/* Makes `call->sent` from `call->timer`. False: the request does not fit the hold. */
static bool make_command(struct lease_call *call, uint64_t marker_version, struct buf *error) {
    const struct txn_command *own = call->request.command;
    struct txn_command *command = &call->sent;
    *command = legacy_command(call);
    command->fingerprint = fingerprint_of(call, command);
    struct txn_guard *guard = &command->guards[own->guard_count];
    if (call->version == 0 || call->timer.closed) { /* it only looks for an earlier outcome */
        *guard = lease_guard_version(call->marker_key, LEASE_IMPOSSIBLE_VERSION);
        return true;
    }
    *guard = marker_guard(call, marker_version);
    command->op_count = own->op_count; /* the end replaces the legacy command's two deletes */
    if (!lease_ending_confirm(command, &call->scratch, call->name.id, &call->timer, &call->request,
                              &call->waiver, error))
        return false;
    const uint32_t room = lease_ending_room(&call->timer);
    ASSERT_CMP(command->guard_count, <=, own->guard_count + room); /* C4 */
    ASSERT_CMP(command->op_count, <=, own->op_count + room);
    return true;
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
    bool of_op = lease_refusal_is_of_op(result);
    call->may_have_lost = !outcome->replayed && of_op;
    if (result == TXN_REFUSED_GUARD && index > own->guard_count) {
        call->may_have_lost = true;
        if (index < sent->guard_count) call->reply.refused_key = sent->guards[index].key;
        outcome->result = TXN_REFUSED_EXISTS;
        outcome->index = own->op_count;
    } else if (of_op && index >= own->op_count) {
        /* The attempt that was refused may have dropped other give-backs than this one. */
        bool is_same = !outcome->replayed || !lease_timer_may_drop(&call->timer);
        if (is_same && index < sent->op_count && txn_op_traits(sent->ops[index].kind)->computes)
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

static void send_confirmation(struct lease_call *call, uint64_t marker_version) {
    struct buf error = {0};
    if (make_command(call, marker_version, &error))
        lease_call_write(call, call->sent, call->request.user, written);
    else
        lease_call_fail(call, ROUTER_INVALID, slice_from_buf(&error));
    buf_done(&error);
}

static void droppable_read(struct lease_call *call, const struct router_reply *reply) {
    uint32_t row = 0;
    lease_ending_drop_absent(&call->waiver, &call->timer, reply, &row);
    send_confirmation(call, 0); /* such a timer is not plain */
}

static void read_droppable(struct lease_call *call) {
    struct slice keys[LEASE_HOLD_ADDS_MAX];
    const struct router_request request = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_LINEARIZABLE,
                                           .per_range = true,
                                           .key_count =
                                               lease_ending_droppable_keys(&call->timer, keys),
                                           .keys = keys};
    lease_call_submit(call, request, droppable_read);
}

/* Goes on to the write, even if the hold is gone: an earlier attempt may have confirmed it (C2). */
static void rows_read(struct lease_call *call, const struct router_reply *reply) {
    bool guessed_plain = lease_timer_is_plain(&call->timer);
    if (!lease_call_take_timer(call, reply)) {
        call->guess_is_void = true;
        lease_call_fail_unreadable(call);
        return;
    }
    bool is_plain = lease_timer_is_plain(&call->timer);
    call->guess_is_void = (guessed_plain && !is_plain) || call->timer.closed;
    if (may_guess(call))
        lease_recent_holds_note_read(call->env.recent_holds,
                                     call->version != 0 && is_plain && !call->timer.closed &&
                                         slice_equal(call->timer.owner, call->request.user));
    uint64_t marker_version = lease_confirms_part(&call->request) ? reply->rows[1].version : 0;
    if (call->version != 0 && !lease_call_owns(call, &call->timer))
        lease_call_deny(call);
    else if (lease_confirms_part(&call->request) && lease_timer_may_drop(&call->timer))
        read_droppable(call);
    else
        send_confirmation(call, marker_version);
}

/* The read needs no timestamp, and so no round trip to placement. */
static void read_rows(struct lease_call *call) {
    const struct slice keys[] = {call->timer_key, call->marker_key};
    const struct router_request request = {.op = ROUTER_GET,
                                           .user = call->request.user,
                                           .read_mode = RANGE_READ_LINEARIZABLE,
                                           .key_count = lease_confirms_part(&call->request) ? 2 : 1,
                                           .keys = keys};
    lease_call_submit(call, request, rows_read);
}

/* ---- guessing the timer ---- */

/* A denial may be for the steps of a hold that has ended, so it is not final either. */
static void guessed(struct lease_call *call, const struct router_reply *reply) {
    ASSERT(!call->has_guessed); /* C3 */
    const struct txn_outcome *outcome = reply->outcome;
    call->hears_denial = false;
    if (reply->code == ROUTER_OK && (outcome->result != TXN_REFUSED_GUARD || outcome->replayed)) {
        written(call, reply);
        return;
    }
    call->has_guessed = true;
    read_rows(call);
}

/* Assumes that the hold is open, and has `call->timer`. The marker's guard checks that, and is
 * `presumed`: a wrong guess leaves the request id unused for a second attempt, after the read. */
static void guess(struct lease_call *call) {
    struct buf error = {0};
    call->version = LEASE_IMPOSSIBLE_VERSION; /* present, but not read */
    bool fits = make_command(call, 0, &error);
    ASSERT(fits); /* only the caller's amounts and steps can be wrong */
    ASSERT_CMP(call->sent.guard_count, ==, 1); /* C3 */
    call->sent.guards->presumed = true;
    call->hears_denial = call->timer.step_count > 0;
    lease_call_write(call, call->sent, call->request.user, guessed);
}

/* Such a step needs a guard (C3). */
static bool has_inserting_step(const struct lease_timer *timer) {
    for (uint32_t i = 0; i < timer->step_count; i++)
        if (txn_op_traits(timer->steps[i].kind)->inserts) return true;
    return false;
}

/* Makes the timer that this router has written the call's. It is not used while there are audit
 * rules, because a wrong guess would put steps into the audit log that nobody has asked for. */
static bool recall_timer(struct lease_call *call) {
    const struct range_auditor *auditor = call->request.auditor;
    struct lease_timer timer;
    if (!lease_recent_holds_take(call->env.recent_holds, call->name.id,
                                 call->env.now_us(call->env.ctx), &call->value))
        return false;
    if (!may_guess(call) || (auditor && auditor->rules.count > 0)) return false;
    bool decoded = lease_timer_decode(slice_from_buf(&call->value), &call->scratch, &timer);
    ASSERT(decoded); /* it was encoded here */
    if (!lease_call_owns(call, &timer) || has_inserting_step(&timer)) return false;
    call->timer = timer;
    return true;
}

void lease_hold_confirm(struct lease_call *call) {
    call->timer = (struct lease_timer){.owner = call->request.user};
    if (recall_timer(call) ||
        (may_guess(call) && lease_recent_holds_expect_plain(call->env.recent_holds)))
        guess(call);
    else
        read_rows(call);
}
