/* The calls that read a ledger: accounts, transfers and statements. */
#include "clients/c/ledger.h"

/* ---- copies in an arena ---- */

static const struct flotilla_balances *copy_balances(struct arena *arena,
                                                     const struct ledger_balances *from) {
    struct flotilla_balances *balances = arena_alloc(arena, sizeof(*balances));
    *balances = (struct flotilla_balances){
        .posted = library_amount_text(arena, ledger_posted(from->available, from->held)),
        .held = library_amount_text(arena, from->held),
        .available = library_amount_text(arena, from->available),
        .at = from->at,
        .exact = from->exact};
    return balances;
}

static const char *copy_bound(struct arena *arena, struct ledger_bound bound) {
    return bound.is_set ? library_amount_text(arena, bound.amount) : "none";
}

static const struct flotilla_account *copy_account(struct arena *arena,
                                                   const struct ledger_account *from) {
    struct flotilla_account *account = arena_alloc(arena, sizeof(*account));
    *account = (struct flotilla_account){
        .id = arena_copy_text(arena, from->id),
        .currency = arena_copy_text(arena, slice_from_text(from->terms.currency)),
        .decimals = from->terms.decimals,
        .state = (enum flotilla_account_state)from->terms.state,
        .floor = copy_bound(arena, from->terms.floor),
        .ceiling = copy_bound(arena, from->terms.ceiling),
        .data = library_copy_terminated(arena, from->data),
        .balances = copy_balances(arena, &from->balances)};
    return account;
}

static const struct flotilla_booked_leg *copy_legs(struct arena *arena,
                                                   const struct ledger_history *from) {
    const struct ledger_record *record = &from->record;
    struct flotilla_booked_leg *legs =
        ARENA_NEW_ARRAY(arena, struct flotilla_booked_leg, record->leg_count + 1);
    for (uint32_t i = 0; i < record->leg_count; i++)
        legs[i] = (struct flotilla_booked_leg){
            .account = arena_copy_text(arena, record->legs[i].account),
            .amount = library_amount_text(arena, record->legs[i].amount),
            .currency = arena_copy_text(arena, record->legs[i].currency),
            .reversed = library_amount_text(arena, from->reversed ? from->reversed[i] : 0)};
    return legs;
}

static const struct flotilla_transfer *copy_transfer(struct arena *arena,
                                                     const struct ledger_history *from) {
    const struct ledger_record *record = &from->record;
    struct flotilla_transfer *transfer = arena_alloc(arena, sizeof(*transfer));
    const char **reversals = ARENA_NEW_ARRAY(arena, const char *, from->reversal_count + 1);
    for (uint32_t i = 0; i < from->reversal_count; i++)
        reversals[i] = arena_copy_text(arena, from->reversals[i]);
    *transfer = (struct flotilla_transfer){
        .id = arena_copy_text(arena, record->id),
        .kind = (enum flotilla_transfer_kind)record->kind,
        .state = (enum flotilla_transfer_state)ledger_history_state(from),
        .legs = copy_legs(arena, from),
        .leg_count = record->leg_count,
        .of = arena_copy_text(arena, record->of),
        .data = library_copy_terminated(arena, record->data),
        .version = record->version,
        .imported = record->imported,
        .decline = library_ledger_decline(arena, &record->decline),
        .deadline_ms = record->moment_ms,
        .ended_at = from->end ? from->end->version : 0,
        .posting = from->end ? arena_copy_text(arena, from->end->posting) : "",
        .reversals = reversals,
        .reversal_count = from->reversal_count,
        .more_reversals = from->more_reversals,
        .user = arena_copy_text(arena, record->user),
        .redacted = record->redacted};
    return transfer;
}

static struct flotilla_account_entry copy_entry(struct arena *arena,
                                                const struct ledger_entry *from) {
    return (struct flotilla_account_entry){
        .version = from->version,
        .transfer = arena_copy_text(arena, from->transfer),
        .kind = (enum flotilla_transfer_kind)from->kind,
        .amount = library_amount_text(arena, from->movement.posted),
        .held_amount = library_amount_text(arena, from->movement.held),
        .posted = library_amount_text(arena, ledger_posted(from->available, from->held)),
        .held = library_amount_text(arena, from->held),
        .available = library_amount_text(arena, from->available),
        .imported = from->imported};
}

static struct flotilla_recorded_change copy_change(struct arena *arena,
                                                   const struct ledger_change_record *from) {
    return (struct flotilla_recorded_change){
        .id = arena_copy_text(arena, from->id),
        .version = from->version,
        .user = arena_copy_text(arena, from->user),
        .opened = from->what & LEDGER_CHANGED_OPENED,
        .changed_state = from->what & LEDGER_CHANGED_STATE,
        .changed_floor = from->what & LEDGER_CHANGED_FLOOR,
        .changed_ceiling = from->what & LEDGER_CHANGED_CEILING,
        .changed_data = from->what & LEDGER_CHANGED_DATA,
        .redacted = from->what & LEDGER_CHANGED_REDACTED,
        .currency = arena_copy_text(arena, slice_from_text(from->terms.currency)),
        .decimals = from->terms.decimals,
        .state = (enum flotilla_account_state)from->terms.state,
        .floor = copy_bound(arena, from->terms.floor),
        .ceiling = copy_bound(arena, from->terms.ceiling)};
}

/* ---- one item ---- */

enum flotilla_code flotilla_ledger_account(const struct flotilla_ledger *ledger, const char *id,
                                           uint64_t at,
                                           const struct flotilla_account **ret_account) {
    const struct library_ledger_call call = {
        {.op = LEDGER_GET_ACCOUNT, .id = library_text_slice(id), .until = at}};
    const struct ledger_reply *reply = library_ledger_ask(ledger, call);
    const enum flotilla_code code = library_ledger_report(ledger->db, reply);
    if (code == FLOTILLA_OK)
        *ret_account = copy_account(library_report_arena(ledger->db), reply->accounts);
    return code;
}

enum flotilla_code flotilla_ledger_look_up(const struct flotilla_ledger *ledger, const char *id,
                                           const struct flotilla_transfer **ret_transfer) {
    const struct library_ledger_call call = {
        {.op = LEDGER_GET_TRANSFER, .id = library_text_slice(id)}};
    const struct ledger_reply *reply = library_ledger_ask(ledger, call);
    const enum flotilla_code code = library_ledger_report(ledger->db, reply);
    if (code == FLOTILLA_OK)
        *ret_transfer = copy_transfer(library_report_arena(ledger->db), reply->transfers);
    return code;
}

/* ---- lists ---- */

struct list {
    /* Hands the items of a page to the program. False: it wants no more. */
    bool (*deliver)(struct list *list, const struct ledger_reply *page);
    flotilla_account_fn *each_account;
    flotilla_transfer_fn *each_transfer;
    flotilla_account_entry_fn *each_entry;
    flotilla_recorded_change_fn *each_change;
    void *ctx;
    struct arena arena; /* of a page */
    /* Of a statement. */
    struct ledger_account account;
    bool exact;
};

static bool deliver_accounts(struct list *list, const struct ledger_reply *page) {
    for (uint32_t i = 0; i < page->account_count; i++)
        if (!list->each_account(list->ctx, copy_account(&list->arena, &page->accounts[i])))
            return false;
    return true;
}

static bool deliver_transfers(struct list *list, const struct ledger_reply *page) {
    for (uint32_t i = 0; i < page->transfer_count; i++)
        if (!list->each_transfer(list->ctx, copy_transfer(&list->arena, &page->transfers[i])))
            return false;
    return true;
}

static bool deliver_entries(struct list *list, const struct ledger_reply *page) {
    if (!list->account.has_balances) list->account = *page->accounts;
    list->exact &= page->exact;
    for (uint32_t i = 0; i < page->entry_count; i++) {
        const struct flotilla_account_entry entry = copy_entry(&list->arena, &page->entries[i]);
        if (!list->each_entry(list->ctx, &entry)) return false;
    }
    return true;
}

static bool deliver_changes(struct list *list, const struct ledger_reply *page) {
    for (uint32_t i = 0; i < page->change_count; i++) {
        const struct flotilla_recorded_change change = copy_change(&list->arena, &page->changes[i]);
        if (!list->each_change(list->ctx, &change)) return false;
    }
    return true;
}

static enum flotilla_code read_pages(const struct flotilla_ledger *ledger,
                                     struct ledger_request request, struct list *list) {
    const struct ledger_reply *page;
    arena_init(&list->arena, 0);
    do {
        arena_reset(&list->arena);
        page = library_ledger_ask(ledger, (struct library_ledger_call){request});
        request.cursor = page->cursor;
        /* The first page is short, since the program may want only a few items. */
        if (request.op != LEDGER_LIST_PENDING) request.limit = LEDGER_PAGE_MAX;
    } while (page->result == LEDGER_DONE && list->deliver(list, page) && page->cursor.len > 0);
    arena_done(&list->arena);
    return library_ledger_report(
        ledger->db, page->result == LEDGER_DONE ? &(struct ledger_reply){LEDGER_DONE} : page);
}

enum flotilla_code flotilla_ledger_accounts(const struct flotilla_ledger *ledger,
                                            const char *prefix, flotilla_account_fn *each,
                                            void *ctx) {
    const struct ledger_request request = {.op = LEDGER_LIST_ACCOUNTS,
                                           .id = library_text_slice(prefix)};
    struct list list = {.deliver = deliver_accounts, .each_account = each, .ctx = ctx};
    return read_pages(ledger, request, &list);
}

enum flotilla_code flotilla_ledger_changes(const struct flotilla_ledger *ledger,
                                           const char *account, flotilla_recorded_change_fn *each,
                                           void *ctx) {
    const struct ledger_request request = {.op = LEDGER_LIST_CHANGES,
                                           .id = library_text_slice(account)};
    struct list list = {.deliver = deliver_changes, .each_change = each, .ctx = ctx};
    return read_pages(ledger, request, &list);
}

enum flotilla_code flotilla_ledger_pending(const struct flotilla_ledger *ledger,
                                           const char *account, flotilla_transfer_fn *each,
                                           void *ctx) {
    const struct ledger_request request = {.op = LEDGER_LIST_PENDING,
                                           .id = library_text_slice(account)};
    struct list list = {.deliver = deliver_transfers, .each_transfer = each, .ctx = ctx};
    return read_pages(ledger, request, &list);
}

enum flotilla_code
flotilla_ledger_statement(const struct flotilla_ledger *ledger, const char *account,
                          const struct flotilla_account_statement_options *options,
                          flotilla_account_entry_fn *each, void *ctx,
                          const struct flotilla_account_statement **ret_statement) {
    struct flotilla_account_statement_options own = {0};
    const char *problem = library_copy_sized(&own, sizeof(own), options);
    if (problem) return library_report_invalid(ledger->db, problem);
    const struct ledger_request request = {.op = LEDGER_STATEMENT,
                                           .id = library_text_slice(account),
                                           .after = own.after,
                                           .until = own.until,
                                           .newest_first = own.newest_first != 0,
                                           .with_pending = own.with_pending != 0};
    struct list list = {.deliver = deliver_entries, .each_entry = each, .ctx = ctx, .exact = true};
    const enum flotilla_code code = read_pages(ledger, request, &list);
    if (code != FLOTILLA_OK || !ret_statement) return code;
    struct arena *arena = library_report_arena(ledger->db);
    struct flotilla_account_statement *statement = arena_alloc(arena, sizeof(*statement));
    *statement = (struct flotilla_account_statement){
        .currency = arena_copy_text(arena, slice_from_text(list.account.terms.currency)),
        .decimals = list.account.terms.decimals,
        .closing = list.account.has_balances ? copy_balances(arena, &list.account.balances) : NULL,
        .exact = list.exact};
    *ret_statement = statement;
    return FLOTILLA_OK;
}
