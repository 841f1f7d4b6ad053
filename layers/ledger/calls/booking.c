#include "layers/ledger/calls/booking.h"

#define OTHER_GUARDS 2U /* the end and the record of a pending transfer */
#define OPS_PER_LEG 4U  /* available, held, posted, and a row of its original */
#define OTHER_OPS 4U    /* the record; an end and two deadlines, or a reversal's id */

static struct ledger_booking booking_make(struct ledger_call *call, uint32_t legs,
                                          const struct ledger_transfer *own_steps) {
    const size_t ops = OTHER_OPS + (size_t)OPS_PER_LEG * legs;
    struct arena *arena = &call->arena;
    return (struct ledger_booking){
        .call = call,
        .command.guards =
            ARENA_NEW_ARRAY(arena, struct txn_guard, legs + OTHER_GUARDS + own_steps->guard_count),
        .command.ops = ARENA_NEW_ARRAY(arena, struct txn_op, ops + own_steps->op_count),
        .meanings = ARENA_NEW_ARRAY(arena, struct ledger_bound_meaning, ops)};
}

static void append_bounded(struct ledger_booking *booking, struct txn_op op,
                           struct ledger_bound_meaning meaning) {
    booking->meanings[booking->ledger_ops++] = meaning;
    booking->command.ops[booking->command.op_count++] = op;
}

static void append(struct ledger_booking *booking, enum txn_op_kind kind, struct ledger_key key,
                   struct slice value) {
    append_bounded(booking, ledger_op_on(kind, ledger_call_key(booking->call, key), value),
                   (struct ledger_bound_meaning){0});
}

/* ---- amounts ---- */

static struct txn_op entered_add(struct ledger_booking *booking, enum ledger_row row,
                                 struct slice account, txn_amount delta, struct slice note) {
    struct txn_op add = ledger_op_add(ledger_account_key(booking->call, row, account), delta);
    add.journal = true;
    add.value = note;
    return add;
}

/* An add has only the bound that it moves towards. What was set aside returns without any. */
static void move_available(struct ledger_booking *booking, struct slice account,
                           struct ledger_movement movement, const struct ledger_terms *terms,
                           struct slice note) {
    struct txn_op add =
        entered_add(booking, LEDGER_ROW_AVAILABLE, account, movement.posted - movement.held, note);
    struct ledger_bound_meaning meaning = {LEDGER_CAUSE_OVERFLOW, account};
    if (movement.posted > 0) add.maximum = LEDGER_AMOUNT_MAX;
    if (add.delta < 0) {
        ASSERT(terms);
        const bool has_floor = terms->floor.is_set && !booking->is_forced;
        add.minimum = has_floor ? terms->floor.amount : -LEDGER_AMOUNT_MAX;
        if (has_floor) meaning.cause = LEDGER_CAUSE_INSUFFICIENT_FUNDS;
    }
    append_bounded(booking, add, meaning);
}

static void move_posted(struct ledger_booking *booking, struct slice account, txn_amount delta,
                        const struct ledger_terms *terms) {
    struct txn_op add =
        ledger_op_add(ledger_account_key(booking->call, LEDGER_ROW_POSTED, account), delta);
    if (delta > 0 && terms->ceiling.is_set && !booking->is_forced)
        add.maximum = terms->ceiling.amount;
    append_bounded(booking, add, (struct ledger_bound_meaning){LEDGER_CAUSE_OVER_CEILING, account});
}

/* `terms` may be NULL for a void or an expiry. */
static void move(struct ledger_booking *booking, enum ledger_kind kind, struct slice transfer,
                 const struct ledger_leg *leg, const struct ledger_terms *terms) {
    const struct ledger_movement movement = ledger_movement_of(kind, leg);
    if (!ledger_movement_is_entered(movement)) return;
    const struct slice note = ledger_note_encode(
        &booking->call->arena, &(struct ledger_note){kind, movement.held, transfer});
    move_available(booking, leg->account, movement, terms, note);
    if (movement.held != 0) {
        struct txn_op add =
            entered_add(booking, LEDGER_ROW_HELD, leg->account, movement.held, note);
        if (movement.held > 0) add.maximum = LEDGER_AMOUNT_MAX;
        append_bounded(booking, add,
                       (struct ledger_bound_meaning){LEDGER_CAUSE_OVERFLOW, leg->account});
    }
    if (movement.posted != 0 && terms && terms->counts_posted)
        move_posted(booking, leg->account, movement.posted, terms);
}

/* ---- pending transfers ---- */

static void index_deadline(struct ledger_booking *booking, enum txn_op_kind kind,
                           const struct ledger_record *pending, struct slice hash) {
    const struct ledger_key key = {
        .row = LEDGER_ROW_DEADLINE, .hash = hash, .deadline_ms = pending->moment_ms};
    if (pending->moment_ms > 0)
        append(booking, kind, key, kind == TXN_OP_INSERT ? pending->id : SLICE_EMPTY);
}

/* Inserts or deletes the rows by which an open one is found. */
static void index_pending(struct ledger_booking *booking, enum txn_op_kind kind,
                          const struct ledger_record *pending, struct slice hash) {
    const struct slice value = kind == TXN_OP_INSERT ? pending->id : SLICE_EMPTY;
    struct ledger_key key = {.row = LEDGER_ROW_PENDING, .hash = hash};
    index_deadline(booking, kind, pending, hash);
    for (uint32_t i = 0; i < pending->leg_count; i++) {
        key.account = pending->legs[i].account;
        append(booking, kind, key, value);
    }
}

static void guard_end(struct ledger_booking *booking, const struct ledger_pending *pending) {
    booking->ledger_guards++;
    booking->command.guards[booking->command.guard_count++] = ledger_guard_version(
        ledger_transfer_key(booking->call, LEDGER_ROW_END, pending->hash), pending->end_version);
}

/* A write that guards no terms may arrive after a drop or a repair. */
static void guard_record(struct ledger_booking *booking, const struct ledger_pending *pending) {
    const struct slice key = ledger_transfer_key(booking->call, LEDGER_ROW_RECORD, pending->hash);
    booking->ledger_guards++;
    booking->command.guards[booking->command.guard_count++] =
        ledger_guard_version(key, pending->record_version);
}

/* The end row is inserted, or replaced under a guard. So of all calls that have read the same
 * state, only one commits. */
static void change_pending(struct ledger_booking *booking, const struct ledger_pending *pending,
                           const struct ledger_authorization *next) {
    const struct ledger_authorization *now = &pending->now;
    if (pending->end_version > 0) guard_end(booking, pending);
    append(booking, pending->end_version > 0 ? TXN_OP_PUT : TXN_OP_INSERT,
           (struct ledger_key){.row = LEDGER_ROW_END, .hash = pending->hash},
           ledger_end_encode(&booking->call->arena, &next->end));
    if (next->end.kind != now->end.kind) {
        index_pending(booking, TXN_OP_DELETE, &now->rest, pending->hash);
    } else if (next->rest.moment_ms != now->rest.moment_ms) {
        index_deadline(booking, TXN_OP_DELETE, &now->rest, pending->hash);
        index_deadline(booking, TXN_OP_INSERT, &next->rest, pending->hash);
    }
}

static void take_step(struct ledger_booking *booking, const struct ledger_pending *pending,
                      const struct ledger_record *step) {
    struct ledger_authorization next = pending->now;
    ASSERT(ledger_authorization_advance(&booking->call->arena, &next, step));
    change_pending(booking, pending, &next);
    if (step->leg_count == 0) guard_record(booking, pending);
}

struct ledger_booking ledger_book_return(struct ledger_call *call, enum ledger_kind kind,
                                         const struct ledger_pending *pending) {
    const struct ledger_record *record = &pending->now.rest;
    struct ledger_authorization next = pending->now;
    ASSERT(kind == LEDGER_VOID || kind == LEDGER_EXPIRY);
    ASSERT(ledger_is_authorization(record) && next.end.kind == LEDGER_PENDING);
    struct ledger_booking booking =
        booking_make(call, record->leg_count, &(struct ledger_transfer){0});
    next.end.kind = kind;
    next.end.version = 0;
    change_pending(&booking, pending, &next);
    for (uint32_t i = 0; i < record->leg_count; i++)
        move(&booking, kind, record->id, &record->legs[i], NULL);
    guard_record(&booking, pending);
    return booking;
}

/* ---- transfers ---- */

static txn_amount magnitude(txn_amount amount) {
    return amount < 0 ? -amount : amount;
}

static void count_reversal(struct ledger_booking *booking, const struct ledger_record *reversal,
                           struct slice hash, const struct ledger_original *original) {
    struct ledger_key key = {
        .row = LEDGER_ROW_REVERSAL, .hash = original->hash, .reversal_hash = hash};
    append(booking, TXN_OP_INSERT, key, reversal->id);
    /* A pending transfer stands for its posting only until it has a second. */
    if (original->named.now.posting_count > 0) guard_end(booking, &original->named);
    key.row = LEDGER_ROW_REVERSED;
    for (uint32_t i = 0; i < reversal->leg_count; i++) {
        const struct ledger_leg *leg = &reversal->legs[i];
        if (leg->amount == 0) continue;
        key.leg = ledger_find_leg(&original->record, leg->account);
        ASSERT_CMP(key.leg, <, original->record.leg_count);
        struct txn_op add =
            ledger_op_add(ledger_call_key(booking->call, key), magnitude(leg->amount));
        add.maximum = magnitude(original->record.legs[key.leg].amount);
        append_bounded(booking, add, (struct ledger_bound_meaning){0});
    }
}

static void guard_terms(struct ledger_booking *booking, struct slice account,
                        const struct ledger_terms *terms) {
    booking->ledger_guards++;
    booking->command.guards[booking->command.guard_count++] =
        (struct txn_guard){.kind = TXN_GUARD_EQUALS,
                           .presumed = true,
                           .key = ledger_account_key(booking->call, LEDGER_ROW_TERMS, account),
                           .value = ledger_terms_encode(&booking->call->arena, terms)};
}

struct ledger_booking ledger_book_transfer(struct ledger_call *call,
                                           const struct ledger_record *record, struct slice hash,
                                           const struct ledger_terms *terms,
                                           const struct ledger_original *original) {
    const struct ledger_transfer *asked = call->request->transfers;
    struct ledger_booking booking = booking_make(call, record->leg_count, asked);
    struct txn_command *command = &booking.command;
    append(&booking, TXN_OP_INSERT, (struct ledger_key){.row = LEDGER_ROW_RECORD, .hash = hash},
           ledger_record_encode(&call->arena, record));
    booking.is_forced = record->forced;
    for (uint32_t i = 0; i < record->leg_count; i++)
        guard_terms(&booking, record->legs[i].account, &terms[i]);
    if (record->kind == LEDGER_REVERSAL)
        count_reversal(&booking, record, hash, original);
    else if (original)
        take_step(&booking, &original->named, record);
    else if (record->kind == LEDGER_PENDING)
        index_pending(&booking, TXN_OP_INSERT, record, hash);
    for (uint32_t i = 0; i < record->leg_count; i++)
        move(&booking, record->kind, record->id, &record->legs[i], &terms[i]);
    for (uint32_t i = 0; i < asked->guard_count; i++)
        command->guards[command->guard_count++] = asked->guards[i];
    for (uint32_t i = 0; i < asked->op_count; i++)
        command->ops[command->op_count++] = asked->ops[i];
    return booking;
}
