/* What became of a hold. Its timer tells while there is one, and its end row afterwards. The write
 * that deletes the first puts the second, so both are read at one moment. */
#include "leases/holds.h"

enum { TIMER, END, ROWS };

static void read_rows(struct lease_call *call, lease_reply_fn *then) {
    const struct slice keys[ROWS] = {
        [TIMER] = call->timer_key,
        [END] = lease_row_key(&call->scratch, LEASE_ROW_END, call->name, SLICE_EMPTY)};
    const struct router_request request = {.op = ROUTER_GET,
                                           .user = call->request.user,
                                           .at = RANGE_AT_NOW,
                                           .key_count = ROWS,
                                           .keys = keys};
    lease_call_send(call, request, then);
}

/* UNTOLD: a row cannot be read. Of a hold that has ended, `ret_timer` has only the owner, and the
 * reply learns whether its steps were skipped. */
static enum lease_hold_state state_of(struct lease_call *call, const struct range_row *rows,
                                      struct lease_timer *ret_timer) {
    struct lease_hold_end end;
    *ret_timer = (struct lease_timer){.owner = call->request.user};
    if (rows[TIMER].version > 0) {
        if (!lease_timer_decode(rows[TIMER].value, &call->scratch, ret_timer))
            return LEASE_HOLD_UNTOLD;
        return ret_timer->closed ? LEASE_HOLD_GIVE_BACK_REFUSED : LEASE_HOLD_OPEN;
    }
    if (rows[END].version == 0) return LEASE_HOLD_UNKNOWN;
    if (!lease_hold_end_decode(rows[END].value, &end)) return LEASE_HOLD_UNTOLD;
    ret_timer->owner = end.owner;
    call->reply.steps_skipped = end.steps_skipped;
    return end.state;
}

/* ---- asked for ---- */

static void got(struct lease_call *call, const struct router_reply *reply) {
    struct lease_timer timer;
    enum lease_hold_state state = state_of(call, reply->rows, &timer);
    if (state == LEASE_HOLD_UNTOLD) {
        lease_call_fail_unreadable(call);
        return;
    }
    if (!lease_call_owns(call, &timer)) {
        lease_call_deny(call);
        return;
    }
    call->reply.ts = reply->as_of;
    call->reply.state = state;
    call->reply.lease = (struct lease_info){
        .id = call->name.id,
        .ttl_ms = timer.ttl_ms,
        .left_ms = lease_timer_left_ms(&timer, reply->rows[TIMER].version, reply->as_of),
        .refusal = timer.refusal,
        .add_count = timer.add_count,
        .adds = timer.adds,
        .step_count = timer.step_count,
        .steps = timer.steps,
        .on_release = timer.on_release,
        .on_lapse = timer.on_lapse,
        .refused_key = timer.refused_key};
    lease_call_answer(call, state == LEASE_HOLD_UNKNOWN ? LEASE_NOT_FOUND : LEASE_DONE);
}

static void timer_scanned(struct lease_call *call, const struct router_reply *reply) {
    if (reply->row_count > 0)
        got(call, reply);
    else
        read_rows(call, got);
}

/* Only a scan shows a restored hold with its own time to live (range/renewals/renewals.c). */
void lease_hold_get(struct lease_call *call) {
    const struct router_request request = {
        .op = ROUTER_SCAN,
        .user = call->request.user,
        .at = RANGE_AT_NOW,
        .start = call->timer_key,
        .end = lease_row_end(&call->scratch, LEASE_ROW_TIMER, call->name)};
    lease_call_send(call, request, timer_scanned);
}

/* ---- beside the result of another call ---- */

static enum lease_result note_outcome(struct lease_call *call, const struct txn_outcome *outcome) {
    bool done = outcome && outcome->result == TXN_DONE;
    call->reply.outcome = outcome;
    call->reply.ts = done ? outcome->commit_ts : 0;
    if (!outcome) return LEASE_NOT_FOUND;
    return done ? LEASE_DONE : LEASE_REFUSED;
}

void lease_hold_answer(struct lease_call *call, const struct txn_outcome *outcome,
                       enum lease_hold_state state) {
    call->reply.state = state;
    lease_call_answer(call, note_outcome(call, outcome));
}

static const struct txn_outcome *copy_outcome(struct arena *arena, const struct txn_outcome *from) {
    struct txn_outcome *outcome = ARENA_NEW_ARRAY(arena, struct txn_outcome, 1);
    *outcome = *from;
    outcome->detail = arena_copy(arena, from->detail);
    outcome->numbers = ARENA_NEW_ARRAY(arena, txn_amount, from->number_count);
    for (uint32_t i = 0; i < from->number_count; i++)
        outcome->numbers[i] = from->numbers[i];
    return outcome;
}

static void add_state(struct lease_call *call, const struct router_reply *reply) {
    struct lease_timer timer;
    enum lease_hold_state state = state_of(call, reply->rows, &timer);
    /* An end from before this reservation is that of an earlier hold with the same id. */
    bool predates = reply->rows[TIMER].version == 0 && reply->rows[END].version < call->reply.ts;
    call->reply.state = predates || !lease_call_owns(call, &timer) ? LEASE_HOLD_UNKNOWN : state;
    if (call->reply.state == LEASE_HOLD_UNKNOWN) call->reply.steps_skipped = false;
    if (call->may_have_lost && call->reply.state == LEASE_HOLD_CONFIRMED) {
        call->reply.result = note_outcome(call, NULL);
        call->reply.refused_key = SLICE_EMPTY;
    }
    lease_call_answer(call, call->reply.result);
}

void lease_hold_answer_with_state(struct lease_call *call, const struct txn_outcome *outcome) {
    call->reply.result = note_outcome(call, outcome ? copy_outcome(&call->arena, outcome) : NULL);
    call->has_result = true;
    read_rows(call, add_state);
}
