/* The views of a ledger's accounts: a page of them, their sums, one, and a page of its entries. */
#include "layers/console/reading/reading.h"
#include "layers/ledger/rows/json.h"

#define OTHER_ACCOUNTS_SHOWN_MAX 3U

static void on_accounts(struct console_reading *reading, const void *response) {
    const Flotilla__V1__ListAccountsResponse *page = response;
    struct ledger_reply reply;
    if (!console_reading_ledger_reply(reading, response, &reply)) return;
    cJSON *list = json_add_array(reading->json, "accounts");
    for (uint32_t i = 0; i < reply.account_count; i++)
        ledger_json_account(json_add_object(list, NULL), LEDGER_JSON_CONSOLE, &reply.accounts[i]);
    console_reading_add_string(reading->json, "cursor", page->cursor);
    console_reading_finish(reading);
}

void console_read_accounts(struct console_reading *reading) {
    const struct console_reading_parameters *parameters = &reading->parameters;
    Flotilla__V1__ListAccountsRequest page = FLOTILLA__V1__LIST_ACCOUNTS_REQUEST__INIT;
    page.ledger = console_reading_text(parameters->ledger);
    page.prefix = console_reading_text(parameters->id);
    page.at = parameters->at;
    page.limit = parameters->limit;
    page.cursor = console_reading_text(parameters->cursor);
    console_reading_call(reading, LEDGER_METHOD("ListAccounts"), &page.base,
                         &flotilla__v1__list_accounts_response__descriptor, on_accounts);
}

static void on_totals(struct console_reading *reading, const void *response) {
    const Flotilla__V1__TrialBalanceResponse *page = response;
    struct ledger_reply reply;
    if (!console_reading_ledger_reply(reading, response, &reply)) return;
    cJSON *list = json_add_array(reading->json, "totals");
    for (uint32_t i = 0; i < reply.total_count; i++)
        ledger_json_total(json_add_object(list, NULL), LEDGER_JSON_CONSOLE, &reply.totals[i]);
    json_add_u64(reading->json, "at", page->at);
    json_add_bool(reading->json, "exact", page->exact);
    console_reading_add_string(reading->json, "cursor", page->cursor);
    console_reading_finish(reading);
}

void console_read_trial_balance(struct console_reading *reading) {
    const struct console_reading_parameters *parameters = &reading->parameters;
    char *prefixes[LEDGER_PREFIXES_MAX + 1]; /* the service refuses one too many */
    char *rest = arena_copy_text(&reading->arena, parameters->prefixes);
    Flotilla__V1__TrialBalanceRequest page = FLOTILLA__V1__TRIAL_BALANCE_REQUEST__INIT;
    while (rest && rest[0] && page.n_prefixes <= LEDGER_PREFIXES_MAX)
        prefixes[page.n_prefixes++] = strsep(&rest, "\n");
    page.prefixes = prefixes;
    page.ledger = console_reading_text(parameters->ledger);
    page.at = parameters->at;
    page.cursor = console_reading_text(parameters->cursor);
    console_reading_call(reading, LEDGER_METHOD("TrialBalance"), &page.base,
                         &flotilla__v1__trial_balance_response__descriptor, on_totals);
}

static void on_account(struct console_reading *reading, const void *response) {
    const Flotilla__V1__AccountResponse *told = response;
    struct ledger_reply reply;
    if (!console_reading_has_found(reading, told->result)) return;
    if (!console_reading_ledger_reply(reading, response, &reply)) return;
    ledger_json_account(reading->json, LEDGER_JSON_CONSOLE, reply.accounts);
    console_reading_finish(reading);
}

void console_read_account(struct console_reading *reading) {
    Flotilla__V1__GetAccountRequest get = FLOTILLA__V1__GET_ACCOUNT_REQUEST__INIT;
    get.ledger = console_reading_text(reading->parameters.ledger);
    get.id = console_reading_text(reading->parameters.id);
    console_reading_call(reading, LEDGER_METHOD("GetAccount"), &get.base,
                         &flotilla__v1__account_response__descriptor, on_account);
}

static void add_summary(const struct ledger_record *record, struct slice account, cJSON *object) {
    cJSON *others = json_add_array(object, "others");
    uint32_t count = 0;
    for (uint32_t i = 0; i < record->leg_count; i++) {
        const struct ledger_leg *leg = &record->legs[i];
        if (leg->amount == 0 || slice_equal(leg->account, account)) continue;
        if (count < OTHER_ACCOUNTS_SHOWN_MAX) json_add_escaped(others, NULL, leg->account);
        count++;
    }
    json_add_u64(object, "other_count", count);
    json_add_escaped(object, "data", record->data);
    json_add_bool(object, "forced", record->forced);
}

/* A page of whole records could have megabytes, so a summary takes the record's place. */
static void add_entry(struct ledger_entry entry, struct slice account, cJSON *object) {
    if (entry.record)
        add_summary(&entry.record->record, account, json_add_object(object, "summary"));
    else
        json_add_null(object, "summary");
    entry.record = NULL;
    ledger_json_entry(object, LEDGER_JSON_CONSOLE, account, &entry, true);
}

static void on_entries(struct console_reading *reading, const void *response) {
    const Flotilla__V1__AccountStatementResponse *page = response;
    struct ledger_reply reply;
    if (!console_reading_has_found(reading, page->result)) return;
    if (!console_reading_ledger_reply(reading, response, &reply)) return;
    cJSON *list = json_add_array(reading->json, "entries");
    for (uint32_t i = 0; i < reply.entry_count; i++)
        add_entry(reply.entries[i], reading->parameters.id, json_add_object(list, NULL));
    json_add_bool(reading->json, "exact", page->exact);
    console_reading_add_string(reading->json, "cursor", page->cursor);
    console_reading_finish(reading);
}

void console_read_entries(struct console_reading *reading) {
    const struct console_reading_parameters *parameters = &reading->parameters;
    Flotilla__V1__AccountStatementRequest page = FLOTILLA__V1__ACCOUNT_STATEMENT_REQUEST__INIT;
    page.ledger = console_reading_text(parameters->ledger);
    page.account = console_reading_text(parameters->id);
    page.newest_first = true;
    page.with_pending = true;
    page.with_transfers = true;
    page.limit = parameters->limit;
    page.cursor = console_reading_text(parameters->cursor);
    console_reading_call(reading, LEDGER_METHOD("AccountStatement"), &page.base,
                         &flotilla__v1__account_statement_response__descriptor, on_entries);
}

/* ---- changes ---- */

static void on_changes(struct console_reading *reading, const void *response) {
    const Flotilla__V1__ListChangesResponse *page = response;
    struct ledger_reply reply;
    if (!console_reading_has_found(reading, page->result)) return;
    if (!console_reading_ledger_reply(reading, response, &reply)) return;
    cJSON *list = json_add_array(reading->json, "changes");
    for (uint32_t i = 0; i < reply.change_count; i++)
        ledger_json_change(json_add_object(list, NULL), LEDGER_JSON_CONSOLE, reading->parameters.id,
                           &reply.changes[i]);
    console_reading_add_string(reading->json, "cursor", page->cursor);
    console_reading_finish(reading);
}

void console_read_changes(struct console_reading *reading) {
    const struct console_reading_parameters *parameters = &reading->parameters;
    Flotilla__V1__ListChangesRequest page = FLOTILLA__V1__LIST_CHANGES_REQUEST__INIT;
    page.ledger = console_reading_text(parameters->ledger);
    page.account = console_reading_text(parameters->id);
    page.limit = parameters->limit;
    page.cursor = console_reading_text(parameters->cursor);
    console_reading_call(reading, LEDGER_METHOD("ListChanges"), &page.base,
                         &flotilla__v1__list_changes_response__descriptor, on_changes);
}
