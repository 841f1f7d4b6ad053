#include "backup/feed/ledger_lines.h"

#include "ledger/rows.h"
#include "txn/journal/entry.h"

#define ARENA_BLOCK_BYTES 2048U

/* Amounts and versions are strings, because they may exceed 2^53. */
static void add_number(cJSON *object, const char *name, txn_amount number) {
    struct buf text = {0};
    txn_amount_append(&text, number);
    json_add_text(object, name, buf_text(&text));
    buf_done(&text);
}

static void add_bound(cJSON *object, const char *name, struct ledger_bound bound) {
    if (bound.is_set)
        add_number(object, name, bound.amount);
    else
        json_add_null(object, name);
}

static void add_id(cJSON *object, const char *name, struct slice id) {
    if (id.len > 0) json_add_bytes(object, name, id, false);
}

static bool add_account(cJSON *object, struct slice account, struct slice value) {
    struct ledger_terms terms;
    if (!ledger_terms_decode(value, &terms)) return false;
    json_add_text(object, "type", "account");
    add_id(object, "account", account);
    json_add_text(object, "currency", terms.currency);
    json_add_u64(object, "decimals", terms.decimals);
    json_add_text(object, "state", ledger_account_state_name(terms.state));
    add_bound(object, "floor", terms.floor);
    add_bound(object, "ceiling", terms.ceiling);
    return true;
}

static bool add_entry(cJSON *object, struct slice account, uint64_t version, struct slice value) {
    struct txn_journal_entry entry;
    struct ledger_note note = {.kind = LEDGER_OPENING};
    txn_amount posted;
    if (!txn_journal_value_decode(value, &entry) ||
        (entry.origin != TXN_JOURNAL_OPENING && !ledger_note_decode(entry.note, &note)) ||
        __builtin_add_overflow(entry.delta, note.held, &posted))
        return false;
    json_add_text(object, "type", note.kind == LEDGER_OPENING ? "opening" : "entry");
    add_id(object, "account", account);
    add_number(object, "at", version);
    add_number(object, "available", entry.sum);
    if (note.kind == LEDGER_OPENING) return true;
    add_id(object, "transfer", note.transfer);
    json_add_text(object, "kind", ledger_kind_name(note.kind));
    add_number(object, "amount", posted);
    add_number(object, "held_amount", note.held);
    json_add_bool(object, "imported", entry.origin == TXN_JOURNAL_IMPORTED);
    return true;
}

static bool add_transfer(cJSON *object, struct arena *arena, const struct range_event *event) {
    struct ledger_record record;
    if (!ledger_record_decode(arena, event->value, event->version, &record)) return false;
    json_add_text(object, "type", "transfer");
    add_id(object, "transfer", record.id);
    json_add_text(object, "kind", ledger_kind_name(record.kind));
    add_id(object, "of", record.of);
    add_number(object, "at", record.version);
    json_add_bool(object, "imported", record.imported);
    json_add_bool(object, "declined", record.decline.cause != LEDGER_CAUSE_NONE);
    if (record.decline.cause != LEDGER_CAUSE_NONE)
        json_add_text(object, "cause", ledger_cause_name(record.decline.cause));
    add_id(object, "account", record.decline.account);
    cJSON *legs = json_add_array(object, "legs");
    for (uint32_t i = 0; i < record.leg_count; i++) {
        cJSON *leg = json_add_object(legs, NULL);
        add_id(leg, "account", record.legs[i].account);
        add_number(leg, "amount", record.legs[i].amount);
        add_id(leg, "currency", record.legs[i].currency);
    }
    json_add_bytes(object, "data", record.data, false);
    return true;
}

static enum backup_ledger_row add_fields(cJSON *object, struct arena *arena,
                                         const struct range_event *event) {
    struct slice counter = event->key;
    struct txn_journal_name name = {0};
    struct ledger_key key;
    const bool is_entry = txn_journal_key_parse(event->key, &counter, &name);
    if (!ledger_key_decode(arena, is_entry ? counter : event->key, &key))
        return BACKUP_LEDGER_FOREIGN;
    bool is_told;
    if (is_entry && key.row == LEDGER_ROW_AVAILABLE && !event->deleted && name.version > 0)
        is_told = add_entry(object, key.account, name.version, event->value);
    else if (!is_entry && key.row == LEDGER_ROW_TERMS)
        is_told = !event->deleted && add_account(object, key.account, event->value);
    else if (!is_entry && key.row == LEDGER_ROW_RECORD)
        is_told = !event->deleted && add_transfer(object, arena, event);
    else
        return BACKUP_LEDGER_INTERNAL;
    return is_told ? BACKUP_LEDGER_TOLD : BACKUP_LEDGER_FOREIGN;
}

enum backup_ledger_row backup_ledger_add_fields(cJSON *object, const struct range_event *event) {
    struct arena arena = {.block_bytes = ARENA_BLOCK_BYTES};
    const enum backup_ledger_row row = add_fields(object, &arena, event);
    arena_done(&arena);
    return row;
}
