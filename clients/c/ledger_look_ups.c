/* The calls that read a ledger: accounts, transfers, statements and reports. */
#include "clients/c/ledger.h"

#include "base/numbers.h"
#include "layers/ledger/rows/totals.h"

/* An import leaves only an account's past in doubt. */
static bool is_certain(const struct ledger_account *account, uint64_t at) {
    return account->balances.exact || (at == 0 && account->terms.state == LEDGER_IMPORTING);
}

static bool has_figures(enum flotilla_code code) {
    return code == FLOTILLA_OK || code == FLOTILLA_INEXACT;
}

/* ---- one item ---- */

enum flotilla_code flotilla_ledger_account(const struct flotilla_ledger *ledger, const char *id,
                                           uint64_t at,
                                           const struct flotilla_account **ret_account) {
    const struct library_ledger_call call = {
        {.op = LEDGER_GET_ACCOUNT, .id = library_text_slice(id), .until = at}};
    const struct ledger_reply *reply = library_ledger_ask(ledger, call);
    enum flotilla_code code = library_ledger_report(ledger->db, reply);
    if (code == FLOTILLA_OK && !is_certain(reply->accounts, at))
        code = library_report_inexact(ledger->db);
    if (has_figures(code))
        *ret_account = library_ledger_account(library_report_arena(ledger->db), reply->accounts);
    return code;
}

enum flotilla_code flotilla_ledger_look_up(const struct flotilla_ledger *ledger, const char *id,
                                           const struct flotilla_transfer **ret_transfer) {
    const struct library_ledger_call call = {
        {.op = LEDGER_GET_TRANSFER, .id = library_text_slice(id)}};
    const struct ledger_reply *reply = library_ledger_ask(ledger, call);
    const enum flotilla_code code = library_ledger_report(ledger->db, reply);
    if (code == FLOTILLA_OK)
        *ret_transfer = library_ledger_transfer(library_report_arena(ledger->db), reply->transfers);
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
    struct arena arena;            /* of a page */
    struct ledger_account account; /* of a statement */
    uint64_t at;                   /* of a report */
    bool exact;                    /* all pages were */
};

static bool deliver_accounts(struct list *list, const struct ledger_reply *page) {
    for (uint32_t i = 0; i < page->account_count; i++)
        if (!list->each_account(list->ctx,
                                library_ledger_account(&list->arena, &page->accounts[i])))
            return false;
    return true;
}

static bool deliver_transfers(struct list *list, const struct ledger_reply *page) {
    for (uint32_t i = 0; i < page->transfer_count; i++)
        if (!list->each_transfer(list->ctx,
                                 library_ledger_transfer(&list->arena, &page->transfers[i])))
            return false;
    return true;
}

static bool deliver_entries(struct list *list, const struct ledger_reply *page) {
    if (!list->account.has_balances) list->account = *page->accounts;
    for (uint32_t i = 0; i < page->entry_count; i++) {
        const struct flotilla_account_entry entry =
            library_ledger_entry(&list->arena, &page->entries[i]);
        if (!list->each_entry(list->ctx, &entry)) return false;
    }
    return true;
}

static bool deliver_changes(struct list *list, const struct ledger_reply *page) {
    for (uint32_t i = 0; i < page->change_count; i++) {
        const struct flotilla_recorded_change change =
            library_ledger_change(&list->arena, &page->changes[i]);
        if (!list->each_change(list->ctx, &change)) return false;
    }
    return true;
}

static bool is_exact(const struct ledger_request *request, const struct ledger_reply *page) {
    if (request->op == LEDGER_LIST_PENDING || request->op == LEDGER_LIST_CHANGES) return true;
    if (request->op != LEDGER_LIST_ACCOUNTS) return page->exact;
    for (uint32_t i = 0; i < page->account_count; i++)
        if (!is_certain(&page->accounts[i], request->until)) return false;
    return true;
}

static enum flotilla_code read_pages(const struct flotilla_ledger *ledger,
                                     struct ledger_request request, struct list *list) {
    const struct ledger_reply *page;
    arena_init(&list->arena, 0);
    list->exact = true;
    do {
        arena_reset(&list->arena);
        page = library_ledger_ask(ledger, (struct library_ledger_call){request});
        request.cursor = page->cursor;
        list->at = page->at;
        list->exact &= is_exact(&request, page);
        /* The first page is short, since the program may want only a few items. */
        if (request.op != LEDGER_LIST_PENDING) request.limit = LEDGER_PAGE_MAX;
    } while (page->result == LEDGER_DONE && list->deliver(list, page) && page->cursor.len > 0);
    arena_done(&list->arena);
    if (page->result == LEDGER_DONE && !list->exact) return library_report_inexact(ledger->db);
    return library_ledger_report(
        ledger->db, page->result == LEDGER_DONE ? &(struct ledger_reply){LEDGER_DONE} : page);
}

enum flotilla_code flotilla_ledger_accounts(const struct flotilla_ledger *ledger,
                                            const char *prefix, flotilla_account_fn *each,
                                            void *ctx) {
    return flotilla_ledger_accounts_at(ledger, prefix, 0, each, ctx);
}

enum flotilla_code flotilla_ledger_accounts_at(const struct flotilla_ledger *ledger,
                                               const char *prefix, uint64_t at,
                                               flotilla_account_fn *each, void *ctx) {
    const struct ledger_request request = {
        .op = LEDGER_LIST_ACCOUNTS, .id = library_text_slice(prefix), .until = at};
    struct list list = {.deliver = deliver_accounts, .each_account = each, .ctx = ctx};
    return read_pages(ledger, request, &list);
}

/* Of too many names, it takes enough for the server to refuse them and state its limit. */
static void set_names(struct arena *arena, const char *const *texts, size_t count,
                      struct ledger_request *request) {
    request->name_count = (uint32_t)min_u64(count, LEDGER_PAGE_MAX + 1);
    struct slice *names = ARENA_NEW_ARRAY(arena, struct slice, request->name_count + 1);
    for (uint32_t i = 0; i < request->name_count; i++)
        names[i] = library_text_slice(texts[i]);
    request->names = names;
}

enum flotilla_code flotilla_ledger_named_accounts(const struct flotilla_ledger *ledger,
                                                  const char *const *ids, size_t id_count,
                                                  uint64_t at, flotilla_account_fn *each,
                                                  void *ctx) {
    if (id_count == 0) /* the server would list all */
        return library_report_text(ledger->db, FLOTILLA_OK, SLICE_EMPTY);
    struct ledger_request request = {.op = LEDGER_LIST_ACCOUNTS, .until = at};
    struct list list = {.deliver = deliver_accounts, .each_account = each, .ctx = ctx};
    struct arena arena;
    arena_init(&arena, 0);
    set_names(&arena, ids, id_count, &request);
    const enum flotilla_code code = read_pages(ledger, request, &list);
    arena_done(&arena);
    return code;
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
    return flotilla_ledger_pending_at(ledger, account, 0, each, ctx);
}

enum flotilla_code flotilla_ledger_pending_at(const struct flotilla_ledger *ledger,
                                              const char *account, uint64_t at,
                                              flotilla_transfer_fn *each, void *ctx) {
    const struct ledger_request request = {
        .op = LEDGER_LIST_PENDING, .id = library_text_slice(account), .until = at};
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
                                           .with_pending = own.with_pending != 0,
                                           .with_transfers = own.with_transfers != 0};
    struct list list = {.deliver = deliver_entries, .each_entry = each, .ctx = ctx};
    const enum flotilla_code code = read_pages(ledger, request, &list);
    if (!has_figures(code) || !ret_statement) return code;
    struct arena *arena = library_report_arena(ledger->db);
    struct flotilla_account_statement *statement = arena_alloc(arena, sizeof(*statement));
    *statement = (struct flotilla_account_statement){
        .currency = arena_copy_text(arena, slice_from_text(list.account.terms.currency)),
        .decimals = list.account.terms.decimals,
        .closing = list.account.has_balances
                       ? library_ledger_balances(arena, &list.account.balances)
                       : NULL,
        .exact = list.exact};
    *ret_statement = statement;
    return code;
}

/* ---- reports on all accounts ---- */

enum flotilla_code flotilla_ledger_transfers(const struct flotilla_ledger *ledger,
                                             const struct flotilla_period_options *options,
                                             flotilla_transfer_fn *each, void *ctx,
                                             const struct flotilla_period **ret_period) {
    struct flotilla_period_options own = {0};
    const char *problem = library_copy_sized(&own, sizeof(own), options);
    if (problem) return library_report_invalid(ledger->db, problem);
    const struct ledger_request request = {.op = LEDGER_LIST_TRANSFERS,
                                           .after = own.after,
                                           .until = own.until,
                                           .with_pending = own.with_pending != 0};
    struct list list = {.deliver = deliver_transfers, .each_transfer = each, .ctx = ctx};
    const enum flotilla_code code = read_pages(ledger, request, &list);
    if (!has_figures(code) || !ret_period) return code;
    struct flotilla_period *period = arena_alloc(library_report_arena(ledger->db), sizeof(*period));
    *period = (struct flotilla_period){.until = list.at, .exact = list.exact};
    *ret_period = period;
    return code;
}

struct sums {
    struct arena arena;
    struct ledger_totals totals;
    bool fit; /* into 128 bits */
};

static bool add_totals(struct list *list, const struct ledger_reply *page) {
    struct sums *sums = list->ctx;
    sums->fit = ledger_totals_add(&sums->arena, &sums->totals, page->totals, page->total_count);
    return sums->fit;
}

static const struct flotilla_trial_balance *
copy_trial_balance(struct arena *arena, const struct ledger_totals *from, const struct list *list) {
    struct flotilla_trial_balance *balance = arena_alloc(arena, sizeof(*balance));
    const struct flotilla_ledger_total **totals =
        ARENA_NEW_ARRAY(arena, const struct flotilla_ledger_total *, from->count + 1);
    for (uint32_t i = 0; i < from->count; i++)
        totals[i] = library_ledger_total(arena, &from->items[i]);
    *balance = (struct flotilla_trial_balance){
        .totals = totals, .total_count = from->count, .at = list->at, .exact = list->exact};
    return balance;
}

enum flotilla_code
flotilla_ledger_trial_balance(const struct flotilla_ledger *ledger, const char *const *prefixes,
                              size_t prefix_count, uint64_t at,
                              const struct flotilla_trial_balance **ret_balance) {
    struct ledger_request request = {.op = LEDGER_TRIAL_BALANCE, .until = at};
    struct sums sums = {.fit = true};
    struct list list = {.deliver = add_totals, .ctx = &sums};
    arena_init(&sums.arena, 0);
    set_names(&sums.arena, prefixes, prefix_count, &request);
    enum flotilla_code code = read_pages(ledger, request, &list);
    if (!sums.fit)
        code = library_report_text(
            ledger->db, FLOTILLA_TOO_LARGE,
            SLICE_LITERAL("a total does not fit into 128 bits; divide it by further prefixes"));
    if (has_figures(code))
        *ret_balance = copy_trial_balance(library_report_arena(ledger->db), &sums.totals, &list);
    arena_done(&sums.arena);
    return code;
}
