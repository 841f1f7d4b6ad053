#include "ledger/booking.h"

#define OPS_PER_LEG                                                                            \
    4U               /* available, held, posted, and a row of its pending transfer or reversal \
                      */
#define OTHER_OPS 3U /* the record; an end and a deadline, or a reversal's id */

static struct ledger_booking booking_make(struct ledger_call *call, uint32_t legs,
                                          const struct ledger_transfer *own_steps) {
    const size_t ops = OTHER_OPS + (size_t)OPS_PER_LEG * legs;
    struct arena *arena = &call->arena;
    return (struct ledger_booking){
        .call = call,
        .command.guards = ARENA_NEW_ARRAY(arena, struct txn_guard, legs + own_steps->guard_count),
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
        add.minimum = terms->floor.is_set ? terms->floor.amount : -LEDGER_AMOUNT_MAX;
        if (terms->floor.is_set) meaning.cause = LEDGER_CAUSE_INSUFFICIENT_FUNDS;
    }
    append_bounded(booking, add, meaning);
}

static void move_posted(struct ledger_booking *booking, struct slice account, txn_amount delta,
                        const struct ledger_terms *terms) {
    struct txn_op add =
        ledger_op_add(ledger_account_key(booking->call, LEDGER_ROW_POSTED, account), delta);
    if (delta > 0 && terms->ceiling.is_set) add.maximum = terms->ceiling.amount;
    append_bounded(booking, add, (struct ledger_bound_meaning){LEDGER_CAUSE_OVER_CEILING, account});
}

/* `terms` may be NULL for a void or an expiry. */
static void move(struct ledger_booking *booking, enum ledger_kind kind, struct slice transfer,
                 const struct ledger_leg *leg, const struct ledger_terms *terms) {
    const struct ledger_movement movement = ledger_movement_of(kind, leg);
    if (!ledger_movement_is_entered(movement)) return;
    /* A posting pays only from what was set aside. */
    ASSERT(kind != LEDGER_POSTING || movement.posted >= movement.held);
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

/* Inserts or deletes the rows by which an open one is found. */
static void index_pending(struct ledger_booking *booking, enum txn_op_kind kind,
                          const struct ledger_record *pending, struct slice hash) {
    const struct slice value = kind == TXN_OP_INSERT ? pending->id : SLICE_EMPTY;
    struct ledger_key key = {
        .row = LEDGER_ROW_DEADLINE, .hash = hash, .deadline_ms = pending->moment_ms};
    if (pending->moment_ms > 0) append(booking, kind, key, value);
    key.row = LEDGER_ROW_PENDING;
    for (uint32_t i = 0; i < pending->leg_count; i++) {
        key.account = pending->legs[i].account;
        append(booking, kind, key, value);
    }
}

/* The end is inserted, so a pending transfer ends in one way only. */
static void end_pending(struct ledger_booking *booking, const struct ledger_original *pending,
                        const struct ledger_end *end) {
    append(booking, TXN_OP_INSERT,
           (struct ledger_key){.row = LEDGER_ROW_END, .hash = pending->hash},
           ledger_end_encode(&booking->call->arena, end));
    index_pending(booking, TXN_OP_DELETE, &pending->record, pending->hash);
}

struct ledger_booking ledger_book_return(struct ledger_call *call, enum ledger_kind kind,
                                         const struct ledger_original *pending) {
    const struct ledger_record *record = &pending->record;
    ASSERT(kind == LEDGER_VOID || kind == LEDGER_EXPIRY);
    ASSERT(record->kind == LEDGER_PENDING && record->decline.cause == LEDGER_CAUSE_NONE);
    struct ledger_booking booking =
        booking_make(call, record->leg_count, &(struct ledger_transfer){.guard_count = 1});
    end_pending(&booking, pending, &(struct ledger_end){.kind = kind});
    for (uint32_t i = 0; i < record->leg_count; i++)
        move(&booking, kind, record->id, &record->legs[i], NULL);
    booking.command.guards[booking.command.guard_count++] =
        (struct txn_guard){.kind = TXN_GUARD_EXISTS,
                           .key = ledger_transfer_key(call, LEDGER_ROW_RECORD, pending->hash)};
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
    if (record->kind == LEDGER_PENDING) index_pending(&booking, TXN_OP_INSERT, record, hash);
    if (record->kind == LEDGER_POSTING)
        end_pending(&booking, original,
                    &(struct ledger_end){.kind = LEDGER_POSTING, .posting = record->id});
    if (record->kind == LEDGER_REVERSAL) count_reversal(&booking, record, hash, original);
    for (uint32_t i = 0; i < record->leg_count; i++) {
        guard_terms(&booking, record->legs[i].account, &terms[i]);
        move(&booking, record->kind, record->id, &record->legs[i], &terms[i]);
    }
    for (uint32_t i = 0; i < asked->guard_count; i++)
        command->guards[command->guard_count++] = asked->guards[i];
    for (uint32_t i = 0; i < asked->op_count; i++)
        command->ops[command->op_count++] = asked->ops[i];
    return booking;
}
