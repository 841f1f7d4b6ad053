#include "layers/ledger/calls/past.h"

#include "layers/ledger/calls/booking.h"
#include "layers/ledger/calls/validate.h"
#include "storage/mvcc.h"
#include "txn/journal/entry.h"

/* ---- judging ---- */

static uint64_t version_of(const struct ledger_transfer *transfer,
                           struct ledger_past_account *const *accounts) {
    uint64_t version = (transfer->time_ms << MVCC_TS_COUNTER_BITS) + 1;
    for (uint32_t i = 0; i < transfer->leg_count; i++) {
        const uint64_t newest = accounts[i]->terms.imported_version;
        if (transfer->legs[i].amount != 0 && newest >= version) version = newest + 1;
    }
    return version;
}

static enum ledger_cause objection_of(const struct ledger_past_account *account,
                                      const struct ledger_transfer *transfer, txn_amount amount) {
    txn_amount sum;
    if (account->terms.state == 0) return LEDGER_CAUSE_NO_ACCOUNT;
    if (account->terms.state != LEDGER_IMPORTING) return LEDGER_CAUSE_NOT_IMPORTING;
    if (amount != 0 && transfer->time_ms < account->terms.imported_ms)
        return LEDGER_CAUSE_OUT_OF_ORDER;
    if (__builtin_add_overflow(account->available, amount, &sum) || !ledger_amount_fits(sum))
        return LEDGER_CAUSE_OVERFLOW;
    return LEDGER_CAUSE_NONE;
}

static struct ledger_reply judge(const struct ledger_past *past,
                                 const struct ledger_transfer *transfer,
                                 struct ledger_past_account *const *accounts) {
    struct ledger_terms terms[LEDGER_LEGS_MAX];
    struct ledger_decline decline = {0};
    struct buf error = {0};
    if (transfer->time_ms >= past->as_of >> MVCC_TS_COUNTER_BITS ||
        version_of(transfer, accounts) >= past->as_of)
        return (struct ledger_reply){
            LEDGER_INVALID,
            SLICE_LITERAL("the date lies in the future; import only what has happened")};
    /* A missing account is named last, so that a trial can do without those that it would open. */
    for (uint32_t i = 0; i < transfer->leg_count; i++) {
        const enum ledger_cause cause =
            objection_of(accounts[i], transfer, transfer->legs[i].amount);
        if (cause != LEDGER_CAUSE_NONE &&
            (decline.cause == LEDGER_CAUSE_NONE || decline.cause == LEDGER_CAUSE_NO_ACCOUNT))
            decline = (struct ledger_decline){cause, accounts[i]->id};
        terms[i] = accounts[i]->terms;
    }
    if (decline.cause != LEDGER_CAUSE_NONE)
        return (struct ledger_reply){LEDGER_DECLINED, ledger_decline_text(past->arena, &decline),
                                     .decline = decline};
    if (ledger_validate_balance(transfer->legs, terms, transfer->leg_count, &error))
        return (struct ledger_reply){LEDGER_DONE};
    const struct slice text = arena_copy(past->arena, slice_from_buf(&error));
    buf_done(&error);
    return (struct ledger_reply){LEDGER_INVALID, text};
}

/* ---- rows ---- */

static struct slice key_of(const struct ledger_past *past,
                           const struct ledger_past_account *account, enum ledger_row row) {
    return ledger_key_encode(past->arena, &(struct ledger_key){row, past->ledger, account->id});
}

static void put(const struct ledger_past *past, struct slice key, struct slice value) {
    past->take(past->ctx, ledger_op_on(TXN_OP_PUT, key, value));
}

static void enter(const struct ledger_past *past, struct ledger_past_account *account,
                  const struct ledger_record *record, txn_amount amount) {
    struct buf value = {0};
    ASSERT(account->terms.state == LEDGER_IMPORTING);
    ASSERT_CMP(record->version, >, account->terms.imported_version);
    ASSERT_CMP(record->version, <, past->as_of);
    account->available += amount;
    const struct txn_journal_entry entry = {
        .name.version = record->version,
        .origin = TXN_JOURNAL_IMPORTED,
        .delta = amount,
        .sum = account->available,
        .previous = account->terms.imported_version,
        .note = ledger_note_encode(past->arena, &(struct ledger_note){.transfer = record->id})};
    txn_journal_value_encode(&value, &entry);
    /* The key is new, and an insert would make every replica look for it. */
    put(past, txn_journal_key(past->arena, key_of(past, account, LEDGER_ROW_AVAILABLE), entry.name),
        arena_copy(past->arena, slice_from_buf(&value)));
    buf_done(&value);
    account->terms.imported_ms = record->moment_ms;
    account->terms.imported_version = record->version;
    account->has_moved = true;
}

struct ledger_reply ledger_past_book(const struct ledger_past *past,
                                     const struct ledger_transfer *transfer,
                                     struct ledger_past_account *const *accounts,
                                     struct ledger_record *ret_record) {
    struct arena *arena = past->arena;
    const struct ledger_reply outcome = judge(past, transfer, accounts);
    if (outcome.result != LEDGER_DONE) return outcome;
    struct ledger_record record = {
        .imported = true,
        .version = version_of(transfer, accounts),
        .moment_ms = transfer->time_ms,
        .id = transfer->id,
        .data = transfer->data,
        .user = past->user,
        .leg_count = transfer->leg_count,
        .legs = ARENA_NEW_ARRAY(arena, struct ledger_leg, transfer->leg_count)};
    ledger_digest(transfer, record.digest);
    for (uint32_t i = 0; i < transfer->leg_count; i++) {
        const txn_amount amount = transfer->legs[i].amount;
        record.legs[i] = (struct ledger_leg){accounts[i]->id, amount,
                                             slice_from_text(accounts[i]->terms.currency)};
        if (amount != 0) enter(past, accounts[i], &record, amount);
    }
    const struct ledger_key key = {LEDGER_ROW_RECORD, past->ledger,
                                   .hash = ledger_hash(arena, record.id)};
    past->take(past->ctx, ledger_op_on(TXN_OP_INSERT, ledger_key_encode(arena, &key),
                                       ledger_record_encode(arena, &record)));
    *ret_record = record;
    return outcome;
}

void ledger_past_open(const struct ledger_past *past, const struct ledger_past_account *account) {
    const struct ledger_change_record opening = {
        .what = LEDGER_CHANGED_OPENED, .user = past->user, .terms = account->terms};
    ASSERT(account->terms.state == LEDGER_IMPORTING && !account->has_moved);
    put(past, key_of(past, account, LEDGER_ROW_DIRECTORY), SLICE_EMPTY);
    put(past, key_of(past, account, LEDGER_ROW_CHANGE),
        ledger_change_encode(past->arena, &opening));
}

void ledger_past_store(const struct ledger_past *past, const struct ledger_past_account *account) {
    put(past, key_of(past, account, LEDGER_ROW_TERMS),
        ledger_terms_encode(past->arena, &account->terms));
    if (!account->has_moved) return;
    uint8_t *digits = arena_alloc(past->arena, TXN_AMOUNT_TEXT_BYTES_MAX);
    const struct slice amount = slice_make(digits, txn_amount_format(account->available, digits));
    put(past, key_of(past, account, LEDGER_ROW_AVAILABLE), amount);
    if (account->terms.counts_posted) put(past, key_of(past, account, LEDGER_ROW_POSTED), amount);
}
