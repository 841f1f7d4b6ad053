#include "layers/ledger/rpc/messages.h"

#include "rpc/kv/amounts.h"
#include "rpc/kv/kv_messages.h"

_Static_assert((int)LEDGER_FAILED == (int)FLOTILLA__V1__LEDGER_RESULT__LEDGER_RESULT_UNKNOWN,
               "the enums have the same numbers");

static ProtobufCBinaryData copy_bytes(struct arena *arena, struct slice bytes) {
    return rpc_bytes_from_slice(arena_copy(arena, bytes));
}

/* Only a raw write makes amounts whose sum does not fit. It wraps, and `ledger check` finds them.
 */
static char *sum_text(struct arena *arena, txn_amount a, txn_amount b) {
    txn_amount sum;
    (void)__builtin_add_overflow(a, b, &sum);
    return kv_amount_text(arena, sum);
}

/* NULL: it is none. */
static Flotilla__V1__Decline *write_decline(struct arena *arena,
                                            const struct ledger_decline *from) {
    if (from->cause == LEDGER_CAUSE_NONE) return NULL;
    Flotilla__V1__Decline *decline = KV_NEW(arena, Flotilla__V1__Decline, flotilla__v1__decline);
    decline->cause = (Flotilla__V1__Decline__Cause)from->cause;
    decline->account = arena_copy_text(arena, from->account);
    decline->index = from->index;
    decline->refusal = (Flotilla__V1__Refusal)from->refusal;
    return decline;
}

/* ---- accounts ---- */

static char *bound_text(struct arena *arena, struct ledger_bound bound) {
    struct buf text = {0};
    ledger_bound_append(&text, bound);
    char *kept = arena_copy_text(arena, slice_from_buf(&text));
    buf_done(&text);
    return kept;
}

/* NULL: it has none. */
static Flotilla__V1__Balances *write_balances(struct arena *arena,
                                              const struct ledger_account *account) {
    const struct ledger_balances *from = &account->balances;
    if (!account->has_balances) return NULL;
    Flotilla__V1__Balances *balances =
        KV_NEW(arena, Flotilla__V1__Balances, flotilla__v1__balances);
    balances->posted = sum_text(arena, from->available, from->held);
    balances->held = kv_amount_text(arena, from->held);
    balances->available = kv_amount_text(arena, from->available);
    balances->at = from->at;
    balances->exact = from->exact;
    return balances;
}

static Flotilla__V1__Account *write_account(struct arena *arena,
                                            const struct ledger_account *from) {
    Flotilla__V1__Account *account = KV_NEW(arena, Flotilla__V1__Account, flotilla__v1__account);
    account->id = arena_copy_text(arena, from->id);
    account->currency = arena_copy_text(arena, slice_from_text(from->terms.currency));
    account->decimals = from->terms.decimals;
    account->state = (Flotilla__V1__AccountState)from->terms.state;
    account->floor = bound_text(arena, from->terms.floor);
    account->ceiling = bound_text(arena, from->terms.ceiling);
    account->data = copy_bytes(arena, from->data);
    account->balances = write_balances(arena, from);
    return account;
}

static ProtobufCMessage *write_account_response(struct arena *arena,
                                                const struct ledger_reply *reply) {
    Flotilla__V1__AccountResponse *response =
        KV_NEW(arena, Flotilla__V1__AccountResponse, flotilla__v1__account_response);
    response->result = (Flotilla__V1__LedgerResult)reply->result;
    response->text = kv_printable(arena, reply->text);
    response->replayed = reply->replayed;
    response->decline = write_decline(arena, &reply->decline);
    if (reply->account_count > 0) response->account = write_account(arena, reply->accounts);
    return &response->base;
}

static ProtobufCMessage *write_accounts(struct arena *arena, const struct ledger_reply *reply) {
    Flotilla__V1__ListAccountsResponse *page =
        KV_NEW(arena, Flotilla__V1__ListAccountsResponse, flotilla__v1__list_accounts_response);
    page->n_accounts = reply->account_count;
    page->accounts = ARENA_NEW_ARRAY(arena, Flotilla__V1__Account *, reply->account_count + 1);
    for (uint32_t i = 0; i < reply->account_count; i++)
        page->accounts[i] = write_account(arena, &reply->accounts[i]);
    page->cursor = arena_copy_text(arena, reply->cursor);
    return &page->base;
}

static Flotilla__V1__LedgerTotal *write_total(struct arena *arena,
                                              const struct ledger_total *from) {
    Flotilla__V1__LedgerTotal *total =
        KV_NEW(arena, Flotilla__V1__LedgerTotal, flotilla__v1__ledger_total);
    total->currency = arena_copy_text(arena, from->currency);
    total->decimals = from->decimals;
    total->prefix = arena_copy_text(arena, from->prefix);
    total->accounts = from->accounts;
    total->debits = kv_amount_text(arena, from->debits);
    total->credits = kv_amount_text(arena, from->credits);
    total->held = kv_amount_text(arena, from->held);
    return total;
}

static ProtobufCMessage *write_totals(struct arena *arena, const struct ledger_reply *reply) {
    Flotilla__V1__TrialBalanceResponse *page =
        KV_NEW(arena, Flotilla__V1__TrialBalanceResponse, flotilla__v1__trial_balance_response);
    page->n_totals = reply->total_count;
    page->totals = ARENA_NEW_ARRAY(arena, Flotilla__V1__LedgerTotal *, reply->total_count + 1);
    for (uint32_t i = 0; i < reply->total_count; i++)
        page->totals[i] = write_total(arena, &reply->totals[i]);
    page->cursor = arena_copy_text(arena, reply->cursor);
    page->at = reply->at;
    page->exact = reply->exact;
    return &page->base;
}

/* ---- changes ---- */

static Flotilla__V1__RecordedChange *write_change(struct arena *arena,
                                                  const struct ledger_change_record *from) {
    Flotilla__V1__RecordedChange *change =
        KV_NEW(arena, Flotilla__V1__RecordedChange, flotilla__v1__recorded_change);
    change->id = arena_copy_text(arena, from->id);
    change->version = from->version;
    change->user = arena_copy_text(arena, from->user);
    change->opened = (from->what & LEDGER_CHANGED_OPENED) != 0;
    change->changed_state = (from->what & LEDGER_CHANGED_STATE) != 0;
    change->changed_floor = (from->what & LEDGER_CHANGED_FLOOR) != 0;
    change->changed_ceiling = (from->what & LEDGER_CHANGED_CEILING) != 0;
    change->changed_data = (from->what & LEDGER_CHANGED_DATA) != 0;
    change->redacted = (from->what & LEDGER_CHANGED_REDACTED) != 0;
    change->currency = arena_copy_text(arena, slice_from_text(from->terms.currency));
    change->decimals = from->terms.decimals;
    change->state = (Flotilla__V1__AccountState)from->terms.state;
    change->floor = bound_text(arena, from->terms.floor);
    change->ceiling = bound_text(arena, from->terms.ceiling);
    return change;
}

static ProtobufCMessage *write_changes(struct arena *arena, const struct ledger_reply *reply) {
    Flotilla__V1__ListChangesResponse *page =
        KV_NEW(arena, Flotilla__V1__ListChangesResponse, flotilla__v1__list_changes_response);
    page->result = (Flotilla__V1__LedgerResult)reply->result;
    page->text = kv_printable(arena, reply->text);
    page->n_changes = reply->change_count;
    page->changes = ARENA_NEW_ARRAY(arena, Flotilla__V1__RecordedChange *, reply->change_count + 1);
    for (uint32_t i = 0; i < reply->change_count; i++)
        page->changes[i] = write_change(arena, &reply->changes[i]);
    page->cursor = arena_copy_text(arena, reply->cursor);
    return &page->base;
}

static ProtobufCMessage *write_redaction(struct arena *arena, const struct ledger_reply *reply) {
    Flotilla__V1__RedactAccountResponse *step =
        KV_NEW(arena, Flotilla__V1__RedactAccountResponse, flotilla__v1__redact_account_response);
    step->result = (Flotilla__V1__LedgerResult)reply->result;
    step->text = kv_printable(arena, reply->text);
    step->transfers = reply->redacted;
    step->cursor = arena_copy_text(arena, reply->cursor);
    return &step->base;
}

/* ---- transfers ---- */

/* `reversed` may be NULL. */
static Flotilla__V1__Leg **write_legs(struct arena *arena, const struct ledger_leg *from,
                                      uint32_t count, const txn_amount *reversed) {
    Flotilla__V1__Leg **legs = ARENA_NEW_ARRAY(arena, Flotilla__V1__Leg *, count + 1);
    for (uint32_t i = 0; i < count; i++) {
        legs[i] = KV_NEW(arena, Flotilla__V1__Leg, flotilla__v1__leg);
        legs[i]->account = arena_copy_text(arena, from[i].account);
        legs[i]->amount = kv_amount_text(arena, from[i].amount);
        legs[i]->currency = arena_copy_text(arena, from[i].currency);
        if (reversed) legs[i]->reversed = kv_amount_text(arena, reversed[i]);
    }
    return legs;
}

static char **write_ids(struct arena *arena, const struct slice *from, uint32_t count) {
    if (count == 0) return NULL;
    char **ids = ARENA_NEW_ARRAY(arena, char *, count);
    for (uint32_t i = 0; i < count; i++)
        ids[i] = arena_copy_text(arena, from[i]);
    return ids;
}

/* What has become of the transfer. */
static void write_history(struct arena *arena, const struct ledger_history *history,
                          Flotilla__V1__TransferRecord *record) {
    if (history->end) {
        record->ended_at = history->end->version;
        record->posting = arena_copy_text(arena, history->end->posting);
    }
    record->n_reversals = history->reversal_count;
    record->reversals = write_ids(arena, history->reversals, history->reversal_count);
    record->more_reversals = history->more_reversals;
    record->n_postings = history->posting_count;
    record->postings = write_ids(arena, history->postings, history->posting_count);
    record->n_adjustments = history->adjustment_count;
    record->adjustments = write_ids(arena, history->adjustments, history->adjustment_count);
    if (history->remaining) {
        record->n_remaining = history->record.leg_count;
        record->remaining = write_legs(arena, history->remaining, history->record.leg_count, NULL);
    }
}

Flotilla__V1__TransferRecord *ledger_record_to_proto(struct arena *arena,
                                                     const struct ledger_history *history) {
    const struct ledger_record *from = &history->record;
    Flotilla__V1__TransferRecord *record =
        KV_NEW(arena, Flotilla__V1__TransferRecord, flotilla__v1__transfer_record);
    record->id = arena_copy_text(arena, from->id);
    record->kind = (Flotilla__V1__TransferKind)from->kind;
    record->state = (Flotilla__V1__TransferState)ledger_history_state(history);
    record->n_legs = from->leg_count;
    record->legs = write_legs(arena, from->legs, from->leg_count, history->reversed);
    record->of = arena_copy_text(arena, from->of);
    record->data = copy_bytes(arena, from->data);
    record->version = from->version;
    record->deadline_ms = from->kind == LEDGER_PENDING ? from->moment_ms : 0;
    record->imported = from->imported;
    record->user = arena_copy_text(arena, from->user);
    record->redacted = from->redacted;
    record->forced = from->forced;
    record->keep_open = from->keep_open;
    record->decline = write_decline(arena, &from->decline);
    write_history(arena, history, record);
    return record;
}

static Flotilla__V1__TransferRecord **write_records(struct arena *arena,
                                                    const struct ledger_reply *reply) {
    Flotilla__V1__TransferRecord **records =
        ARENA_NEW_ARRAY(arena, Flotilla__V1__TransferRecord *, reply->transfer_count + 1);
    for (uint32_t i = 0; i < reply->transfer_count; i++)
        records[i] = ledger_record_to_proto(arena, &reply->transfers[i]);
    return records;
}

Flotilla__V1__TransferResponse *ledger_outcome_to_proto(struct arena *arena,
                                                        const struct ledger_reply *reply) {
    Flotilla__V1__TransferResponse *response =
        KV_NEW(arena, Flotilla__V1__TransferResponse, flotilla__v1__transfer_response);
    ASSERT(reply->result != LEDGER_FAILED || reply->awaits_seal);
    response->result = (Flotilla__V1__LedgerResult)reply->result;
    if (reply->text.len > 0) response->text = kv_printable(arena, reply->text);
    response->replayed = reply->replayed;
    response->decline = write_decline(arena, &reply->decline);
    if (reply->transfer_count > 0) response->version = reply->transfers->record.version;
    return response;
}

static ProtobufCMessage *write_transfer_response(struct arena *arena,
                                                 const struct ledger_reply *reply) {
    Flotilla__V1__TransferResponse *response = ledger_outcome_to_proto(arena, reply);
    if (reply->transfer_count > 0)
        response->transfer = ledger_record_to_proto(arena, reply->transfers);
    return &response->base;
}

static ProtobufCMessage *write_pending(struct arena *arena, const struct ledger_reply *reply) {
    Flotilla__V1__ListPendingResponse *page =
        KV_NEW(arena, Flotilla__V1__ListPendingResponse, flotilla__v1__list_pending_response);
    page->result = (Flotilla__V1__LedgerResult)reply->result;
    page->text = kv_printable(arena, reply->text);
    page->n_transfers = reply->transfer_count;
    page->transfers = write_records(arena, reply);
    page->cursor = arena_copy_text(arena, reply->cursor);
    return &page->base;
}

static ProtobufCMessage *write_period(struct arena *arena, const struct ledger_reply *reply) {
    Flotilla__V1__ListTransfersResponse *page =
        KV_NEW(arena, Flotilla__V1__ListTransfersResponse, flotilla__v1__list_transfers_response);
    page->n_transfers = reply->transfer_count;
    page->transfers = write_records(arena, reply);
    page->cursor = arena_copy_text(arena, reply->cursor);
    page->until = reply->at;
    page->exact = reply->exact;
    return &page->base;
}

static ProtobufCMessage *write_import(struct arena *arena, uint32_t count,
                                      const struct ledger_reply *reply) {
    Flotilla__V1__TransferBatchResponse *response =
        KV_NEW(arena, Flotilla__V1__TransferBatchResponse, flotilla__v1__transfer_batch_response);
    response->imports = copy_bytes(arena, reply->imports);
    response->n_results = count;
    response->results = ARENA_NEW_ARRAY(arena, Flotilla__V1__TransferResponse *, count + 1);
    for (uint32_t i = 0; i < count; i++)
        response->results[i] = ledger_outcome_to_proto(arena, &reply->outcomes[i]);
    return &response->base;
}

/* ---- statements ---- */

static Flotilla__V1__AccountEntry *write_entry(struct arena *arena,
                                               const struct ledger_entry *from) {
    Flotilla__V1__AccountEntry *entry =
        KV_NEW(arena, Flotilla__V1__AccountEntry, flotilla__v1__account_entry);
    entry->version = from->version;
    entry->transfer = arena_copy_text(arena, from->transfer);
    entry->kind = (Flotilla__V1__TransferKind)from->kind;
    entry->amount = kv_amount_text(arena, from->movement.posted);
    entry->held_amount = kv_amount_text(arena, from->movement.held);
    entry->posted = sum_text(arena, from->available, from->held);
    entry->held = kv_amount_text(arena, from->held);
    entry->available = kv_amount_text(arena, from->available);
    entry->imported = from->imported;
    if (from->record) entry->record = ledger_record_to_proto(arena, from->record);
    return entry;
}

static ProtobufCMessage *write_statement(struct arena *arena, const struct ledger_reply *reply) {
    Flotilla__V1__AccountStatementResponse *page = KV_NEW(
        arena, Flotilla__V1__AccountStatementResponse, flotilla__v1__account_statement_response);
    page->result = (Flotilla__V1__LedgerResult)reply->result;
    page->text = kv_printable(arena, reply->text);
    if (reply->result != LEDGER_DONE) return &page->base;
    page->n_entries = reply->entry_count;
    page->entries = ARENA_NEW_ARRAY(arena, Flotilla__V1__AccountEntry *, reply->entry_count + 1);
    for (uint32_t i = 0; i < reply->entry_count; i++)
        page->entries[i] = write_entry(arena, &reply->entries[i]);
    page->cursor = arena_copy_text(arena, reply->cursor);
    page->closing = write_balances(arena, reply->accounts);
    page->currency = arena_copy_text(arena, slice_from_text(reply->accounts->terms.currency));
    page->decimals = reply->accounts->terms.decimals;
    page->exact = reply->exact;
    return &page->base;
}

ProtobufCMessage *ledger_reply_to_proto(struct arena *arena, const struct ledger_request *request,
                                        const struct ledger_reply *reply) {
    switch (request->op) {
    case LEDGER_OPEN_ACCOUNT:
    case LEDGER_UPDATE_ACCOUNT:
    case LEDGER_GET_ACCOUNT:
    case LEDGER_ARCHIVE:
        return write_account_response(arena, reply);
    case LEDGER_LIST_ACCOUNTS:
        return write_accounts(arena, reply);
    case LEDGER_TRIAL_BALANCE:
        return write_totals(arena, reply);
    case LEDGER_LIST_TRANSFERS:
        return write_period(arena, reply);
    case LEDGER_LIST_CHANGES:
        return write_changes(arena, reply);
    case LEDGER_REDACT:
        return write_redaction(arena, reply);
    case LEDGER_LIST_PENDING:
        return write_pending(arena, reply);
    case LEDGER_STATEMENT:
        return write_statement(arena, reply);
    case LEDGER_IMPORT:
        return write_import(arena, request->transfer_count, reply);
    case LEDGER_MAKE_TRANSFER:
    case LEDGER_VOID_TRANSFER:
    case LEDGER_EXPIRE_TRANSFER:
    case LEDGER_GET_TRANSFER:
        break;
    }
    return write_transfer_response(arena, reply);
}
