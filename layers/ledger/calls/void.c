/* Voids a pending transfer, or lets it expire: one read, and one write of its end. */
#include "layers/ledger/calls/booking.h"
#include "layers/ledger/calls/decision.h"
#include "layers/ledger/calls/judge.h"
#include "layers/ledger/calls/undecided.h"
#include "storage/mvcc.h"

struct run {
    struct ledger_pending pending;
    enum ledger_kind kind; /* VOID or EXPIRY */
    bool was_refused;
};

static void read_pending(struct ledger_call *call);

static void tell(struct ledger_call *call) {
    const struct run *run = call->state;
    struct ledger_history *history = ledger_call_tell_record(call, &run->pending.record);
    ASSERT(ledger_history_follow(&call->arena, history, &run->pending.now.end));
}

static void on_returned(struct ledger_call *call, const struct router_reply *reply) {
    struct run *run = call->state;
    if (reply->outcome->result != TXN_DONE) {
        run->was_refused = true;
        read_pending(call);
        return;
    }
    run->pending.now.end.kind = run->kind;
    run->pending.now.end.version = reply->outcome->commit_ts;
    tell(call);
    ledger_call_answer(call, LEDGER_DONE);
}

/* The expirer's wall clock has passed the deadline that it saw, but perhaps not an extended one. */
static bool is_due(const struct ledger_call *call, const struct ledger_record *pending) {
    const uint64_t seen = call->request->until;
    if (seen > 0 && pending->moment_ms > seen >> MVCC_TS_COUNTER_BITS) return false;
    return pending->moment_ms > 0 && pending->moment_ms <= call->as_of >> MVCC_TS_COUNTER_BITS;
}

static void on_decline_stored(struct ledger_call *call, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE)
        ledger_call_decline(call, (struct ledger_decline){.cause = LEDGER_CAUSE_NO_TRANSFER});
    else
        read_pending(call);
}

/* Only this answer could be followed by a void, so it is a decision. It guards the record's
 * absence, and so a void that has read the record needs no guard against it. */
static void store_decline(struct ledger_call *call) {
    const struct run *run = call->state;
    const struct txn_guard absent =
        ledger_guard_version(ledger_transfer_key(call, LEDGER_ROW_RECORD, run->pending.hash), 0);
    const struct ledger_decision decision =
        ledger_decision_decline(call, (struct ledger_decline){.cause = LEDGER_CAUSE_NO_TRANSFER});
    ledger_decision_store(call, &decision, &absent, on_decline_stored);
}

static void decline_unknown_id(struct ledger_call *call) {
    call->read_again = read_pending;
    ledger_call_decline(call, (struct ledger_decline){.cause = LEDGER_CAUSE_NO_TRANSFER});
}

static void on_pending(struct ledger_call *call, const struct router_reply *reply) {
    struct run *run = call->state;
    const struct ledger_record *pending = &run->pending.now.rest;
    const struct slice id = call->request->id;
    if (reply->rows[0].version != run->pending.record_version ||
        reply->rows[1].version != run->pending.end_version)
        run->was_refused = false;
    run->pending.record_version = reply->rows[0].version;
    if (reply->rows[0].version == 0) {
        ledger_call_if_live(call, decline_unknown_id, decline_unknown_id);
        return;
    }
    if (!ledger_call_take_record(call, &reply->rows[0], id, &run->pending.record) ||
        !ledger_pending_take_end(call, &reply->rows[1], &run->pending))
        return;
    tell(call);
    const struct ledger_decline decline = ledger_judge_pending(pending, &run->pending.now.end);
    call->reply.replayed =
        decline.cause == LEDGER_CAUSE_ALREADY_VOIDED || decline.cause == LEDGER_CAUSE_EXPIRED;
    /* A forced posting may follow an expiry, and a standby may lack it. */
    if (decline.cause == LEDGER_CAUSE_EXPIRED && run->kind == LEDGER_VOID)
        call->read_again = read_pending;
    if (call->reply.replayed)
        ledger_call_answer(call, LEDGER_DONE);
    else if (decline.cause != LEDGER_CAUSE_NONE)
        ledger_call_decline(call, decline);
    else if (run->kind == LEDGER_EXPIRY && !is_due(call, pending))
        ledger_call_refuse(call, LEDGER_NOT_FOUND, "the transfer is not due yet");
    else if (run->was_refused) /* only a changed row can refuse the write of a sound ledger */
        ledger_call_damaged(call, "accounts of transfer", id);
    else
        ledger_call_write(call, ledger_book_return(call, run->kind, &run->pending).command,
                          on_returned);
}

static void on_pending_and_decision(struct ledger_call *call, const struct router_reply *reply) {
    struct ledger_decision decision;
    if (reply->rows[2].version > 0) {
        if (ledger_decision_take(call, &reply->rows[2], &decision))
            ledger_decision_answer(call, &decision, true);
    } else if (reply->rows[0].version == 0) {
        ledger_call_if_live(call, store_decline, decline_unknown_id);
    } else {
        on_pending(call, reply);
    }
}

static void read_pending(struct ledger_call *call) {
    const struct run *run = call->state;
    struct slice keys[3] = {ledger_transfer_key(call, LEDGER_ROW_RECORD, run->pending.hash),
                            ledger_transfer_key(call, LEDGER_ROW_END, run->pending.hash)};
    if (ledger_call_has_id(call)) {
        keys[2] = ledger_decision_key(call);
        ledger_call_get(call, LEDGER_NEW_SNAPSHOT, keys, 3, on_pending_and_decision);
        return;
    }
    ledger_call_get(call, LEDGER_NEW_SNAPSHOT, keys, 2, on_pending);
}

void ledger_void_begin(struct ledger_call *call) {
    struct run *run = LEDGER_CALL_STATE(call, struct run);
    run->pending.hash = ledger_hash(&call->arena, call->request->id);
    run->kind = call->request->op == LEDGER_EXPIRE_TRANSFER ? LEDGER_EXPIRY : LEDGER_VOID;
    read_pending(call);
}
