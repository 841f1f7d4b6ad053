#include "layers/ledger/rpc/messages.h"

#include "base/log.h"
#include "rpc/kv/kv_messages.h"

/* ---- transfers ---- */

static bool read_leg(const Flotilla__V1__Leg *from, struct ledger_leg *leg, struct buf *error) {
    const struct slice amount = slice_from_text(from->amount);
    *leg = (struct ledger_leg){.account = slice_from_text(from->account)};
    if (from->currency[0] || from->reversed[0]) {
        buf_printf(error,
                   "a new leg has only an account and an amount; the account has the currency");
        return false;
    }
    if ((unsigned)from->choice > LEDGER_CHOICE_LAST) {
        buf_printf(error, "a leg's choice is one of FIXED, UP_TO, ALL and REST");
        return false;
    }
    leg->choice = (enum ledger_choice)from->choice;
    if (amount.len == 0 && (leg->choice == LEDGER_CHOICE_ALL || leg->choice == LEDGER_CHOICE_REST))
        return true;
    if (txn_amount_parse(amount, &leg->amount)) return true;
    buf_printf(error,
               "the amount %s is not an integer; give it in the currency's smallest unit, such as "
               "-1050 for a debit of 10.50",
               log_bytes(amount));
    return false;
}

bool ledger_transfer_from_proto(struct arena *arena, const Flotilla__V1__NewTransfer *from,
                                struct ledger_transfer *ret_transfer, struct buf *error) {
    struct ledger_leg *legs = ARENA_NEW_ARRAY(arena, struct ledger_leg, from->n_legs + 1);
    struct txn_guard *guards = ARENA_NEW_ARRAY(arena, struct txn_guard, from->n_guards + 1);
    const struct txn_op *ops = NULL;
    for (size_t i = 0; i < from->n_legs; i++)
        if (!read_leg(from->legs[i], &legs[i], error)) return false;
    for (size_t i = 0; i < from->n_guards; i++)
        if (!kv_guard_from_proto(from->guards[i], i, &guards[i], error)) return false;
    if (from->n_operations > 0) {
        ops = kv_ops_from_proto(arena, from->operations, from->n_operations, error);
        if (!ops) return false;
    }
    *ret_transfer = (struct ledger_transfer){.id = slice_from_text(from->id),
                                             .kind = (enum ledger_kind)from->kind,
                                             .of = slice_from_text(from->of),
                                             .data = rpc_slice_from_bytes(from->data),
                                             .leg_count = (uint32_t)from->n_legs,
                                             .legs = legs,
                                             .timeout_ms = from->timeout_ms,
                                             .time_ms = from->time_ms,
                                             .guard_count = (uint32_t)from->n_guards,
                                             .op_count = (uint32_t)from->n_operations,
                                             .guards = guards,
                                             .ops = ops,
                                             .forced = from->forced,
                                             .keep_open = from->keep_open,
                                             .may_exceed = from->may_exceed};
    return true;
}

static bool read_transfer(struct arena *arena, const Flotilla__V1__TransferRequest *from,
                          struct ledger_request *request, struct buf *error) {
    struct ledger_transfer *transfer = arena_alloc(arena, sizeof(*transfer));
    request->ledger = slice_from_text(from->ledger);
    request->transfer_count = 1;
    request->transfers = transfer;
    if (from->transfer) return ledger_transfer_from_proto(arena, from->transfer, transfer, error);
    buf_printf(error, "the request has no transfer");
    return false;
}

/* ---- accounts ---- */

/* Leaves the bound alone if the text is empty. */
static bool read_bound(const char *name, const char *text, struct ledger_bound *bound,
                       struct buf *error) {
    if (!text[0] || ledger_bound_parse(slice_from_text(text), bound)) return true;
    buf_printf(error,
               "the %s must be \"none\", or an integer in the currency's smallest unit between "
               "-2^126 and 2^126",
               name);
    return false;
}

static bool read_opening(const Flotilla__V1__OpenAccountRequest *from,
                         struct ledger_request *request, struct buf *error) {
    struct ledger_terms *terms = &request->change.terms;
    const struct slice currency = slice_from_text(from->currency);
    request->ledger = slice_from_text(from->ledger);
    request->id = slice_from_text(from->id);
    request->change_id = slice_from_text(from->change_id);
    request->change.data = rpc_slice_from_bytes(from->data);
    /* What does not fit is left invalid, for the ledger to refuse. */
    if (currency.len <= LEDGER_CURRENCY_BYTES_MAX)
        memcpy(terms->currency, currency.data, currency.len);
    terms->decimals = ledger_usual_decimals(currency);
    if (from->scale_case == FLOTILLA__V1__OPEN_ACCOUNT_REQUEST__SCALE_DECIMALS)
        terms->decimals =
            from->decimals <= LEDGER_DECIMALS_MAX ? (uint8_t)from->decimals : UINT8_MAX;
    terms->state = (enum ledger_state)from->state;
    terms->floor.is_set = true;
    return read_bound("floor", from->floor, &terms->floor, error) &&
           read_bound("ceiling", from->ceiling, &terms->ceiling, error);
}

static bool read_update(const Flotilla__V1__UpdateAccountRequest *from,
                        struct ledger_request *request, struct buf *error) {
    struct ledger_change *change = &request->change;
    request->ledger = slice_from_text(from->ledger);
    request->id = slice_from_text(from->id);
    request->change_id = slice_from_text(from->change_id);
    change->terms.state = (enum ledger_state)from->state;
    change->seals = from->seal;
    change->forced = from->forced;
    change->sets_floor = from->floor[0] != 0;
    change->sets_ceiling = from->ceiling[0] != 0;
    change->sets_data = from->new_data_case == FLOTILLA__V1__UPDATE_ACCOUNT_REQUEST__NEW_DATA_DATA;
    if (change->sets_data) change->data = rpc_slice_from_bytes(from->data);
    return read_bound("floor", from->floor, &change->terms.floor, error) &&
           read_bound("ceiling", from->ceiling, &change->terms.ceiling, error);
}

/* ---- look-ups ---- */

static void set_names(struct ledger_request *request, const char *ledger, const char *id) {
    request->ledger = slice_from_text(ledger);
    request->id = slice_from_text(id);
}

static void set_page(struct ledger_request *request, uint32_t limit, const char *cursor) {
    request->limit = limit;
    request->cursor = slice_from_text(cursor);
}

static void read_look_up(const void *message, struct ledger_request *request) {
    if (request->op == LEDGER_GET_ACCOUNT) {
        const Flotilla__V1__GetAccountRequest *from = message;
        set_names(request, from->ledger, from->id);
        request->until = from->at;
    } else if (request->op == LEDGER_LIST_PENDING) {
        const Flotilla__V1__ListPendingRequest *from = message;
        set_names(request, from->ledger, from->account);
        set_page(request, from->limit, from->cursor);
        request->until = from->at;
    } else if (request->op == LEDGER_LIST_CHANGES) {
        const Flotilla__V1__ListChangesRequest *from = message;
        set_names(request, from->ledger, from->account);
        set_page(request, from->limit, from->cursor);
    } else if (request->op == LEDGER_STATEMENT) {
        const Flotilla__V1__AccountStatementRequest *from = message;
        set_names(request, from->ledger, from->account);
        set_page(request, from->limit, from->cursor);
        request->after = from->after;
        request->until = from->until;
        request->newest_first = from->newest_first;
        request->with_pending = from->with_pending;
        request->with_transfers = from->with_transfers;
    } else {
        const Flotilla__V1__TransferName *from = message;
        ASSERT(from->base.descriptor == &flotilla__v1__transfer_name__descriptor);
        request->change_id = slice_from_text(from->change_id);
        set_names(request, from->ledger, from->id);
    }
}

/* False: the request is for no report. */
static bool read_report(struct arena *arena, const void *message, struct ledger_request *request) {
    if (request->op == LEDGER_LIST_ACCOUNTS) {
        const Flotilla__V1__ListAccountsRequest *from = message;
        set_names(request, from->ledger, from->prefix);
        set_page(request, from->limit, from->cursor);
        request->until = from->at;
        request->name_count = (uint32_t)from->n_ids;
        request->names = ledger_texts_from_proto(arena, from->ids, from->n_ids);
    } else if (request->op == LEDGER_TRIAL_BALANCE) {
        const Flotilla__V1__TrialBalanceRequest *from = message;
        request->ledger = slice_from_text(from->ledger);
        request->cursor = slice_from_text(from->cursor);
        request->until = from->at;
        request->name_count = (uint32_t)from->n_prefixes;
        request->names = ledger_texts_from_proto(arena, from->prefixes, from->n_prefixes);
    } else if (request->op == LEDGER_LIST_TRANSFERS) {
        const Flotilla__V1__ListTransfersRequest *from = message;
        request->ledger = slice_from_text(from->ledger);
        set_page(request, from->limit, from->cursor);
        request->after = from->after;
        request->until = from->until;
        request->with_pending = from->with_pending;
    } else {
        return false;
    }
    return true;
}

bool ledger_request_from_proto(struct arena *arena, const ProtobufCMessage *message,
                               struct ledger_request *request, struct buf *error) {
    const void *from = message;
    if (request->op == LEDGER_OPEN_ACCOUNT) return read_opening(from, request, error);
    if (request->op == LEDGER_UPDATE_ACCOUNT) return read_update(from, request, error);
    if (message->descriptor == &flotilla__v1__transfer_request__descriptor)
        return read_transfer(arena, from, request, error);
    if (request->op == LEDGER_MAKE_TRANSFER) {
        request->ledger =
            slice_from_text(((const Flotilla__V1__TransferBatchRequest *)from)->ledger);
    } else if (request->op == LEDGER_IMPORT) {
        const Flotilla__V1__ImportTransfersRequest *import = from;
        request->ledger = slice_from_text(import->ledger);
        request->dry_run = import->dry_run;
        request->draft = import->draft;
        request->begins = slice_make(import->begins.data, import->begins.len);
        request->completed_count = (uint32_t)import->n_completed;
        request->completed = import->completed;
        request->change_id = slice_from_text(import->change_id);
    } else if (request->op == LEDGER_REDACT) {
        const Flotilla__V1__RedactAccountRequest *step = from;
        set_names(request, step->ledger, step->account);
        request->change_id = slice_from_text(step->change_id);
        request->cursor = slice_from_text(step->cursor);
    } else if (request->op == LEDGER_ARCHIVE) {
        const Flotilla__V1__ArchiveEntriesRequest *archive = from;
        set_names(request, archive->ledger, archive->account);
        request->until = archive->until;
        request->copied_at = archive->copied_at;
    } else if (!read_report(arena, from, request)) {
        read_look_up(from, request);
    }
    return true;
}
