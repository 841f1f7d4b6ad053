#include "layers/ledger/rpc/client_messages.h"

#include "rpc/kv/amounts.h"
#include "rpc/kv/kv_messages.h"

#define METHOD(name, response) \
    { LEDGER_METHOD(name), &flotilla__v1__##response##__descriptor }

struct writer {
    struct arena *arena;
    bool met_zero_byte;
};

const struct ledger_method *ledger_method_of(enum ledger_op op, bool is_batch) {
    static const struct ledger_method batch = METHOD("TransferBatch", transfer_batch_response);
    static const struct ledger_method methods[] = {
        [LEDGER_OPEN_ACCOUNT] = METHOD("OpenAccount", account_response),
        [LEDGER_UPDATE_ACCOUNT] = METHOD("UpdateAccount", account_response),
        [LEDGER_GET_ACCOUNT] = METHOD("GetAccount", account_response),
        [LEDGER_LIST_ACCOUNTS] = METHOD("ListAccounts", list_accounts_response),
        [LEDGER_MAKE_TRANSFER] = METHOD("Transfer", transfer_response),
        [LEDGER_VOID_TRANSFER] = METHOD("VoidTransfer", transfer_response),
        [LEDGER_GET_TRANSFER] = METHOD("GetTransfer", transfer_response),
        [LEDGER_LIST_PENDING] = METHOD("ListPending", list_pending_response),
        [LEDGER_STATEMENT] = METHOD("AccountStatement", account_statement_response),
        [LEDGER_IMPORT] = METHOD("ImportTransfers", transfer_batch_response),
        [LEDGER_ARCHIVE] = METHOD("ArchiveEntries", account_response),
        [LEDGER_LIST_CHANGES] = METHOD("ListChanges", list_changes_response),
        [LEDGER_REDACT] = METHOD("RedactAccount", redact_account_response),
        [LEDGER_TRIAL_BALANCE] = METHOD("TrialBalance", trial_balance_response),
        [LEDGER_LIST_TRANSFERS] = METHOD("ListTransfers", list_transfers_response),
    };
    ASSERT_CMP(op, <, LEDGER_EXPIRE_TRANSFER);
    ASSERT(!is_batch || op == LEDGER_MAKE_TRANSFER);
    return is_batch ? &batch : &methods[op];
}

static char *write_text(struct writer *writer, struct slice text) {
    char *copy = arena_copy_text(writer->arena, text);
    writer->met_zero_byte |= strlen(copy) != text.len;
    return copy;
}

/* ---- accounts ---- */

static char *write_bound(struct writer *writer, struct ledger_bound bound) {
    return bound.is_set ? kv_amount_text(writer->arena, bound.amount)
                        : write_text(writer, SLICE_LITERAL("none"));
}

static ProtobufCMessage *write_opening(struct writer *writer, const struct ledger_request *from) {
    const struct ledger_terms *terms = &from->change.terms;
    Flotilla__V1__OpenAccountRequest *opening =
        KV_NEW(writer->arena, Flotilla__V1__OpenAccountRequest, flotilla__v1__open_account_request);
    opening->ledger = write_text(writer, from->ledger);
    opening->id = write_text(writer, from->id);
    opening->currency = write_text(writer, slice_from_text(terms->currency));
    opening->scale_case = FLOTILLA__V1__OPEN_ACCOUNT_REQUEST__SCALE_DECIMALS;
    opening->decimals = terms->decimals;
    opening->floor = write_bound(writer, terms->floor);
    opening->ceiling = write_bound(writer, terms->ceiling);
    opening->state = (Flotilla__V1__AccountState)terms->state;
    opening->data = rpc_bytes_from_slice(from->change.data);
    opening->change_id = write_text(writer, from->change_id);
    return &opening->base;
}

static ProtobufCMessage *write_update(struct writer *writer, const struct ledger_request *from) {
    const struct ledger_change *change = &from->change;
    Flotilla__V1__UpdateAccountRequest *update = KV_NEW(
        writer->arena, Flotilla__V1__UpdateAccountRequest, flotilla__v1__update_account_request);
    update->ledger = write_text(writer, from->ledger);
    update->id = write_text(writer, from->id);
    update->state = (Flotilla__V1__AccountState)change->terms.state;
    update->seal = change->seals;
    update->forced = change->forced;
    if (change->sets_floor) update->floor = write_bound(writer, change->terms.floor);
    if (change->sets_ceiling) update->ceiling = write_bound(writer, change->terms.ceiling);
    if (change->sets_data) {
        update->new_data_case = FLOTILLA__V1__UPDATE_ACCOUNT_REQUEST__NEW_DATA_DATA;
        update->data = rpc_bytes_from_slice(change->data);
    }
    update->change_id = write_text(writer, from->change_id);
    return &update->base;
}

static ProtobufCMessage *write_get_account(struct writer *writer,
                                           const struct ledger_request *from) {
    Flotilla__V1__GetAccountRequest *get =
        KV_NEW(writer->arena, Flotilla__V1__GetAccountRequest, flotilla__v1__get_account_request);
    get->ledger = write_text(writer, from->ledger);
    get->id = write_text(writer, from->id);
    get->at = from->until;
    return &get->base;
}

static ProtobufCMessage *write_archive(struct writer *writer, const struct ledger_request *from) {
    Flotilla__V1__ArchiveEntriesRequest *archive = KV_NEW(
        writer->arena, Flotilla__V1__ArchiveEntriesRequest, flotilla__v1__archive_entries_request);
    archive->ledger = write_text(writer, from->ledger);
    archive->account = write_text(writer, from->id);
    archive->until = from->until;
    archive->copied_at = from->copied_at;
    return &archive->base;
}

static ProtobufCMessage *write_redaction(struct writer *writer, const struct ledger_request *from) {
    Flotilla__V1__RedactAccountRequest *step = KV_NEW(
        writer->arena, Flotilla__V1__RedactAccountRequest, flotilla__v1__redact_account_request);
    step->ledger = write_text(writer, from->ledger);
    step->account = write_text(writer, from->id);
    step->change_id = write_text(writer, from->change_id);
    step->cursor = write_text(writer, from->cursor);
    return &step->base;
}

/* ---- transfers ---- */

static Flotilla__V1__Leg *write_leg(struct writer *writer, const struct ledger_leg *from) {
    Flotilla__V1__Leg *leg = KV_NEW(writer->arena, Flotilla__V1__Leg, flotilla__v1__leg);
    const bool needs_amount =
        from->choice != LEDGER_CHOICE_ALL && from->choice != LEDGER_CHOICE_REST;
    leg->account = write_text(writer, from->account);
    leg->choice = (Flotilla__V1__LegChoice)from->choice;
    if (needs_amount || from->amount != 0)
        leg->amount = kv_amount_text(writer->arena, from->amount);
    return leg;
}

static Flotilla__V1__NewTransfer *write_new_transfer(struct writer *writer,
                                                     const struct ledger_transfer *from) {
    struct arena *arena = writer->arena;
    Flotilla__V1__NewTransfer *transfer =
        KV_NEW(arena, Flotilla__V1__NewTransfer, flotilla__v1__new_transfer);
    transfer->id = write_text(writer, from->id);
    transfer->kind = (Flotilla__V1__TransferKind)from->kind;
    transfer->n_legs = from->leg_count;
    transfer->legs = ARENA_NEW_ARRAY(arena, Flotilla__V1__Leg *, from->leg_count + 1);
    for (uint32_t i = 0; i < from->leg_count; i++)
        transfer->legs[i] = write_leg(writer, &from->legs[i]);
    transfer->of = write_text(writer, from->of);
    transfer->timeout_ms = from->timeout_ms;
    transfer->time_ms = from->time_ms;
    transfer->data = rpc_bytes_from_slice(from->data);
    transfer->n_guards = from->guard_count;
    transfer->guards = kv_guards_to_proto(arena, from->guards, from->guard_count);
    transfer->n_operations = from->op_count;
    transfer->operations = kv_ops_to_proto(arena, from->ops, from->op_count);
    transfer->forced = from->forced;
    transfer->keep_open = from->keep_open;
    transfer->may_exceed = from->may_exceed;
    return transfer;
}

static Flotilla__V1__NewTransfer **write_new_transfers(struct writer *writer,
                                                       const struct ledger_request *from) {
    Flotilla__V1__NewTransfer **transfers =
        ARENA_NEW_ARRAY(writer->arena, Flotilla__V1__NewTransfer *, from->transfer_count + 1);
    for (uint32_t i = 0; i < from->transfer_count; i++)
        transfers[i] = write_new_transfer(writer, &from->transfers[i]);
    return transfers;
}

static ProtobufCMessage *write_transfer(struct writer *writer, const struct ledger_request *from) {
    Flotilla__V1__TransferRequest *request =
        KV_NEW(writer->arena, Flotilla__V1__TransferRequest, flotilla__v1__transfer_request);
    ASSERT_CMP(from->transfer_count, ==, 1);
    request->ledger = write_text(writer, from->ledger);
    request->transfer = write_new_transfer(writer, from->transfers);
    return &request->base;
}

static ProtobufCMessage *write_batch(struct writer *writer, const struct ledger_request *from) {
    Flotilla__V1__TransferBatchRequest *batch = KV_NEW(
        writer->arena, Flotilla__V1__TransferBatchRequest, flotilla__v1__transfer_batch_request);
    batch->ledger = write_text(writer, from->ledger);
    batch->n_transfers = from->transfer_count;
    batch->transfers = write_new_transfers(writer, from);
    return &batch->base;
}

static ProtobufCMessage *write_import(struct writer *writer, const struct ledger_request *from) {
    Flotilla__V1__ImportTransfersRequest *import =
        KV_NEW(writer->arena, Flotilla__V1__ImportTransfersRequest,
               flotilla__v1__import_transfers_request);
    import->ledger = write_text(writer, from->ledger);
    import->n_transfers = from->transfer_count;
    import->transfers = write_new_transfers(writer, from);
    import->dry_run = from->dry_run;
    import->draft = from->draft;
    import->begins = rpc_bytes_from_slice(from->begins);
    import->n_completed = from->completed_count;
    import->completed = ARENA_NEW_ARRAY(writer->arena, uint64_t, from->completed_count + 1);
    for (uint32_t i = 0; i < from->completed_count; i++)
        import->completed[i] = from->completed[i];
    import->change_id = write_text(writer, from->change_id);
    return &import->base;
}

static ProtobufCMessage *write_name(struct writer *writer, const struct ledger_request *from) {
    Flotilla__V1__TransferName *name =
        KV_NEW(writer->arena, Flotilla__V1__TransferName, flotilla__v1__transfer_name);
    name->ledger = write_text(writer, from->ledger);
    name->id = write_text(writer, from->id);
    name->change_id = write_text(writer, from->change_id);
    return &name->base;
}

/* ---- lists ---- */

static char **write_names(struct writer *writer, const struct ledger_request *from) {
    char **names = ARENA_NEW_ARRAY(writer->arena, char *, (size_t)from->name_count + 1);
    for (uint32_t i = 0; i < from->name_count; i++)
        names[i] = write_text(writer, from->names[i]);
    return names;
}

static ProtobufCMessage *write_list_accounts(struct writer *writer,
                                             const struct ledger_request *from) {
    Flotilla__V1__ListAccountsRequest *list = KV_NEW(
        writer->arena, Flotilla__V1__ListAccountsRequest, flotilla__v1__list_accounts_request);
    list->ledger = write_text(writer, from->ledger);
    list->prefix = write_text(writer, from->id);
    list->at = from->until;
    list->n_ids = from->name_count;
    list->ids = write_names(writer, from);
    list->limit = from->limit;
    list->cursor = write_text(writer, from->cursor);
    return &list->base;
}

static ProtobufCMessage *write_trial_balance(struct writer *writer,
                                             const struct ledger_request *from) {
    Flotilla__V1__TrialBalanceRequest *report = KV_NEW(
        writer->arena, Flotilla__V1__TrialBalanceRequest, flotilla__v1__trial_balance_request);
    report->ledger = write_text(writer, from->ledger);
    report->at = from->until;
    report->n_prefixes = from->name_count;
    report->prefixes = write_names(writer, from);
    report->cursor = write_text(writer, from->cursor);
    return &report->base;
}

static ProtobufCMessage *write_period(struct writer *writer, const struct ledger_request *from) {
    Flotilla__V1__ListTransfersRequest *list = KV_NEW(
        writer->arena, Flotilla__V1__ListTransfersRequest, flotilla__v1__list_transfers_request);
    list->ledger = write_text(writer, from->ledger);
    list->after = from->after;
    list->until = from->until;
    list->limit = from->limit;
    list->cursor = write_text(writer, from->cursor);
    list->with_pending = from->with_pending;
    return &list->base;
}

static ProtobufCMessage *write_list_pending(struct writer *writer,
                                            const struct ledger_request *from) {
    Flotilla__V1__ListPendingRequest *list =
        KV_NEW(writer->arena, Flotilla__V1__ListPendingRequest, flotilla__v1__list_pending_request);
    list->ledger = write_text(writer, from->ledger);
    list->at = from->until;
    list->account = write_text(writer, from->id);
    list->limit = from->limit;
    list->cursor = write_text(writer, from->cursor);
    return &list->base;
}

static ProtobufCMessage *write_list_changes(struct writer *writer,
                                            const struct ledger_request *from) {
    Flotilla__V1__ListChangesRequest *list =
        KV_NEW(writer->arena, Flotilla__V1__ListChangesRequest, flotilla__v1__list_changes_request);
    list->ledger = write_text(writer, from->ledger);
    list->account = write_text(writer, from->id);
    list->limit = from->limit;
    list->cursor = write_text(writer, from->cursor);
    return &list->base;
}

static ProtobufCMessage *write_statement(struct writer *writer, const struct ledger_request *from) {
    Flotilla__V1__AccountStatementRequest *statement =
        KV_NEW(writer->arena, Flotilla__V1__AccountStatementRequest,
               flotilla__v1__account_statement_request);
    statement->ledger = write_text(writer, from->ledger);
    statement->account = write_text(writer, from->id);
    statement->after = from->after;
    statement->until = from->until;
    statement->newest_first = from->newest_first;
    statement->limit = from->limit;
    statement->cursor = write_text(writer, from->cursor);
    statement->with_pending = from->with_pending;
    statement->with_transfers = from->with_transfers;
    return &statement->base;
}

ProtobufCMessage *ledger_request_to_proto(struct arena *arena, const struct ledger_request *request,
                                          bool is_batch) {
    static ProtobufCMessage *(*const writes[])(struct writer *, const struct ledger_request *) = {
        [LEDGER_OPEN_ACCOUNT] = write_opening,    [LEDGER_UPDATE_ACCOUNT] = write_update,
        [LEDGER_GET_ACCOUNT] = write_get_account, [LEDGER_LIST_ACCOUNTS] = write_list_accounts,
        [LEDGER_MAKE_TRANSFER] = write_transfer,  [LEDGER_VOID_TRANSFER] = write_name,
        [LEDGER_GET_TRANSFER] = write_name,       [LEDGER_LIST_PENDING] = write_list_pending,
        [LEDGER_STATEMENT] = write_statement,     [LEDGER_IMPORT] = write_import,
        [LEDGER_ARCHIVE] = write_archive,         [LEDGER_LIST_CHANGES] = write_list_changes,
        [LEDGER_REDACT] = write_redaction,        [LEDGER_TRIAL_BALANCE] = write_trial_balance,
        [LEDGER_LIST_TRANSFERS] = write_period,
    };
    struct writer writer = {.arena = arena};
    ASSERT_CMP(request->op, <, LEDGER_EXPIRE_TRANSFER);
    ProtobufCMessage *message =
        is_batch ? write_batch(&writer, request) : writes[request->op](&writer, request);
    return writer.met_zero_byte ? NULL : message;
}
