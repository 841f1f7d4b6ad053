/* The views of a ledger's accounts: a page of them, one, and a page of its entries. */
#include "rpc/kv/views/reading.h"

static void add_bound(cJSON *object, const char *name, const char *bound) {
    json_add_text(object, name, strcmp(bound, "none") == 0 ? NULL : bound);
}

static void add_account(const Flotilla__V1__Account *account, cJSON *object) {
    kv_view_add_string(object, "id", account->id);
    json_add_text(object, "currency", account->currency);
    json_add_u64(object, "decimals", account->decimals);
    json_add_text(object, "state", ledger_account_state_name((enum ledger_state)account->state));
    json_add_text(object, "posted", account->balances->posted);
    json_add_text(object, "held", account->balances->held);
    json_add_text(object, "available", account->balances->available);
}

static void on_accounts(struct kv_reading *reading, const void *response) {
    const Flotilla__V1__ListAccountsResponse *page = response;
    cJSON *list = json_add_array(reading->json, "accounts");
    for (size_t i = 0; i < page->n_accounts; i++)
        add_account(page->accounts[i], json_add_object(list, NULL));
    kv_view_add_string(reading->json, "cursor", page->cursor);
    kv_reading_finish(reading);
}

void kv_view_accounts(struct kv_reading *reading) {
    const struct kv_view_parameters *parameters = &reading->parameters;
    Flotilla__V1__ListAccountsRequest page = FLOTILLA__V1__LIST_ACCOUNTS_REQUEST__INIT;
    page.ledger = kv_reading_text(parameters->ledger);
    page.prefix = kv_reading_text(parameters->id);
    page.limit = parameters->limit;
    page.cursor = kv_reading_text(parameters->cursor);
    kv_reading_call(reading, LEDGER_METHOD("ListAccounts"), &page.base,
                    &flotilla__v1__list_accounts_response__descriptor, on_accounts);
}

static void on_account(struct kv_reading *reading, const void *response) {
    const Flotilla__V1__AccountResponse *told = response;
    if (!kv_reading_has_found(reading, told->result)) return;
    const Flotilla__V1__Account *account = told->account;
    add_account(account, reading->json);
    add_bound(reading->json, "floor", account->floor);
    add_bound(reading->json, "ceiling", account->ceiling);
    json_add_escaped(reading->json, "data", rpc_slice_from_bytes(account->data));
    json_add_u64(reading->json, "version", account->balances->at);
    json_add_bool(reading->json, "exact", account->balances->exact);
    kv_reading_finish(reading);
}

void kv_view_account(struct kv_reading *reading) {
    Flotilla__V1__GetAccountRequest get = FLOTILLA__V1__GET_ACCOUNT_REQUEST__INIT;
    get.ledger = kv_reading_text(reading->parameters.ledger);
    get.id = kv_reading_text(reading->parameters.id);
    kv_reading_call(reading, LEDGER_METHOD("GetAccount"), &get.base,
                    &flotilla__v1__account_response__descriptor, on_account);
}

static void add_entry(const Flotilla__V1__AccountEntry *entry, cJSON *object) {
    json_add_u64(object, "version", entry->version);
    kv_view_add_string(object, "transfer", entry->transfer);
    json_add_text(object, "kind", ledger_kind_name((enum ledger_kind)entry->kind));
    json_add_text(object, "amount", entry->amount);
    json_add_text(object, "held_amount", entry->held_amount);
    json_add_text(object, "posted", entry->posted);
    json_add_text(object, "available", entry->available);
    json_add_bool(object, "imported", entry->imported);
}

static void on_entries(struct kv_reading *reading, const void *response) {
    const Flotilla__V1__AccountStatementResponse *page = response;
    if (!kv_reading_has_found(reading, page->result)) return;
    cJSON *list = json_add_array(reading->json, "entries");
    for (size_t i = 0; i < page->n_entries; i++)
        add_entry(page->entries[i], json_add_object(list, NULL));
    json_add_bool(reading->json, "exact", page->exact);
    kv_view_add_string(reading->json, "cursor", page->cursor);
    kv_reading_finish(reading);
}

void kv_view_entries(struct kv_reading *reading) {
    const struct kv_view_parameters *parameters = &reading->parameters;
    Flotilla__V1__AccountStatementRequest page = FLOTILLA__V1__ACCOUNT_STATEMENT_REQUEST__INIT;
    page.ledger = kv_reading_text(parameters->ledger);
    page.account = kv_reading_text(parameters->id);
    page.newest_first = true;
    page.with_pending = true;
    page.limit = parameters->limit;
    page.cursor = kv_reading_text(parameters->cursor);
    kv_reading_call(reading, LEDGER_METHOD("AccountStatement"), &page.base,
                    &flotilla__v1__account_statement_response__descriptor, on_entries);
}
