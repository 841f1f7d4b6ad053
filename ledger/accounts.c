/* Opens and changes accounts. A change reads the account, and guards the version of its terms.
 *
 * A ceiling needs the counter `posted`, which most accounts do without. To give an account one
 * under load, a first write makes all later transfers count. From then on, what that counter lacks
 * stays the same. A second write adds it, and sets the ceiling. */
#include "ledger/booking.h"
#include "ledger/validate.h"

enum { TERMS, DATA, AVAILABLE, HELD, POSTED, ROWS };

struct run {
    struct slice keys[ROWS];
    struct ledger_terms terms; /* that it writes */
    bool is_first_of_two;
    struct txn_guard guards[4];
    struct txn_op ops[3];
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

static void answer_written(struct ledger_call *call) {
    const struct run *run = call->state;
    ledger_memory_note_terms(call->env.memory, call->request->ledger, call->request->id,
                             &run->terms);
    ledger_call_answer(call, LEDGER_DONE);
}

/* ---- opening ---- */

static void on_existing(struct ledger_call *call, const struct router_reply *reply) {
    const struct run *run = call->state;
    const struct slice id = call->request->id;
    struct ledger_terms terms;
    if (!ledger_call_take_terms(call, &reply->rows[TERMS], id, &terms)) return;
    ledger_call_tell_account(call, &terms, reply->rows[DATA].value);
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

static void on_opened(struct ledger_call *call, const struct router_reply *reply) {
    const struct run *run = call->state;
    if (reply->outcome->result == TXN_REFUSED_GUARD) {
        ledger_call_half_copied(call);
        return;
    }
    if (reply->outcome->result != TXN_DONE) {
        ledger_call_get(call, LEDGER_NEW_SNAPSHOT, run->keys, DATA + 1, on_existing);
        return;
    }
    ledger_call_tell_account(call, &run->terms, call->request->change.data);
    answer_written(call);
}

void ledger_open_begin(struct ledger_call *call) {
    const struct ledger_change *change = &call->request->change;
    struct run *run = run_new(call);
    run->terms = change->terms;
    if (run->terms.state == 0) run->terms.state = LEDGER_OPEN;
    run->terms.counts_posted = run->terms.ceiling.is_set;
    run->terms.imported_ms = run->terms.imported_version = 0;
    run->command = (struct txn_command){.guard_count = 1, .guards = run->guards, .ops = run->ops};
    run->guards[0] = ledger_guard_version(ledger_prefix(&call->arena, call->request->ledger), 0);
    add_op(run, ledger_op_on(TXN_OP_INSERT, run->keys[TERMS],
                             ledger_terms_encode(&call->arena, &run->terms)));
    /* A put, so that an audit rule records who has opened the account. */
    add_op(run, ledger_op_on(TXN_OP_PUT, run->keys[DATA], change->data));
    ledger_call_write(call, run->command, on_opened);
}

/* ---- changing ---- */

static void read_account(struct ledger_call *call);

static void on_updated(struct ledger_call *call, const struct router_reply *reply) {
    const struct run *run = call->state;
    const enum txn_result result = reply->outcome->result;
    if (result == TXN_DONE && !run->is_first_of_two)
        answer_written(call);
    else if (result == TXN_DONE || result == TXN_REFUSED_GUARD)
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

/* Adds what closing and a new ceiling need. False: the call is answered. */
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
        ledger_call_decline(call, (struct ledger_decline){LEDGER_CAUSE_NOT_EMPTY, id});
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

static void write_change(struct ledger_call *call, const struct ledger_terms *before,
                         const struct range_row *rows) {
    struct run *run = call->state;
    const struct ledger_change *change = &call->request->change;
    const struct slice data = change->sets_data ? change->data : rows[DATA].value;
    run->command = (struct txn_command){.guards = run->guards, .ops = run->ops};
    run->is_first_of_two = false;
    if (!add_amounts(call, before, rows)) return;
    if (!ledger_terms_equal(before, &run->terms)) {
        ASSERT(ledger_same_currency(before, &run->terms));
        ASSERT(before->state != LEDGER_CLOSED);
        ASSERT(before->state == LEDGER_IMPORTING || run->terms.state != LEDGER_IMPORTING);
        add_guard(run, rows, TERMS);
        add_op(run, ledger_op_on(TXN_OP_PUT, run->keys[TERMS],
                                 ledger_terms_encode(&call->arena, &run->terms)));
    }
    if (!run->is_first_of_two && !slice_equal(data, rows[DATA].value)) {
        add_guard(run, rows, DATA);
        add_op(run, ledger_op_on(TXN_OP_PUT, run->keys[DATA], data));
    }
    ledger_call_tell_account(call, &run->terms, data);
    call->reply.replayed = run->command.op_count == 0;
    if (call->reply.replayed)
        ledger_call_answer(call, LEDGER_DONE);
    else
        ledger_call_write(call, run->command, on_updated);
}

static void on_account(struct ledger_call *call, const struct router_reply *reply) {
    struct run *run = call->state;
    const struct slice id = call->request->id;
    struct ledger_terms before;
    struct buf error = {0};
    call->read_again = read_account;
    if (reply->rows[TERMS].version == 0) {
        ledger_call_lacks_account(call);
        return;
    }
    if (!ledger_call_take_terms(call, &reply->rows[TERMS], id, &before)) return;
    ledger_call_tell_account(call, &before, reply->rows[DATA].value);
    run->terms = changed_terms(before, &call->request->change);
    if (before.state == LEDGER_CLOSED && !ledger_terms_equal(&before, &run->terms))
        ledger_call_decline(call, (struct ledger_decline){LEDGER_CAUSE_CLOSED, id});
    else if (before.state == LEDGER_IMPORTING && call->request->change.terms.state != 0)
        ledger_call_decline(call, (struct ledger_decline){LEDGER_CAUSE_IMPORTING, id});
    else if (!ledger_validate_bounds(&run->terms, &error))
        ledger_call_refuse(call, LEDGER_INVALID, "%s", buf_text(&error));
    else
        write_change(call, &before, reply->rows);
    buf_done(&error);
}

/* A freeze reads no amounts, so it does not wait for the account's payments twice. */
static void read_account(struct ledger_call *call) {
    const struct run *run = call->state;
    const struct ledger_change *change = &call->request->change;
    const bool needs_amounts = change->sets_ceiling || change->terms.state == LEDGER_CLOSED;
    ledger_call_get(call, LEDGER_NEW_SNAPSHOT, run->keys, needs_amounts ? ROWS : DATA + 1,
                    on_account);
}

void ledger_update_begin(struct ledger_call *call) {
    run_new(call);
    read_account(call);
}
