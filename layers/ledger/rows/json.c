#include "layers/ledger/rows/json.h"

#include "storage/moment_text.h"
#include "txn/refusal_name.h"

/* ---- values ---- */

void ledger_json_amount(cJSON *object, const char *name, txn_amount amount) {
    uint8_t text[TXN_AMOUNT_TEXT_BYTES_MAX + 1] = {0};
    (void)txn_amount_format(amount, text); /* a zero byte ends it */
    json_add_text(object, name, (const char *)text);
}

static void add_version(cJSON *object, const char *name, uint64_t version) {
    ledger_json_amount(object, name, version);
}

/* It cannot be called `version`: in a feed that is the row's, which differs after an import. */
static void add_moment(cJSON *object, uint64_t version) {
    add_version(object, "at", version);
    json_add_text(object, "time", moment_format(version).text);
}

static void add_data(cJSON *object, enum ledger_json_place place, struct slice data) {
    if (place == LEDGER_JSON_CONSOLE)
        json_add_escaped(object, "data", data);
    else
        json_add_bytes(object, "data", data, false);
}

/* An empty id is left out. Ids are UTF-8: a row with any other cannot be decoded. */
static void add_id(cJSON *parent, enum ledger_json_place place, const char *name, struct slice id) {
    if (id.len == 0) return;
    if (place == LEDGER_JSON_CONSOLE) {
        json_add_escaped(parent, name, id);
        return;
    }
    struct buf text = buf_from_slice(id);
    json_add_text(parent, name, buf_text(&text));
    buf_done(&text);
}

static void add_null_if_missing(cJSON *object, const char *name) {
    if (!cJSON_HasObjectItem(object, name)) json_add_null(object, name);
}

/* ---- accounts ---- */

static void add_bound(cJSON *object, const char *name, struct ledger_bound bound) {
    if (bound.is_set)
        ledger_json_amount(object, name, bound.amount);
    else
        json_add_null(object, name);
}

static void add_terms(cJSON *object, const struct ledger_terms *terms) {
    json_add_text(object, "currency", terms->currency);
    json_add_u64(object, "decimals", terms->decimals);
    json_add_text(object, "state", ledger_account_state_name(terms->state));
    add_bound(object, "floor", terms->floor);
    add_bound(object, "ceiling", terms->ceiling);
}

void ledger_json_balances(cJSON *object, const struct ledger_balances *balances,
                          bool with_pending) {
    ledger_json_amount(object, "posted", ledger_posted(balances->available, balances->held));
    if (!with_pending) return;
    ledger_json_amount(object, "held", balances->held);
    ledger_json_amount(object, "available", balances->available);
}

void ledger_json_account(cJSON *object, enum ledger_json_place place,
                         const struct ledger_account *account) {
    add_id(object, place, "id", account->id);
    add_terms(object, &account->terms);
    if (place != LEDGER_JSON_FEED) add_data(object, place, account->data);
    if (account->has_balances) {
        ledger_json_balances(object, &account->balances, true);
        add_moment(object, account->balances.at);
        json_add_bool(object, "exact", account->balances.exact);
    }
}

void ledger_json_change(cJSON *object, enum ledger_json_place place, struct slice account,
                        const struct ledger_change_record *change) {
    add_id(object, place, "account", account);
    add_id(object, place, "change_id", change->id);
    add_moment(object, change->version);
    add_id(object, place, "user", change->user);
    cJSON *what = json_add_array(object, "what");
    for (unsigned bit = 0; bit < LEDGER_CHANGED_BITS; bit++)
        if (change->what >> bit & 1U) json_add_text(what, NULL, ledger_changed_names[bit]);
    add_terms(object, &change->terms);
}

void ledger_json_decision(cJSON *object, enum ledger_json_place place,
                          const struct ledger_decision *decision) {
    add_id(object, place, "subject", decision->subject);
    add_id(object, place, "change_id", decision->id);
    json_add_bool(object, "done", decision->result == LEDGER_DONE);
    ledger_json_decline(object, place, &decision->decline);
}

/* ---- transfers ---- */

void ledger_json_decline(cJSON *object, enum ledger_json_place place,
                         const struct ledger_decline *decline) {
    if (decline->cause == LEDGER_CAUSE_NONE) return;
    cJSON *fields = json_add_object(object, "decline");
    json_add_text(fields, "cause", ledger_cause_name(decline->cause));
    add_id(fields, place, "account", decline->account);
    if (decline->refusal == TXN_DONE) return;
    json_add_u64(fields, "index", decline->index);
    json_add_text(fields, "refusal", txn_refusal_name(decline->refusal));
}

/* A pending transfer's record does not say whether the transfer has ended since. */
static void add_state(cJSON *object, enum ledger_json_place place,
                      const struct ledger_history *history) {
    const enum ledger_transfer_state state = ledger_history_state(history);
    if (place == LEDGER_JSON_FEED && state == LEDGER_IS_PENDING) return;
    json_add_text(object, "state", ledger_transfer_state_name(state));
}

static void add_end(cJSON *object, enum ledger_json_place place, const struct ledger_end *end) {
    add_version(object, "ended_at", end->version);
    add_id(object, place, "posting", end->posting);
}

void ledger_json_end(cJSON *object, enum ledger_json_place place, const struct ledger_end *end) {
    add_state(object, place, &(struct ledger_history){.record.kind = LEDGER_PENDING, .end = end});
    add_end(object, place, end);
}

static cJSON *add_leg(cJSON *legs, enum ledger_json_place place, const struct ledger_leg *leg) {
    cJSON *fields = json_add_object(legs, NULL);
    add_id(fields, place, "account", leg->account);
    ledger_json_amount(fields, "amount", leg->amount);
    if (leg->currency.len > 0) json_add_bytes(fields, "currency", leg->currency, false);
    return fields;
}

static void add_legs(cJSON *object, enum ledger_json_place place,
                     const struct ledger_history *history) {
    cJSON *legs = json_add_array(object, "legs");
    for (uint32_t i = 0; i < history->record.leg_count; i++) {
        cJSON *fields = add_leg(legs, place, &history->record.legs[i]);
        if (history->reversed) ledger_json_amount(fields, "reversed", history->reversed[i]);
    }
}

static void add_ids(cJSON *object, enum ledger_json_place place, const char *name,
                    const struct slice *ids, uint32_t count) {
    cJSON *array = json_add_array(object, name);
    for (uint32_t i = 0; i < count; i++)
        add_id(array, place, NULL, ids[i]);
}

static void add_reversals(cJSON *object, enum ledger_json_place place,
                          const struct ledger_history *history) {
    add_ids(object, place, "reversals", history->reversals, history->reversal_count);
    json_add_bool(object, "more_reversals", history->more_reversals);
}

/* Of a pending transfer that was adjusted or posted in parts. */
static void add_progress(cJSON *object, enum ledger_json_place place,
                         const struct ledger_history *history) {
    if (history->posting_count > 0)
        add_ids(object, place, "postings", history->postings, history->posting_count);
    if (history->adjustment_count > 0)
        add_ids(object, place, "adjustments", history->adjustments, history->adjustment_count);
    if (!history->remaining) return;
    cJSON *remaining = json_add_array(object, "remaining");
    for (uint32_t i = 0; i < history->record.leg_count; i++)
        add_leg(remaining, place, &history->remaining[i]);
}

/* The console has these fields in every transfer. */
static void add_nulls(cJSON *object) {
    cJSON *decline = cJSON_GetObjectItem(object, "decline");
    if (decline) add_null_if_missing(decline, "account");
    add_null_if_missing(object, "of");
    add_null_if_missing(object, "posting");
    add_null_if_missing(object, "deadline_ms");
    add_null_if_missing(object, "decline");
}

void ledger_json_transfer(cJSON *object, enum ledger_json_place place,
                          const struct ledger_history *history) {
    const struct ledger_record *record = &history->record;
    add_id(object, place, "id", record->id);
    json_add_text(object, "kind", ledger_kind_name(record->kind));
    add_state(object, place, history);
    add_moment(object, record->version);
    add_legs(object, place, history);
    add_id(object, place, "of", record->of);
    add_data(object, place, record->data);
    if (record->redacted) json_add_bool(object, "redacted", true);
    add_id(object, place, "user", record->user);
    json_add_bool(object, "imported", record->imported);
    if (record->forced) json_add_bool(object, "forced", true);
    if (record->keep_open) json_add_bool(object, "keep_open", true);
    ledger_json_decline(object, place, &record->decline);
    if (record->kind == LEDGER_PENDING && record->moment_ms > 0)
        json_add_u64(object, "deadline_ms", record->moment_ms);
    if (history->end) add_end(object, place, history->end);
    add_progress(object, place, history);
    if (history->reversed) add_reversals(object, place, history);
    if (place == LEDGER_JSON_CONSOLE) add_nulls(object);
}

/* ---- entries ---- */

void ledger_json_entry(cJSON *object, enum ledger_json_place place, struct slice account,
                       const struct ledger_entry *entry, bool with_pending) {
    const struct ledger_balances after = {.available = entry->available, .held = entry->held};
    add_id(object, place, "account", account);
    add_id(object, place, "transfer", entry->transfer);
    json_add_text(object, "kind", ledger_kind_name(entry->kind));
    add_moment(object, entry->version);
    json_add_bool(object, "imported", entry->imported);
    /* A feed's consumer has already counted the entries that an opening one stands for. */
    if (place != LEDGER_JSON_FEED || entry->kind != LEDGER_OPENING) {
        ledger_json_amount(object, "amount", entry->movement.posted);
        if (with_pending) ledger_json_amount(object, "held_amount", entry->movement.held);
    }
    if (place != LEDGER_JSON_FEED)
        ledger_json_balances(object, &after, with_pending);
    else if (with_pending)
        ledger_json_amount(object, "available", entry->available);
    if (entry->record)
        ledger_json_transfer(json_add_object(object, "record"), place, entry->record);
    if (place == LEDGER_JSON_CONSOLE) add_null_if_missing(object, "transfer");
}

/* ---- totals ---- */

void ledger_json_total(cJSON *object, enum ledger_json_place place,
                       const struct ledger_total *total) {
    json_add_bytes(object, "currency", total->currency, false);
    json_add_u64(object, "decimals", total->decimals);
    if (total->prefix.len > 0)
        add_id(object, place, "prefix", total->prefix);
    else
        json_add_text(object, "prefix", "");
    json_add_u64(object, "accounts", total->accounts);
    ledger_json_amount(object, "debits", total->debits);
    ledger_json_amount(object, "credits", total->credits);
    ledger_json_amount(object, "held", total->held);
}
