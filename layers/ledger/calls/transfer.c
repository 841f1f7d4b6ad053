/* Makes one transfer. tests/models/ledger.pml checks these rules:
 *
 * 1. The write inserts the id's record, and so does a decline before anybody hears of it. So an id
 *    has one outcome, whichever calls race. Only a name that was never used stores no decline.
 * 2. The write guards the terms that it has used, whether they were read or guessed.
 * 3. A guess gives no answer but DONE. Every other answer follows a read, of one snapshot, and a
 *    record that this read finds comes before all else.
 * 4. A refused write becomes a decline only if that read shows that the terms it has used were in
 *    force from before it was sent, and that the transfer still has the same legs, and its
 *    pending transfer the same end row. Otherwise the call writes again.
 * 5. Nothing is declined while the id's record may still arrive (undecided.h).
 *
 *   begin ─ guesses ─────▶ book ─ done ──────────────────────────────▶ answer
 *     │                    ▲  │ refused
 *     └──────▶ read_facts ─┘◀─┘
 *                ├─ the id has a record ─────────────────────────────▶ replay
 *                └─ declined ─▶ record_decline ─ done ───────────────▶ answer
 *                                     └─ the id has a record ─▶ read_facts
 *
 * An adjustment, a posting or a reversal first reads its original, which names the accounts. A
 * transfer with chosen amounts first reads its sources, and keeps the rules of chooser.c too. */
#include "base/numbers.h"
#include "layers/ledger/calls/booking.h"
#include "layers/ledger/calls/choice.h"
#include "layers/ledger/calls/chooser.h"
#include "layers/ledger/calls/judge.h"
#include "layers/ledger/calls/repeat.h"
#include "layers/ledger/calls/undecided.h"
#include "layers/ledger/calls/validate.h"
#include "storage/mvcc.h"

#define OWN_ROW 0U

/* Of the last write. */
struct refusal {
    bool is_damage;                /* none of the ledger's own writes can cause it */
    bool is_cut;                   /* that is, a range begins in the head of a journal */
    struct ledger_decline decline; /* NONE: only a read can say what it means */
    uint64_t sent_after_ts;        /* the oracle had issued this before it was sent */
    uint64_t end_version;          /* that it has assumed */
    uint32_t leg_count;
    const struct ledger_leg *legs;
    const struct ledger_terms *terms;
};

struct run {
    const struct ledger_transfer *asked;
    struct slice hash;
    struct ledger_record record;      /* to be stored */
    struct ledger_terms *terms;       /* of each of its legs */
    struct ledger_original *original; /* NULL: it names none */
    struct ledger_chooser *chooser;   /* NULL: its amounts are fixed */
    const struct ledger_record *read; /* the terms of its legs are being read; NULL: none are */
    struct ledger_booking booking;
    struct refusal refusal;
    /* The answer unless the id has a record, since the write cannot be made. 0: there is none. */
    enum ledger_result rejection;
    struct slice rejection_text;
    bool has_met_standby;
};

static void read_facts(struct ledger_call *call);

static bool has_original(const struct run *run) {
    return run->original != NULL;
}

/* Of the pending transfer that it names. 0: there is no such row. */
static uint64_t end_version_of(const struct run *run) {
    return has_original(run) ? run->original->named.end_version : 0;
}

static void take_asked_legs(struct ledger_call *call) {
    struct run *run = call->state;
    struct ledger_record *record = &run->record;
    record->leg_count = run->asked->leg_count;
    record->legs = ARENA_NEW_ARRAY(&call->arena, struct ledger_leg, record->leg_count + 1);
    for (uint32_t i = 0; i < record->leg_count; i++)
        record->legs[i] =
            (struct ledger_leg){run->asked->legs[i].account, run->asked->legs[i].amount};
}

/* ---- answers ---- */

static void tell(struct ledger_call *call, const struct ledger_record *record) {
    ledger_call_tell_record(call, record);
    if (record->decline.cause == LEDGER_CAUSE_NONE)
        ledger_call_answer(call, LEDGER_DONE);
    else
        ledger_call_decline(call, record->decline);
}

static void replay(struct ledger_call *call, const struct range_row *row) {
    const struct run *run = call->state;
    struct ledger_record stored;
    if (!ledger_call_take_record(call, row, run->asked->id, &stored)) return;
    const struct ledger_history *first = ledger_call_tell_record(call, &stored);
    call->reply = ledger_judge_repeat(&call->arena, run->asked, first);
    ledger_call_answer(call, call->reply.result);
}

static void on_decline_recorded(struct ledger_call *call, const struct router_reply *reply) {
    struct run *run = call->state;
    if (reply->outcome->result != TXN_DONE) {
        run->record.decline = (struct ledger_decline){0};
        read_facts(call);
        return;
    }
    run->record.version = reply->outcome->commit_ts;
    tell(call, &run->record);
}

static void record_decline(struct ledger_call *call, struct ledger_decline decline) {
    struct run *run = call->state;
    ASSERT(decline.cause != LEDGER_CAUSE_IMPORTING); /* invariant 5 */
    ASSERT(decline.cause != LEDGER_CAUSE_NONE);
    ASSERT(run->read || has_original(run)); /* invariant 3: either means that it has read */
    take_asked_legs(call);
    run->record.of = run->asked->of;
    run->record.moment_ms = 0;
    run->record.is_late = false;
    run->record.keep_open = run->asked->keep_open;
    run->record.decline = decline;
    struct txn_op insert =
        ledger_op_on(TXN_OP_INSERT, ledger_transfer_key(call, LEDGER_ROW_RECORD, run->hash),
                     ledger_record_encode(&call->arena, &run->record));
    ledger_call_write(call, (struct txn_command){.op_count = 1, .ops = &insert},
                      on_decline_recorded);
}

/* ---- the write ---- */

static void explain_refusal(struct run *run, const struct txn_outcome *outcome) {
    const struct ledger_booking *booking = &run->booking;
    struct refusal *refusal = &run->refusal;
    const enum txn_result result = outcome->result;
    const bool is_of_guard = result == TXN_REFUSED_GUARD || result == TXN_REFUSED_TOO_OLD;
    const uint32_t first_own = is_of_guard ? booking->ledger_guards : booking->ledger_ops;
    if (result == TXN_REFUSED_REQUEST_ID_REUSED) return;
    if (outcome->index >= first_own) {
        refusal->decline = (struct ledger_decline){.cause = is_of_guard ? LEDGER_CAUSE_GUARD
                                                                        : LEDGER_CAUSE_OPERATION,
                                                   .index = outcome->index - first_own,
                                                   .refusal = result};
    } else if (result == TXN_REFUSED_BOUND || result == TXN_REFUSED_OVERFLOW) {
        const struct ledger_bound_meaning *meaning = &booking->meanings[outcome->index];
        refusal->decline.cause = meaning->cause;
        refusal->decline.account = meaning->account;
    } else if (!is_of_guard) {
        /* A row may exist because another call has the id or has changed the pending transfer.
         * The read then finds that first. */
        refusal->is_damage = true;
        refusal->is_cut = result == TXN_REFUSED_JOURNAL_BOUND;
        refusal->decline.account = booking->meanings[outcome->index].account;
    }
}

/* An earlier call may have booked the id, when the caller's steps were still possible. */
static void reject_unless_booked(struct ledger_call *call, enum ledger_result result,
                                 struct slice text) {
    struct run *run = call->state;
    run->rejection = result;
    run->rejection_text = arena_copy(&call->arena, text);
    read_facts(call);
}

/* A standby may have the id's record. If it has none, it refuses the next write too. */
static void on_rejected(struct ledger_call *call, const struct router_reply *reply) {
    struct run *run = call->state;
    if (reply->reason == REASON_STANDBY) {
        run->has_met_standby = true;
        read_facts(call);
        return;
    }
    reject_unless_booked(call, reply->code == ROUTER_DENIED ? LEDGER_DENIED : LEDGER_INVALID,
                         reply->text);
}

static void on_booked(struct ledger_call *call, const struct router_reply *reply) {
    struct run *run = call->state;
    if (reply->outcome->result == TXN_REFUSED_WORK) {
        reject_unless_booked(call, LEDGER_INVALID,
                             slice_from_text(txn_result_text(TXN_REFUSED_WORK)));
        return;
    }
    if (reply->outcome->result != TXN_DONE) {
        explain_refusal(run, reply->outcome);
        read_facts(call);
        return;
    }
    for (uint32_t i = 0; !run->read && i < run->record.leg_count; i++)
        ledger_memory_note_terms(call->env.memory, call->request->ledger,
                                 run->record.legs[i].account, &run->terms[i]);
    run->record.version = reply->outcome->commit_ts;
    tell(call, &run->record);
}

/* From when a timeout counts. After an outage the oracle lags until its clock is confirmed, and
 * then leaps. A deadline by its time alone could have passed by then. */
static uint64_t timeout_start_ms(const struct ledger_call *call, uint64_t oracle_ms) {
    const uint64_t wall_ms = call->env.clock ? clock_wall_ms(call->env.clock) + 1 : 0;
    return max_u64(oracle_ms, min_u64(wall_ms, oracle_ms + LEDGER_ORACLE_LAG_MS_MAX));
}

/* `now_ms` is the oracle's time, or a little more. */
static void book(struct ledger_call *call, uint64_t now_ms) {
    struct run *run = call->state;
    struct ledger_record *record = &run->record;
    ASSERT(record->decline.cause == LEDGER_CAUSE_NONE && run->rejection == 0);
    ASSERT(ledger_judge_states(record, run->terms).cause == LEDGER_CAUSE_NONE);
    for (uint32_t i = 0; i < record->leg_count; i++)
        record->legs[i].currency = slice_from_text(run->terms[i].currency);
    if (run->asked->timeout_ms > 0)
        record->moment_ms = timeout_start_ms(call, now_ms) + run->asked->timeout_ms;
    if (has_original(run)) record->of = run->original->id;
    run->booking = ledger_book_transfer(call, record, run->hash, run->terms, run->original);
    ASSERT_CMP(run->booking.ledger_guards, >=, record->leg_count); /* invariant 2 */
    if (run->chooser) ledger_chooser_bind(run->chooser, run->terms, &run->booking);
    run->refusal = (struct refusal){.sent_after_ts = ledger_memory_issued_ts(call->env.memory),
                                    .end_version = end_version_of(run),
                                    .leg_count = record->leg_count,
                                    .legs = record->legs,
                                    .terms = run->terms};
    if (!run->has_met_standby) call->if_rejected = on_rejected;
    ledger_call_write(call, run->booking.command, on_booked);
}

static uint64_t remembered_now_ms(const struct ledger_call *call) {
    return ledger_memory_now_ms(call->env.memory, call->env.port.now_us(call->env.port.ctx));
}

/* It gives chosen legs their amounts. */
static bool balances_by_guess(struct run *run) {
    struct ledger_record *record = &run->record;
    struct buf error = {0};
    const bool is_valid =
        run->chooser ? ledger_validate_choices_balance(run->asked, run->terms, &error)
                     : ledger_validate_balance(record->legs, run->terms, record->leg_count, &error);
    buf_done(&error);
    if (!is_valid || !run->chooser) return is_valid;
    return ledger_chooser_choose(run->chooser, run->terms, record).cause == LEDGER_CAUSE_NONE;
}

/* Invariant 3: a guess that would not let the transfer pass is not used. */
static bool guess_terms(struct ledger_call *call) {
    struct run *run = call->state;
    const struct ledger_record *record = &run->record;
    if (run->asked->timeout_ms > 0 && remembered_now_ms(call) == 0) return false;
    run->terms = ARENA_NEW_ARRAY(&call->arena, struct ledger_terms, record->leg_count + 1);
    for (uint32_t i = 0; i < record->leg_count; i++)
        if (!ledger_memory_guess(call->env.memory, call->request->ledger, record->legs[i].account,
                                 &run->terms[i]))
            return false;
    return balances_by_guess(run) &&
           ledger_judge_states(record, run->terms).cause == LEDGER_CAUSE_NONE;
}

static void guess_or_read(struct ledger_call *call) {
    if (guess_terms(call))
        book(call, remembered_now_ms(call));
    else
        read_facts(call);
}

static void on_sources(struct ledger_call *call, const struct router_reply *reply) {
    const struct run *run = call->state;
    if (ledger_chooser_take(run->chooser, reply->rows).len == 0)
        guess_or_read(call);
    else
        read_facts(call);
}

/* Most choices need only one range's rows, and no snapshot. */
static void peek_at_sources(struct ledger_call *call) {
    const struct run *run = call->state;
    struct slice *keys = ARENA_NEW_ARRAY(&call->arena, struct slice, run->record.leg_count);
    const uint32_t count = ledger_chooser_keys(run->chooser, keys);
    if (count == 0) {
        guess_or_read(call);
        return;
    }
    call->if_rejected = on_rejected;
    ledger_call_peek(call, keys, count, on_sources);
}

/* ---- judging what was read ---- */

/* Invariant 4. `rows` has the terms of the legs of `run->read`. */
static bool refusal_stands(const struct run *run, const struct range_row *rows) {
    const struct refusal *refusal = &run->refusal;
    if (refusal->leg_count != run->record.leg_count || refusal->end_version != end_version_of(run))
        return false;
    for (uint32_t i = 0; i < refusal->leg_count; i++) {
        /* What is left for a reversal may have shrunk. A chooser judges its amounts itself. */
        if (!run->chooser && refusal->legs[i].amount != run->record.legs[i].amount) return false;
        const struct range_row *row = &rows[ledger_find_leg(run->read, refusal->legs[i].account)];
        struct ledger_terms terms;
        if (row->version > refusal->sent_after_ts || !ledger_terms_decode(row->value, &terms) ||
            !ledger_terms_equal(&terms, &refusal->terms[i]))
            return false;
    }
    return refusal->is_damage || refusal->decline.cause != LEDGER_CAUSE_NONE;
}

static void on_live(struct ledger_call *call) {
    const struct run *run = call->state;
    record_decline(call, run->record.decline);
}

static void on_unused(struct ledger_call *call) {
    struct run *run = call->state;
    call->reply.decline = run->record.decline;
    run->record.decline = (struct ledger_decline){0};
    call->read_again = read_facts;
    ledger_call_refuse(call, LEDGER_DECLINED,
                       "there is no ledger %.*s; check its name, or open its accounts first",
                       LEDGER_TEXT(call->request->ledger));
}

static void on_no_account(struct ledger_call *call) {
    ledger_call_if_live(call, on_live, on_unused);
}

/* Invariant 5, for a cause that rests on no account's terms. */
static void decline_if_live(struct ledger_call *call, struct ledger_decline decline) {
    struct run *run = call->state;
    run->record.decline = decline;
    if (decline.cause == LEDGER_CAUSE_NO_TRANSFER)
        ledger_call_if_live(call, on_live, on_unused);
    else /* an import changes no original */
        ledger_call_if_any_account(call, on_live, on_unused);
}

/* False: the call has gone on otherwise. */
static bool take_terms(struct ledger_call *call, const struct range_row *rows) {
    struct run *run = call->state;
    const struct ledger_record *record = &run->record;
    struct slice missing[LEDGER_LEGS_MAX];
    uint32_t missing_count = 0;
    run->terms = ARENA_NEW_ARRAY(&call->arena, struct ledger_terms, record->leg_count + 1);
    for (uint32_t i = 0; i < record->leg_count; i++) {
        const struct slice account = record->legs[i].account;
        const struct range_row *row = &rows[ledger_find_leg(run->read, account)];
        if (row->version == 0) {
            missing[missing_count++] = account;
            continue;
        }
        if (!ledger_call_take_terms(call, row, account, &run->terms[i])) return false;
        ledger_memory_note_terms(call->env.memory, call->request->ledger, account, &run->terms[i]);
        if (run->terms[i].state == LEDGER_IMPORTING) {
            ledger_call_await_seal(call, account);
            return false;
        }
    }
    if (missing_count == 0) return true;
    run->record.decline = (struct ledger_decline){LEDGER_CAUSE_NO_ACCOUNT, missing[0]};
    ledger_call_unless_discarded(call, missing, missing_count,
                                 missing_count < record->leg_count ? on_live : on_no_account);
    return false;
}

/* This answer takes no write, and a standby may lack the id's record. */
static void refuse_at_primary(struct ledger_call *call, enum ledger_result result,
                              struct slice text) {
    call->read_again = read_facts;
    ledger_call_refuse(call, result, "%.*s", LEDGER_TEXT(text));
}

/* Postings in parts may leave a rest that does not balance. A further one may change that. */
static void refuse_unbalanced(struct ledger_call *call, struct slice text) {
    const struct run *run = call->state;
    if (run->asked->kind == LEDGER_POSTING && run->asked->leg_count == 0 && end_version_of(run) > 0)
        record_decline(call, (struct ledger_decline){.cause = LEDGER_CAUSE_EXCEEDS_ORIGINAL});
    else
        refuse_at_primary(call, LEDGER_INVALID, text);
}

/* Gives the legs their amounts. The chooser's rows follow the terms. False: the call has gone on
 * otherwise. */
static bool choose_amounts(struct ledger_call *call, const struct range_row *terms_rows) {
    struct run *run = call->state;
    struct buf error = {0};
    if (!ledger_validate_choices_balance(run->asked, run->terms, &error)) {
        refuse_at_primary(call, LEDGER_INVALID, slice_from_buf(&error));
        buf_done(&error);
        return false;
    }
    const struct slice damaged =
        ledger_chooser_take(run->chooser, terms_rows + run->record.leg_count);
    if (damaged.len > 0) {
        ledger_call_damaged(call, "amounts of", damaged);
        return false;
    }
    const struct ledger_decline lack =
        ledger_chooser_choose(run->chooser, run->terms, &run->record);
    struct ledger_decline decline = ledger_judge_states(&run->record, run->terms);
    if (decline.cause == LEDGER_CAUSE_NONE) decline = lack;
    if (decline.cause != LEDGER_CAUSE_NONE) {
        record_decline(call, decline);
        return false;
    }
    if (ledger_chooser_doubts(run->chooser, run->refusal.decline.account))
        run->refusal.decline.cause = LEDGER_CAUSE_NONE;
    if (refusal_stands(run, terms_rows) || !ledger_chooser_lock_if_due(run->chooser, run->hash))
        return true;
    read_facts(call);
    return false;
}

static void judge_terms(struct ledger_call *call, const struct range_row *rows) {
    struct run *run = call->state;
    const struct ledger_record *record = &run->record;
    const struct ledger_decline *refused = &run->refusal.decline;
    struct buf error = {0};
    if (!take_terms(call, rows)) return;
    if (run->chooser && !choose_amounts(call, rows)) return;
    const struct ledger_decline decline = ledger_judge_states(record, run->terms);
    if (!ledger_validate_balance(record->legs, run->terms, record->leg_count, &error))
        refuse_unbalanced(call, slice_from_buf(&error));
    else if (decline.cause != LEDGER_CAUSE_NONE)
        record_decline(call, decline);
    else if (!refusal_stands(run, rows))
        book(call, (call->as_of >> MVCC_TS_COUNTER_BITS) + 1);
    else if (!run->refusal.is_damage)
        record_decline(call, *refused);
    else if (run->refusal.is_cut)
        ledger_call_refuse(call, LEDGER_DAMAGED,
                           "a range begins between the amounts of account %.*s and their entries; "
                           "find it with `flotilla admin ranges`, and merge it",
                           LEDGER_TEXT(refused->account));
    else if (refused->account.len > 0)
        ledger_call_damaged(call, "amounts or entries of account", refused->account);
    else
        ledger_call_damaged(call, "rows of transfer", record->id);
    buf_done(&error);
}

/* The original's rows follow the terms. */
static void judge_original(struct ledger_call *call, const struct range_row *terms_rows) {
    struct run *run = call->state;
    const struct range_row *rows = terms_rows + (run->read ? run->read->leg_count : 0);
    const struct ledger_verdict verdict =
        ledger_original_judge(call, run->original, rows, &run->record);
    if (verdict.kind == LEDGER_VERDICT_ANSWERED) return;
    if (verdict.kind == LEDGER_VERDICT_READ_MORE)
        read_facts(call);
    else if (verdict.kind == LEDGER_VERDICT_INVALID)
        refuse_at_primary(call, LEDGER_INVALID, slice_from_text(verdict.text));
    else if (run->original->record.decline.cause != LEDGER_CAUSE_NONE)
        record_decline(call, verdict.decline);
    else if (verdict.kind == LEDGER_VERDICT_DECLINED)
        decline_if_live(call, verdict.decline);
    else if (run->read)
        judge_terms(call, terms_rows);
    else
        guess_or_read(call);
}

static void on_facts(struct ledger_call *call, const struct router_reply *reply) {
    const struct run *run = call->state;
    if (reply->rows[OWN_ROW].version > 0)
        replay(call, &reply->rows[OWN_ROW]);
    else if (run->rejection != 0)
        refuse_at_primary(call, run->rejection, run->rejection_text);
    else if (has_original(run))
        judge_original(call, reply->rows + OWN_ROW + 1);
    else
        judge_terms(call, reply->rows + OWN_ROW + 1);
}

/* The own record; the terms, once the accounts are known; and the original's or chooser's rows. */
static void read_facts(struct ledger_call *call) {
    struct run *run = call->state;
    run->read = &run->record;
    if (has_original(run)) run->read = run->original->is_known ? &run->original->record : NULL;
    const uint32_t legs = run->read ? run->read->leg_count : 0;
    struct slice *keys =
        ARENA_NEW_ARRAY(&call->arena, struct slice, 1 + LEDGER_ORIGINAL_KEYS + 2 * legs);
    uint32_t count = 0;
    keys[count++] = ledger_transfer_key(call, LEDGER_ROW_RECORD, run->hash);
    for (uint32_t i = 0; i < legs; i++)
        keys[count++] = ledger_account_key(call, LEDGER_ROW_TERMS, run->read->legs[i].account);
    if (has_original(run)) count += ledger_original_keys(call, run->original, keys + count);
    if (run->chooser) count += ledger_chooser_keys(run->chooser, keys + count);
    ledger_call_get(call, LEDGER_NEW_SNAPSHOT, keys, count, on_facts);
}

void ledger_transfer_begin(struct ledger_call *call) {
    const struct ledger_transfer *asked = call->request->transfers;
    struct run *run = LEDGER_CALL_STATE(call, struct run);
    run->asked = asked;
    run->hash = ledger_hash(&call->arena, asked->id);
    if (asked->of.len > 0) run->original = ledger_original_new(call);
    run->record = (struct ledger_record){.kind = asked->kind,
                                         .id = asked->id,
                                         .of = asked->of,
                                         .data = asked->data,
                                         .user = call->env.user,
                                         .forced = asked->forced,
                                         .may_exceed = asked->may_exceed};
    ledger_digest(asked, run->record.digest);
    take_asked_legs(call);
    run->chooser = ledger_chooser_new(call);
    if (has_original(run))
        read_facts(call);
    else if (run->chooser)
        peek_at_sources(call);
    else
        guess_or_read(call);
}
