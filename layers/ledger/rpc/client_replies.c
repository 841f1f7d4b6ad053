#include "layers/ledger/rpc/client_messages.h"

#include "rpc/grpc/message.h"

struct reader {
    struct arena *arena;
    bool is_sound; /* so far */
};

static txn_amount read_amount(struct reader *reader, const char *text) {
    txn_amount amount = 0;
    reader->is_sound &= txn_amount_parse(slice_from_text(text), &amount);
    return amount;
}

static unsigned read_enum(struct reader *reader, unsigned value, unsigned last) {
    reader->is_sound &= value <= last;
    return value;
}

static struct ledger_reply read_result(struct reader *reader, Flotilla__V1__LedgerResult result,
                                       const char *text) {
    reader->is_sound &= result != FLOTILLA__V1__LEDGER_RESULT__LEDGER_RESULT_UNSPECIFIED;
    struct ledger_reply reply = {.result = read_enum(reader, result, LEDGER_FAILED),
                                 .text = slice_from_text(text)};
    if (reply.result == LEDGER_FAILED) reply.failure.code = ROUTER_UNKNOWN;
    return reply;
}

static struct ledger_decline read_decline(struct reader *reader,
                                          const Flotilla__V1__Decline *from) {
    if (!from) return (struct ledger_decline){0};
    return (struct ledger_decline){.cause = read_enum(reader, from->cause, LEDGER_CAUSE_LAST),
                                   .account = slice_from_text(from->account),
                                   .index = from->index,
                                   .refusal = read_enum(reader, from->refusal, TXN_RESULT_LAST)};
}

/* ---- accounts ---- */

static void read_currency(struct reader *reader, const char *currency, uint32_t decimals,
                          struct ledger_terms *terms) {
    const size_t len = strlen(currency);
    reader->is_sound &= len <= LEDGER_CURRENCY_BYTES_MAX && decimals <= LEDGER_DECIMALS_MAX;
    if (len <= LEDGER_CURRENCY_BYTES_MAX) memcpy(terms->currency, currency, len + 1);
    terms->decimals = (uint8_t)decimals;
}

static void read_balances(struct reader *reader, const Flotilla__V1__Balances *from,
                          struct ledger_account *account) {
    if (!from) return;
    account->has_balances = true;
    account->balances = (struct ledger_balances){.available = read_amount(reader, from->available),
                                                 .held = read_amount(reader, from->held),
                                                 .at = from->at,
                                                 .exact = from->exact};
}

static void read_accounts(struct reader *reader, Flotilla__V1__Account *const *list, size_t count,
                          struct ledger_reply *reply) {
    struct ledger_account *accounts =
        ARENA_NEW_ARRAY(reader->arena, struct ledger_account, count + 1);
    for (size_t i = 0; i < count; i++) {
        const Flotilla__V1__Account *from = list[i];
        struct ledger_terms *terms = &accounts[i].terms;
        accounts[i] = (struct ledger_account){.id = slice_from_text(from->id),
                                              .data = rpc_slice_from_bytes(from->data)};
        read_currency(reader, from->currency, from->decimals, terms);
        terms->state = read_enum(reader, from->state, LEDGER_STATE_LAST);
        reader->is_sound &= terms->state != 0 &&
                            ledger_bound_parse(slice_from_text(from->floor), &terms->floor) &&
                            ledger_bound_parse(slice_from_text(from->ceiling), &terms->ceiling);
        read_balances(reader, from->balances, &accounts[i]);
    }
    reply->account_count = (uint32_t)count;
    reply->accounts = accounts;
}

static struct ledger_reply read_account_response(struct reader *reader,
                                                 const Flotilla__V1__AccountResponse *from) {
    struct ledger_reply reply = read_result(reader, from->result, from->text);
    reply.replayed = from->replayed;
    reply.decline = read_decline(reader, from->decline);
    reader->is_sound &= from->account || reply.result != LEDGER_DONE;
    if (from->account) read_accounts(reader, &from->account, 1, &reply);
    return reply;
}

static struct ledger_reply read_account_list(struct reader *reader,
                                             const Flotilla__V1__ListAccountsResponse *from) {
    struct ledger_reply reply = {.result = LEDGER_DONE, .cursor = slice_from_text(from->cursor)};
    read_accounts(reader, from->accounts, from->n_accounts, &reply);
    return reply;
}

static struct ledger_total read_total(struct reader *reader,
                                      const Flotilla__V1__LedgerTotal *from) {
    struct ledger_total total = {.currency = slice_from_text(from->currency),
                                 .prefix = slice_from_text(from->prefix),
                                 .decimals = (uint8_t)from->decimals,
                                 .accounts = from->accounts};
    reader->is_sound &=
        total.currency.len <= LEDGER_CURRENCY_BYTES_MAX && from->decimals <= LEDGER_DECIMALS_MAX;
    total.debits = read_amount(reader, from->debits);
    total.credits = read_amount(reader, from->credits);
    total.held = read_amount(reader, from->held);
    return total;
}

static struct ledger_reply read_totals(struct reader *reader,
                                       const Flotilla__V1__TrialBalanceResponse *from) {
    struct ledger_total *totals =
        ARENA_NEW_ARRAY(reader->arena, struct ledger_total, from->n_totals + 1);
    for (size_t i = 0; i < from->n_totals; i++)
        totals[i] = read_total(reader, from->totals[i]);
    return (struct ledger_reply){.result = LEDGER_DONE,
                                 .total_count = (uint32_t)from->n_totals,
                                 .totals = totals,
                                 .cursor = slice_from_text(from->cursor),
                                 .at = from->at,
                                 .exact = from->exact};
}

/* ---- changes ---- */

static struct ledger_change_record read_change(struct reader *reader,
                                               const Flotilla__V1__RecordedChange *from) {
    struct ledger_change_record change = {.version = from->version,
                                          .id = slice_from_text(from->id),
                                          .user = slice_from_text(from->user)};
    struct ledger_terms *terms = &change.terms;
    if (from->opened) change.what |= LEDGER_CHANGED_OPENED;
    if (from->changed_state) change.what |= LEDGER_CHANGED_STATE;
    if (from->changed_floor) change.what |= LEDGER_CHANGED_FLOOR;
    if (from->changed_ceiling) change.what |= LEDGER_CHANGED_CEILING;
    if (from->changed_data) change.what |= LEDGER_CHANGED_DATA;
    if (from->redacted) change.what |= LEDGER_CHANGED_REDACTED;
    read_currency(reader, from->currency, from->decimals, terms);
    terms->state = read_enum(reader, from->state, LEDGER_STATE_LAST);
    reader->is_sound &= terms->state != 0 &&
                        ledger_bound_parse(slice_from_text(from->floor), &terms->floor) &&
                        ledger_bound_parse(slice_from_text(from->ceiling), &terms->ceiling);
    return change;
}

static struct ledger_reply read_changes(struct reader *reader,
                                        const Flotilla__V1__ListChangesResponse *from) {
    struct ledger_reply reply = read_result(reader, from->result, from->text);
    struct ledger_change_record *changes =
        ARENA_NEW_ARRAY(reader->arena, struct ledger_change_record, from->n_changes + 1);
    for (size_t i = 0; i < from->n_changes; i++)
        changes[i] = read_change(reader, from->changes[i]);
    reply.change_count = (uint32_t)from->n_changes;
    reply.changes = changes;
    reply.cursor = slice_from_text(from->cursor);
    return reply;
}

static struct ledger_reply read_redaction(struct reader *reader,
                                          const Flotilla__V1__RedactAccountResponse *from) {
    struct ledger_reply reply = read_result(reader, from->result, from->text);
    reply.redacted = from->transfers;
    reply.cursor = slice_from_text(from->cursor);
    return reply;
}

/* ---- transfers ---- */

static struct ledger_leg *read_legs(struct reader *reader, Flotilla__V1__Leg *const *from,
                                    size_t count) {
    struct ledger_leg *legs = ARENA_NEW_ARRAY(reader->arena, struct ledger_leg, count + 1);
    for (size_t i = 0; i < count; i++)
        legs[i] = (struct ledger_leg){.account = slice_from_text(from[i]->account),
                                      .amount = read_amount(reader, from[i]->amount),
                                      .currency = slice_from_text(from[i]->currency)};
    return legs;
}

/* NULL: the legs do not tell it. */
static const txn_amount *read_reversed(struct reader *reader,
                                       const Flotilla__V1__TransferRecord *from) {
    if (from->n_legs == 0 || !from->legs[0]->reversed[0]) return NULL;
    txn_amount *reversed = ARENA_NEW_ARRAY(reader->arena, txn_amount, from->n_legs);
    for (size_t i = 0; i < from->n_legs; i++)
        reversed[i] = read_amount(reader, from->legs[i]->reversed);
    return reversed;
}

/* NULL: it is no pending transfer that has ended. */
static const struct ledger_end *read_end(struct reader *reader,
                                         const Flotilla__V1__TransferRecord *from) {
    static const enum ledger_kind kinds[] = {[LEDGER_IS_POSTED] = LEDGER_POSTING,
                                             [LEDGER_IS_VOIDED] = LEDGER_VOID,
                                             [LEDGER_IS_EXPIRED] = LEDGER_EXPIRY};
    const unsigned state = read_enum(reader, from->state, LEDGER_IS_EXPIRED);
    if (!reader->is_sound || (unsigned)from->kind != LEDGER_PENDING || !kinds[state]) return NULL;
    struct ledger_end *end = arena_alloc(reader->arena, sizeof(*end));
    *end = (struct ledger_end){kinds[state], from->ended_at, slice_from_text(from->posting)};
    return end;
}

static struct ledger_record read_record(struct reader *reader,
                                        const Flotilla__V1__TransferRecord *from) {
    struct ledger_record record = {.kind = read_enum(reader, from->kind, LEDGER_REVERSAL),
                                   .imported = from->imported,
                                   .version = from->version,
                                   .moment_ms = from->deadline_ms,
                                   .id = slice_from_text(from->id),
                                   .of = slice_from_text(from->of),
                                   .user = slice_from_text(from->user),
                                   .redacted = from->redacted,
                                   .forced = from->forced,
                                   .keep_open = from->keep_open,
                                   .leg_count = (uint32_t)from->n_legs,
                                   .data = rpc_slice_from_bytes(from->data)};
    record.decline = read_decline(reader, from->decline);
    record.legs = read_legs(reader, from->legs, from->n_legs);
    return record;
}

static struct ledger_history read_history(struct reader *reader,
                                          const Flotilla__V1__TransferRecord *from) {
    struct arena *arena = reader->arena;
    struct ledger_history history = {.record = read_record(reader, from),
                                     .reversal_count = (uint32_t)from->n_reversals,
                                     .more_reversals = from->more_reversals,
                                     .posting_count = (uint32_t)from->n_postings,
                                     .adjustment_count = (uint32_t)from->n_adjustments};
    history.end = read_end(reader, from);
    history.reversed = read_reversed(reader, from);
    history.reversals = ledger_texts_from_proto(arena, from->reversals, from->n_reversals);
    history.postings = ledger_texts_from_proto(arena, from->postings, from->n_postings);
    history.adjustments = ledger_texts_from_proto(arena, from->adjustments, from->n_adjustments);
    if (from->n_remaining > 0) {
        reader->is_sound &= from->n_remaining == from->n_legs;
        history.remaining = read_legs(reader, from->remaining, from->n_remaining);
    }
    return history;
}

static const struct ledger_history *
read_histories(struct reader *reader, Flotilla__V1__TransferRecord *const *list, size_t count) {
    struct ledger_history *histories =
        ARENA_NEW_ARRAY(reader->arena, struct ledger_history, count + 1);
    for (size_t i = 0; i < count; i++)
        histories[i] = read_history(reader, list[i]);
    return histories;
}

static void read_records(struct reader *reader, Flotilla__V1__TransferRecord *const *list,
                         size_t count, struct ledger_reply *reply) {
    reply->transfer_count = (uint32_t)count;
    reply->transfers = read_histories(reader, list, count);
}

static struct ledger_reply read_transfer_response(struct reader *reader,
                                                  const Flotilla__V1__TransferResponse *from) {
    struct ledger_reply reply = read_result(reader, from->result, from->text);
    reply.replayed = from->replayed;
    reply.decline = read_decline(reader, from->decline);
    if (from->transfer) {
        read_records(reader, &from->transfer, 1, &reply);
    } else if (from->version > 0 || reply.result == LEDGER_DONE) {
        struct ledger_history *history = arena_alloc(reader->arena, sizeof(*history));
        *history = (struct ledger_history){.record.version = from->version};
        reply.transfer_count = 1;
        reply.transfers = history;
    }
    return reply;
}

static struct ledger_reply read_outcomes(struct reader *reader,
                                         const Flotilla__V1__TransferBatchResponse *from,
                                         uint32_t transfer_count) {
    struct ledger_reply *outcomes =
        ARENA_NEW_ARRAY(reader->arena, struct ledger_reply, from->n_results + 1);
    reader->is_sound &= from->n_results == transfer_count;
    for (size_t i = 0; i < from->n_results; i++)
        outcomes[i] = read_transfer_response(reader, from->results[i]);
    return (struct ledger_reply){.result = LEDGER_DONE,
                                 .outcomes = outcomes,
                                 .imports = slice_make(from->imports.data, from->imports.len)};
}

static struct ledger_reply read_pending_list(struct reader *reader,
                                             const Flotilla__V1__ListPendingResponse *from) {
    struct ledger_reply reply = read_result(reader, from->result, from->text);
    reply.cursor = slice_from_text(from->cursor);
    read_records(reader, from->transfers, from->n_transfers, &reply);
    return reply;
}

static struct ledger_reply read_period(struct reader *reader,
                                       const Flotilla__V1__ListTransfersResponse *from) {
    struct ledger_reply reply = {.result = LEDGER_DONE,
                                 .cursor = slice_from_text(from->cursor),
                                 .at = from->until,
                                 .exact = from->exact};
    read_records(reader, from->transfers, from->n_transfers, &reply);
    return reply;
}

/* ---- statements ---- */

static struct ledger_entry read_entry(struct reader *reader,
                                      const Flotilla__V1__AccountEntry *from) {
    struct ledger_entry entry = {.version = from->version,
                                 .transfer = slice_from_text(from->transfer),
                                 .imported = from->imported};
    entry.kind = read_enum(reader, from->kind, LEDGER_KIND_LAST);
    entry.movement.posted = read_amount(reader, from->amount);
    entry.movement.held = read_amount(reader, from->held_amount);
    entry.available = read_amount(reader, from->available);
    entry.held = read_amount(reader, from->held);
    if (from->record) entry.record = read_histories(reader, &from->record, 1);
    return entry;
}

static struct ledger_reply read_statement(struct reader *reader,
                                          const Flotilla__V1__AccountStatementResponse *from) {
    struct ledger_reply reply = read_result(reader, from->result, from->text);
    if (reply.result != LEDGER_DONE) return reply;
    struct ledger_account *account = arena_alloc(reader->arena, sizeof(*account));
    struct ledger_entry *entries =
        ARENA_NEW_ARRAY(reader->arena, struct ledger_entry, from->n_entries + 1);
    *account = (struct ledger_account){0};
    read_currency(reader, from->currency, from->decimals, &account->terms);
    read_balances(reader, from->closing, account);
    for (size_t i = 0; i < from->n_entries; i++)
        entries[i] = read_entry(reader, from->entries[i]);
    reply.account_count = 1;
    reply.accounts = account;
    reply.entry_count = (uint32_t)from->n_entries;
    reply.entries = entries;
    reply.exact = from->exact;
    reply.cursor = slice_from_text(from->cursor);
    return reply;
}

static struct ledger_reply read_any(struct reader *reader, const ProtobufCMessage *message,
                                    uint32_t transfer_count) {
    const ProtobufCMessageDescriptor *type = message->descriptor;
    const void *from = message;
    if (type == &flotilla__v1__transfer_response__descriptor)
        return read_transfer_response(reader, from);
    if (type == &flotilla__v1__transfer_batch_response__descriptor)
        return read_outcomes(reader, from, transfer_count);
    if (type == &flotilla__v1__account_response__descriptor)
        return read_account_response(reader, from);
    if (type == &flotilla__v1__list_accounts_response__descriptor)
        return read_account_list(reader, from);
    if (type == &flotilla__v1__list_pending_response__descriptor)
        return read_pending_list(reader, from);
    if (type == &flotilla__v1__list_changes_response__descriptor) return read_changes(reader, from);
    if (type == &flotilla__v1__trial_balance_response__descriptor) return read_totals(reader, from);
    if (type == &flotilla__v1__list_transfers_response__descriptor)
        return read_period(reader, from);
    if (type == &flotilla__v1__redact_account_response__descriptor)
        return read_redaction(reader, from);
    ASSERT(type == &flotilla__v1__account_statement_response__descriptor);
    return read_statement(reader, from);
}

bool ledger_reply_from_proto(struct arena *arena, const ProtobufCMessage *message,
                             uint32_t transfer_count, struct ledger_reply *ret_reply) {
    struct reader reader = {.arena = arena, .is_sound = true};
    const struct ledger_reply reply = read_any(&reader, message, transfer_count);
    if (reader.is_sound) *ret_reply = reply;
    return reader.is_sound;
}
