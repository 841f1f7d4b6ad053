/* Opens and changes accounts. A change reads the account, and guards the versions of its terms and
 * data. Its write adds a line to the account's history, and decides its id (decision.h). An opening
 * needs no decision: the account exists after every final answer, so no later attempt can write.
 * If the ledger has no catalog entry, the opening's write makes it.
 *
 * A ceiling needs the counter `posted`, which most accounts do without. To give an account one
 * under load, a first write makes all later transfers count. From then on, what that counter lacks
 * stays the same. A second write adds it, and sets the ceiling.
 *
 * A freeze is the only change that passes an operator's pause. Its write puts the marker again, so
 * a command that has read the books at rest notices it. The books may be damaged meanwhile, so a
 * freeze that cannot be done waits for the resume. */
#include "layers/ledger/calls/booking.h"
#include "layers/ledger/calls/decision.h"
#include "layers/ledger/calls/redact.h"
#include "layers/ledger/calls/undecided.h"
#include "layers/ledger/calls/unfinished.h"
#include "layers/ledger/calls/validate.h"
#include "layers/ledger/rows/catalog.h"
#include "layers/ledger/rows/traces.h"

enum { TERMS, DATA, AVAILABLE, HELD, POSTED, ROWS };

struct run {
    struct slice keys[ROWS];
    struct ledger_terms terms; /* that it writes */
    bool is_first_of_two;
    struct txn_guard basis;          /* the terms are as they were read */
    struct ledger_decision decision; /* that changes nothing */
    struct txn_guard guards[5];
    struct txn_op ops[5];
    struct txn_command command;
};

static struct run *run_new(struct ledger_call *call) {
    static const enum ledger_row rows[ROWS] = {LEDGER_ROW_TERMS, LEDGER_ROW_DIRECTORY,
                                               LEDGER_ROW_AVAILABLE, LEDGER_ROW_HELD,
                                               LEDGER_ROW_POSTED};
    struct run *run = LEDGER_CALL_STATE(call, struct run);
    for (size_t i = 0; i < ROWS; i++)
        run->keys[i] = ledger_account_key(call, rows[i], call->request->id);
    return run;
}

static void add_op(struct run *run, struct txn_op op) {
    ASSERT_CMP(run->command.op_count, <, sizeof(run->ops) / sizeof(*run->ops));
    run->ops[run->command.op_count++] = op;
}

static void add_guard(struct run *run, const struct range_row *rows, size_t row) {
    ASSERT_CMP(run->command.guard_count, <, sizeof(run->guards) / sizeof(*run->guards));
    run->guards[run->command.guard_count++] =
        ledger_guard_version(run->keys[row], rows[row].version);
}

static void begin_write(struct ledger_call *call) {
    struct run *run = call->state;
    run->command = (struct txn_command){.guard_count = 1, .guards = run->guards, .ops = run->ops};
    run->guards[0] = ledger_guard_version(ledger_prefix(&call->arena, call->request->ledger),
                                          call->pause.version);
}

static bool is_paused(const struct ledger_call *call) {
    return call->pause.version > 0;
}

static void send_write(struct ledger_call *call, ledger_reply_fn *then) {
    struct run *run = call->state;
    if (is_paused(call))
        add_op(run, ledger_op_on(TXN_OP_PUT, run->guards[0].key, call->pause.value));
    ledger_call_write(call, run->command, then);
}

static void add_history(struct ledger_call *call, uint8_t what, uint64_t place) {
    struct run *run = call->state;
    const struct ledger_key key = {
        .row = LEDGER_ROW_CHANGE, .account = call->request->id, .place = place};
    const struct ledger_change_record change = {
        .what = what, .id = call->request->change_id, .user = call->env.user, .terms = run->terms};
    add_op(run, ledger_op_on(TXN_OP_INSERT, ledger_call_key(call, key),
                             ledger_change_encode(&call->arena, &change)));
}

static void answer_written(struct ledger_call *call) {
    const struct run *run = call->state;
    if (!is_paused(call)) /* a guess of the pause's stamp would pass the pause */
        ledger_memory_note_terms(call->env.memory, call->request->ledger, call->request->id,
                                 &run->terms);
    ledger_call_answer(call, LEDGER_DONE);
}

/* ---- opening ---- */

enum { OPENING = DATA + 1, OPENING_ROWS };

static void on_existing(struct ledger_call *call, const struct router_reply *reply) {
    const struct run *run = call->state;
    const struct slice id = call->request->id;
    struct ledger_terms terms;
    if (!ledger_call_take_terms(call, &reply->rows[TERMS], id, &terms)) return;
    ledger_call_tell_account(call, &terms, reply->rows[DATA].value);
    /* A repeat is compared with what it has opened, whatever has changed since. */
    const struct range_row *first = &reply->rows[OPENING];
    struct ledger_change_record opening;
    if (ledger_call_has_id(call) && ledger_change_decode(first->value, first->version, &opening) &&
        slice_equal(opening.id, call->request->change_id))
        terms = opening.terms;
    struct ledger_terms asked = terms;
    asked.floor = run->terms.floor;
    asked.ceiling = run->terms.ceiling;
    call->reply.replayed =
        ledger_same_currency(&terms, &run->terms) && ledger_terms_equal(&terms, &asked);
    if (call->reply.replayed)
        ledger_call_answer(call, LEDGER_DONE);
    else
        ledger_call_refuse(call, LEDGER_MISMATCH,
                           "account %.*s exists with another currency, floor or ceiling; update "
                           "it, or choose another id",
                           LEDGER_TEXT(id));
}

static void look_for_entry(struct ledger_call *call);

/* The first guard is the marker's, and a second one the catalog entry's. */
static void on_opened(struct ledger_call *call, const struct router_reply *reply) {
    const struct run *run = call->state;
    if (reply->outcome->result == TXN_REFUSED_GUARD) {
        if (reply->outcome->index == 0)
            ledger_call_paused(call);
        else
            look_for_entry(call);
        return;
    }
    if (reply->outcome->result != TXN_DONE) {
        const struct slice keys[OPENING_ROWS] = {
            run->keys[TERMS], run->keys[DATA],
            ledger_account_key(call, LEDGER_ROW_CHANGE, call->request->id)};
        ledger_call_get(call, LEDGER_NEW_SNAPSHOT, keys, OPENING_ROWS, on_existing);
        return;
    }
    ledger_call_tell_account(call, &run->terms, call->request->change.data);
    answer_written(call);
}

static void write_opening(struct ledger_call *call, bool makes_entry) {
    const struct ledger_change *change = &call->request->change;
    const struct slice ledger = call->request->ledger;
    const struct ledger_catalog_entry none = {0};
    struct run *run = call->state;
    run->terms = change->terms;
    if (run->terms.state == 0) run->terms.state = LEDGER_OPEN;
    run->terms.counts_posted = run->terms.ceiling.is_set;
    run->terms.imported_ms = run->terms.imported_version = 0;
    run->terms.copy = ledger_memory_usual_copy(call->env.memory, ledger);
    begin_write(call);
    add_op(run, ledger_op_on(TXN_OP_INSERT, run->keys[TERMS],
                             ledger_terms_encode(&call->arena, &run->terms)));
    /* A put, so that an audit rule records who has opened the account. */
    add_op(run, ledger_op_on(TXN_OP_PUT, run->keys[DATA], change->data));
    add_history(call, LEDGER_CHANGED_OPENED, 0);
    if (makes_entry) {
        run->guards[run->command.guard_count++] = ledger_catalog_guard(&call->arena, ledger, &none);
        add_op(run, ledger_catalog_put(&call->arena, ledger, &none));
        run->command.reserved = true; /* so it needs no permission of its own */
    }
    send_write(call, on_opened);
}

static void on_entry(struct ledger_call *call, const struct router_reply *reply) {
    const bool exists = reply->rows->version > 0;
    if (exists) ledger_memory_note_entry(call->env.memory, call->request->ledger);
    write_opening(call, !exists);
}

static void look_for_entry(struct ledger_call *call) {
    const struct slice key = ledger_catalog_key(&call->arena, call->request->ledger);
    ledger_call_peek(call, &key, 1, on_entry);
}

void ledger_open_begin(struct ledger_call *call) {
    run_new(call);
    if (!ledger_memory_has_entry(call->env.memory, call->request->ledger))
        look_for_entry(call);
    else
        write_opening(call, false);
}

/* ---- changing ---- */

static void read_account(struct ledger_call *call);

static bool redacts(const struct ledger_call *call) {
    return call->request->op == LEDGER_REDACT;
}

static void answer_unchanged(struct ledger_call *call) {
    const struct run *run = call->state;
    ledger_decision_answer(call, &run->decision, run->decision.result == LEDGER_DONE);
}

static void on_decision_stored(struct ledger_call *call, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE)
        answer_unchanged(call);
    else
        read_account(call);
}

static void change_nothing(struct ledger_call *call, struct ledger_decision decision) {
    struct run *run = call->state;
    run->decision = decision;
    if (ledger_call_has_id(call)) {
        begin_write(call);
        run->guards[run->command.guard_count++] = run->basis;
        add_op(run, ledger_decision_insert(call, decision));
        send_write(call, on_decision_stored);
        return;
    }
    call->read_again = read_account;
    answer_unchanged(call);
}

static void decline(struct ledger_call *call, enum ledger_cause cause) {
    change_nothing(
        call, ledger_decision_decline(call, (struct ledger_decline){cause, call->request->id}));
}

static void on_updated(struct ledger_call *call, const struct router_reply *reply) {
    const struct run *run = call->state;
    const enum txn_result result = reply->outcome->result;
    if (result == TXN_DONE && redacts(call)) ledger_redact_tell_start(call, call->as_of);
    if (result == TXN_DONE && !run->is_first_of_two)
        answer_written(call);
    else if (result == TXN_DONE || result == TXN_REFUSED_GUARD || result == TXN_REFUSED_EXISTS)
        read_account(call);
    else
        ledger_call_damaged(call, "amounts of", call->request->id);
}

static struct ledger_terms changed_terms(struct ledger_terms terms,
                                         const struct ledger_change *change) {
    if (change->terms.state != 0) terms.state = change->terms.state;
    if (change->seals && terms.state == LEDGER_IMPORTING) terms.state = LEDGER_OPEN;
    if (terms.state != LEDGER_IMPORTING) terms.imported_ms = terms.imported_version = 0;
    if (change->sets_floor) terms.floor = change->terms.floor;
    if (change->sets_ceiling) {
        terms.ceiling = change->terms.ceiling;
        terms.counts_posted = terms.ceiling.is_set;
    }
    return terms;
}

/* Adds what closing and a new ceiling need. False: the call has gone on otherwise. */
static bool add_amounts(struct ledger_call *call, const struct ledger_terms *before,
                        const struct range_row *rows) {
    struct run *run = call->state;
    const struct slice id = call->request->id;
    const bool closes = run->terms.state == LEDGER_CLOSED && before->state != LEDGER_CLOSED;
    const bool gets_ceiling = run->terms.ceiling.is_set && !before->ceiling.is_set;
    txn_amount amounts[ROWS] = {0};
    txn_amount lacking;
    if (before->counts_posted && !run->terms.counts_posted)
        add_op(run, ledger_op_on(TXN_OP_DELETE, run->keys[POSTED], SLICE_EMPTY));
    if (!closes && !gets_ceiling) return true;
    for (size_t row = AVAILABLE; row < ROWS; row++)
        if (!ledger_call_take_counter(call, &rows[row], id, &amounts[row])) return false;
    if (closes && (amounts[AVAILABLE] != 0 || amounts[HELD] != 0)) {
        decline(call, LEDGER_CAUSE_NOT_EMPTY);
        return false;
    }
    if (__builtin_add_overflow(amounts[AVAILABLE], amounts[HELD], &lacking) ||
        __builtin_sub_overflow(lacking, amounts[POSTED], &lacking)) {
        ledger_call_damaged(call, "amounts of", id);
        return false;
    }
    run->is_first_of_two = gets_ceiling && !before->counts_posted;
    if (run->is_first_of_two) {
        run->terms = *before;
        run->terms.counts_posted = true;
        return true;
    }
    if (gets_ceiling) add_op(run, ledger_op_add(run->keys[POSTED], lacking));
    if (closes) add_guard(run, rows, AVAILABLE);
    if (closes) add_guard(run, rows, HELD);
    return true;
}

static uint8_t differences(const struct ledger_terms *before, const struct ledger_terms *after) {
    uint8_t what = 0;
    if (before->state != after->state) what |= LEDGER_CHANGED_STATE;
    if (!ledger_bounds_equal(before->floor, after->floor)) what |= LEDGER_CHANGED_FLOOR;
    if (!ledger_bounds_equal(before->ceiling, after->ceiling)) what |= LEDGER_CHANGED_CEILING;
    return what;
}

static void add_decision(struct ledger_call *call, uint8_t what) {
    struct run *run = call->state;
    if (run->is_first_of_two)
        run->guards[run->command.guard_count++] =
            ledger_guard_version(ledger_decision_key(call), 0);
    else
        add_op(run, ledger_decision_insert(
                        call, (struct ledger_decision){.result = LEDGER_DONE, .index = what}));
}

static void write_change(struct ledger_call *call, const struct ledger_terms *before,
                         const struct range_row *rows) {
    struct run *run = call->state;
    const struct ledger_change *change = &call->request->change;
    struct slice data = change->sets_data ? change->data : rows[DATA].value;
    if (redacts(call)) data = SLICE_EMPTY;
    begin_write(call);
    run->is_first_of_two = false;
    if (!add_amounts(call, before, rows)) return;
    uint8_t what = differences(before, &run->terms);
    if (!run->is_first_of_two && !slice_equal(data, rows[DATA].value)) what |= LEDGER_CHANGED_DATA;
    if (redacts(call)) what |= LEDGER_CHANGED_REDACTED;
    if (!ledger_terms_equal(before, &run->terms)) {
        ASSERT(ledger_same_currency(before, &run->terms));
        ASSERT(before->state != LEDGER_CLOSED);
        ASSERT(before->state == LEDGER_IMPORTING || run->terms.state != LEDGER_IMPORTING);
        add_op(run, ledger_op_on(TXN_OP_PUT, run->keys[TERMS],
                                 ledger_terms_encode(&call->arena, &run->terms)));
    }
    if (what & (LEDGER_CHANGED_DATA | LEDGER_CHANGED_REDACTED))
        add_op(run, ledger_op_on(TXN_OP_PUT, run->keys[DATA], data));
    if (run->command.op_count == 0) {
        change_nothing(call, (struct ledger_decision){.result = LEDGER_DONE});
        return;
    }
    /* Each change writes one of these two rows. So the next one has read a later snapshot. */
    add_guard(run, rows, TERMS);
    add_guard(run, rows, DATA);
    if (what != 0) add_history(call, what, call->as_of);
    if (ledger_call_has_id(call)) add_decision(call, what);
    ledger_call_tell_account(call, &run->terms, data);
    send_write(call, on_updated);
}

/* A freeze reads no amounts, so it does not wait for the account's payments twice. The catalog
 * entry and the decision follow these rows. */
static uint32_t own_rows(const struct ledger_call *call) {
    const struct ledger_change *change = &call->request->change;
    const bool reads_amounts =
        change->sets_ceiling || change->seals || change->terms.state == LEDGER_CLOSED;
    return reads_amounts ? ROWS : DATA + 1;
}

static bool reads_entry(const struct ledger_call *call) {
    return call->request->change.seals || call->passes_pause;
}

/* False: the call is answered. */
static bool passes_imports(struct ledger_call *call, const struct ledger_terms *before,
                           const struct range_row *rows) {
    return !call->request->change.seals || before->state != LEDGER_IMPORTING ||
           ledger_call_may_seal(call, &rows[own_rows(call)]);
}

static void decline_seal(struct ledger_call *call, enum ledger_cause cause, const char *where) {
    const struct slice id = call->request->id;
    struct ledger_decision decision = ledger_decision_refusal(
        call, LEDGER_DECLINED,
        "account %.*s ends %s, and a seal would make that history final. Import what is missing, "
        "or update the bound; if both are right, seal it with `forced` (--force in the shell), "
        "under a new change id if you gave one",
        LEDGER_TEXT(id), where);
    decision.decline = (struct ledger_decline){cause, id};
    change_nothing(call, decision);
}

/* A balance beyond a bound suggests that history is wrong or missing. An importing account has
 * nothing held, and each import changes its terms, so their guard covers the amount too. False: the
 * call has gone on otherwise. */
static bool passes_bounds(struct ledger_call *call, const struct ledger_terms *before,
                          const struct range_row *rows) {
    const struct run *run = call->state;
    const struct ledger_change *change = &call->request->change;
    const struct ledger_bound floor = run->terms.floor, ceiling = run->terms.ceiling;
    txn_amount balance;
    if (!change->seals || change->forced || before->state != LEDGER_IMPORTING) return true;
    if (!ledger_call_take_counter(call, &rows[AVAILABLE], call->request->id, &balance))
        return false;
    if (floor.is_set && balance < floor.amount)
        decline_seal(call, LEDGER_CAUSE_INSUFFICIENT_FUNDS, "below its floor");
    else if (ceiling.is_set && balance > ceiling.amount)
        decline_seal(call, LEDGER_CAUSE_OVER_CEILING, "above its ceiling");
    else
        return true;
    return false;
}

static void judge_change(struct ledger_call *call, const struct ledger_terms *before,
                         const struct range_row *rows) {
    struct run *run = call->state;
    struct buf error = {0};
    if (!passes_imports(call, before, rows)) return;
    run->terms = changed_terms(*before, &call->request->change);
    if (before->state == LEDGER_CLOSED && !ledger_terms_equal(before, &run->terms))
        decline(call, LEDGER_CAUSE_CLOSED);
    else if (before->state == LEDGER_IMPORTING && call->request->change.terms.state != 0)
        decline(call, LEDGER_CAUSE_IMPORTING);
    else if (!ledger_validate_bounds(&run->terms, &error))
        change_nothing(call, ledger_decision_refusal(call, LEDGER_INVALID, "%s", buf_text(&error)));
    else if (passes_bounds(call, before, rows))
        write_change(call, before, rows);
    buf_done(&error);
}

static void replay(struct ledger_call *call, const struct range_row *row) {
    struct ledger_decision decision;
    if (!ledger_decision_take(call, row, &decision)) return;
    if (decision.result == LEDGER_DONE && call->reply.account_count == 0) {
        ledger_call_damaged(call, "terms of account", call->request->id);
        return;
    }
    if (decision.result == LEDGER_DONE && redacts(call))
        ledger_redact_tell_start(call, decision.as_of);
    ledger_decision_answer(call, &decision, true);
}

static void refuse_unknown_account(struct ledger_call *call) {
    const struct ledger_request *request = call->request;
    change_nothing(
        call, ledger_decision_refusal(call, LEDGER_NOT_FOUND, "the ledger %.*s has no account %.*s",
                                      LEDGER_TEXT(request->ledger), LEDGER_TEXT(request->id)));
}

static void refuse_unused_name(struct ledger_call *call) {
    call->read_again = read_account;
    ledger_call_lacks_account(call);
}

static bool can_be_frozen(const struct ledger_terms *terms) {
    return terms->state == LEDGER_OPEN || terms->state == LEDGER_FROZEN;
}

/* Books that were begun anew lack the old decisions, and the pause may precede their return. */
static bool may_lack_decisions(struct ledger_call *call, const struct range_row *rows) {
    const struct range_row *row = &rows[own_rows(call)];
    struct ledger_catalog_entry entry;
    if (!reads_entry(call) || row->version == 0) return false;
    if (!ledger_catalog_decode(&call->arena, row->value, row->version, &entry)) return true;
    const struct ledger_traces traces = ledger_traces_of(&call->arena, &entry);
    return traces.awaits_undo || traces.drop_count > 0;
}

static void on_account(struct ledger_call *call, const struct router_reply *reply) {
    struct run *run = call->state;
    const struct slice id = call->request->id;
    const struct range_row *rows = reply->rows;
    const struct range_row *decision = &rows[reply->row_count - 1];
    const bool exists = rows[TERMS].version > 0;
    struct ledger_terms before;
    call->reply = (struct ledger_reply){0};
    run->basis = ledger_guard_version(run->keys[TERMS], rows[TERMS].version);
    if (exists) {
        if (!ledger_call_take_terms(call, &rows[TERMS], id, &before)) return;
        ledger_call_tell_account(call, &before, rows[DATA].value);
    }
    if (ledger_call_has_id(call) && decision->version > 0)
        replay(call, decision);
    else if (is_paused(call) &&
             (!exists || !can_be_frozen(&before) || may_lack_decisions(call, rows)))
        ledger_call_paused(call);
    else if (exists)
        judge_change(call, &before, rows);
    else if (ledger_call_has_id(call))
        ledger_call_if_any_account(call, refuse_unknown_account, refuse_unused_name);
    else
        refuse_unknown_account(call);
}

static void read_account(struct ledger_call *call) {
    const struct run *run = call->state;
    uint32_t count = own_rows(call);
    struct slice keys[ROWS + 2];
    memcpy(keys, run->keys, sizeof(run->keys));
    if (reads_entry(call)) keys[count++] = ledger_catalog_key(&call->arena, call->request->ledger);
    if (ledger_call_has_id(call)) keys[count++] = ledger_decision_key(call);
    ledger_call_get(call, LEDGER_NEW_SNAPSHOT, keys, count, on_account);
}

static bool only_freezes(const struct ledger_request *request) {
    const struct ledger_change *change = &request->change;
    return request->op == LEDGER_UPDATE_ACCOUNT && change->terms.state == LEDGER_FROZEN &&
           !change->sets_floor && !change->sets_ceiling && !change->sets_data && !change->seals;
}

void ledger_update_begin(struct ledger_call *call) {
    run_new(call);
    call->passes_pause = only_freezes(call->request);
    read_account(call);
}
