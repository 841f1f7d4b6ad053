#include "layers/backup/feed/ledger_lines.h"

#include "layers/ledger/rows/json.h"
#include "txn/journal/entry.h"

#define ARENA_BLOCK_BYTES 2048U

static bool add_account(cJSON *object, struct slice id, struct slice value) {
    struct ledger_account account = {.id = id};
    if (!ledger_terms_decode(value, &account.terms)) return false;
    json_add_text(object, "type", "account");
    ledger_json_account(object, LEDGER_JSON_FEED, &account);
    return true;
}

static bool add_entry(cJSON *object, struct slice account, uint64_t version, struct slice value) {
    struct txn_journal_entry row;
    struct ledger_note note = {.kind = LEDGER_OPENING};
    txn_amount posted;
    if (!txn_journal_value_decode(value, &row) ||
        (row.origin != TXN_JOURNAL_OPENING && !ledger_note_decode(row.note, &note)) ||
        __builtin_add_overflow(row.delta, note.held, &posted))
        return false;
    const struct ledger_entry entry = {.version = version,
                                       .transfer = note.transfer,
                                       .kind = note.kind,
                                       .imported = row.origin == TXN_JOURNAL_IMPORTED,
                                       .movement = {.posted = posted, .held = note.held},
                                       .available = row.sum};
    json_add_text(object, "type", note.kind == LEDGER_OPENING ? "opening" : "entry");
    ledger_json_entry(object, LEDGER_JSON_FEED, account, &entry, true);
    return true;
}

static bool add_transfer(cJSON *object, struct arena *arena, const struct range_event *event) {
    struct ledger_history history = {0};
    if (!ledger_record_decode(arena, event->value, event->version, &history.record)) return false;
    /* A scan has no previous versions, so it delivers a redacted transfer like any other. */
    const bool is_redaction = history.record.redacted && event->previous_version > 0;
    json_add_text(object, "type", is_redaction ? "redaction" : "transfer");
    ledger_json_transfer(object, LEDGER_JSON_FEED, &history);
    return true;
}

static bool add_change(cJSON *object, struct slice account, const struct range_event *event) {
    struct ledger_change_record change;
    if (!ledger_change_decode(event->value, event->version, &change)) return false;
    json_add_text(object, "type", "change");
    ledger_json_change(object, LEDGER_JSON_FEED, account, &change);
    return true;
}

static void add_decision(cJSON *object, const struct range_event *event) {
    struct ledger_decision decision;
    if (event->deleted || !ledger_decision_decode(event->value, &decision)) return;
    json_add_text(object, "type", "decision");
    ledger_json_decision(object, LEDGER_JSON_FEED, &decision);
}

static void add_end(cJSON *object, const struct range_event *event) {
    struct ledger_end end;
    if (event->deleted || !ledger_end_decode(event->value, event->version, &end)) return;
    if (end.kind == LEDGER_PENDING) return; /* it is still open, and its step has a line */
    json_add_text(object, "type", "end");
    ledger_json_end(object, LEDGER_JSON_FEED, &end);
}

static enum backup_ledger_row add_fields(cJSON *object, struct arena *arena,
                                         const struct range_event *event) {
    struct slice counter = event->key;
    struct txn_journal_name name = {0};
    struct ledger_key key;
    const bool is_entry = txn_journal_key_parse(event->key, &counter, &name);
    if (!ledger_key_decode(arena, is_entry ? counter : event->key, &key))
        return BACKUP_LEDGER_FOREIGN;
    /* It stays internal, because a feed shows the end by its entries. */
    if (!is_entry && key.row == LEDGER_ROW_END) add_end(object, event);
    if (!is_entry && key.row == LEDGER_ROW_DECISION) add_decision(object, event);
    bool is_told;
    if (is_entry && key.row == LEDGER_ROW_AVAILABLE && !event->deleted && name.version > 0)
        is_told = add_entry(object, key.account, name.version, event->value);
    else if (!is_entry && key.row == LEDGER_ROW_TERMS)
        is_told = !event->deleted && add_account(object, key.account, event->value);
    else if (!is_entry && key.row == LEDGER_ROW_CHANGE)
        is_told = !event->deleted && add_change(object, key.account, event);
    else if (!is_entry && key.row == LEDGER_ROW_RECORD)
        is_told = !event->deleted && add_transfer(object, arena, event);
    else
        return BACKUP_LEDGER_INTERNAL;
    return is_told ? BACKUP_LEDGER_TOLD : BACKUP_LEDGER_FOREIGN;
}

static bool is_marker(struct slice key) {
    struct slice ledger;
    return ledger_of_key(key, &ledger) && ledger.data + ledger.len + 1 == key.data + key.len;
}

/* A consumer that adds up the lines of a type then counts the row only once. */
static void mark_as_restored(cJSON *object, struct slice key) {
    const bool is_entry = txn_journal_counter_of(key).len < key.len;
    cJSON_DeleteItemFromObject(object, "type");
    json_add_text(object, "type", is_entry ? "restored_entry" : "restored_transfer");
}

enum backup_ledger_row backup_ledger_add_fields(cJSON *object, const struct range_event *event,
                                                enum backup_verdict verdict) {
    if (verdict == BACKUP_VERDICT_RAW) return BACKUP_LEDGER_FOREIGN;
    if (verdict == BACKUP_VERDICT_REMOVED) {
        json_add_text(object, "type", "removed_entry");
        return BACKUP_LEDGER_TOLD;
    }
    if (is_marker(event->key)) {
        json_add_text(object, "type", "pause");
        if (!event->deleted) json_add_bytes(object, "marker", event->value, false);
        return BACKUP_LEDGER_TOLD;
    }
    struct arena arena = {.block_bytes = ARENA_BLOCK_BYTES};
    const enum backup_ledger_row row = add_fields(object, &arena, event);
    if (row == BACKUP_LEDGER_TOLD && verdict == BACKUP_VERDICT_RESTORED)
        mark_as_restored(object, event->key);
    arena_done(&arena);
    return row;
}
