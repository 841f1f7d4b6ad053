#include "layers/ledger/rows/json_aliases.h"

#include "storage/moment_text.h"
#include "storage/mvcc.h"

static void add_null_if_missing(cJSON *object, const char *name) {
    if (!cJSON_HasObjectItem(object, name)) json_add_null(object, name);
}

/* Turns a version up to 2^53, which is of early 1971 or before, into a number. */
static void make_number_if_small(cJSON *object, const char *name, uint64_t version) {
    if (version > JSON_NUMBER_MAX) return;
    cJSON_DeleteItemFromObject(object, name);
    json_add_u64(object, name, version);
}

void ledger_json_account_aliases(cJSON *object, enum ledger_json_place place,
                                 const struct ledger_account *account) {
    switch (place) {
    case LEDGER_JSON_SHELL:
        if (account->has_balances) make_number_if_small(object, "at", account->balances.at);
        break;
    case LEDGER_JSON_CONSOLE:
        json_add_u64(object, "version", account->balances.at);
        break;
    case LEDGER_JSON_FEED:
        json_add_bytes(object, "account", account->id, false);
        break;
    }
}

void ledger_json_transfer_aliases(cJSON *object, enum ledger_json_place place,
                                  const struct ledger_history *history) {
    const struct ledger_record *record = &history->record;
    const struct ledger_decline *decline = &record->decline;
    const bool is_declined = decline->cause != LEDGER_CAUSE_NONE;
    switch (place) {
    case LEDGER_JSON_SHELL:
        json_add_u64(object, "version", record->version);
        if (cJSON_HasObjectItem(object, "deadline_ms"))
            json_add_text(object, "expires",
                          moment_format(record->moment_ms << MVCC_TS_COUNTER_BITS).text);
        if (history->end) make_number_if_small(object, "ended_at", history->end->version);
        break;
    case LEDGER_JSON_CONSOLE:
        json_add_u64(object, "version", record->version);
        json_add_known(object, "ended_version", history->end ? history->end->version : UINT64_MAX);
        add_null_if_missing(object, "of");
        add_null_if_missing(object, "posting");
        add_null_if_missing(object, "deadline_ms");
        add_null_if_missing(object, "decline");
        if (is_declined) add_null_if_missing(cJSON_GetObjectItem(object, "decline"), "account");
        break;
    case LEDGER_JSON_FEED:
        json_add_bytes(object, "transfer", record->id, false);
        json_add_bool(object, "declined", is_declined);
        if (is_declined) json_add_text(object, "cause", ledger_cause_name(decline->cause));
        if (decline->account.len > 0) json_add_bytes(object, "account", decline->account, false);
        break;
    }
}

void ledger_json_entry_aliases(cJSON *object, enum ledger_json_place place,
                               const struct ledger_entry *entry) {
    switch (place) {
    case LEDGER_JSON_SHELL:
        json_add_u64(object, "version", entry->version);
        if (entry->transfer.len == 0) json_add_text(object, "transfer", "");
        break;
    case LEDGER_JSON_CONSOLE:
        json_add_u64(object, "version", entry->version);
        add_null_if_missing(object, "transfer");
        break;
    case LEDGER_JSON_FEED:
        break;
    }
}
