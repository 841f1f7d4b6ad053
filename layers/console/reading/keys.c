/* The views of raw keys: those under a prefix, one with its journal, and the ledgers among them. */
#include "layers/ledger/rows/keys.h"
#include "base/assert.h"
#include "base/numbers.h"
#include "base/prefix.h"
#include "layers/console/reading/reading.h"
#include "txn/journal/entry.h"

#define LISTED_VALUE_BYTES_MAX 256U /* and of a note */
#define VALUE_BYTES_MAX 16384U
#define PAGE_BYTES_MAX 49152U /* of keys and cut values; the row that passes it is the last */
#define SCAN_BYTES_MAX 1048576U
#define SCANS_MAX 50U /* of one page */

static void add_cut(cJSON *object, const char *name, ProtobufCBinaryData bytes, size_t len_max) {
    json_add_escaped(object, name, slice_make(bytes.data, min_u64(bytes.len, len_max)));
}

/* ---- pages of keys ---- */

/* A page takes several scans if it steps over journals or ledgers. */
struct page {
    /* Lists the row, or all that it stands for. Returns the key at which the page goes on. */
    struct slice (*add_row)(struct console_reading *reading, const Flotilla__V1__Row *row);
    bool keys_only;
    struct slice next, end; /* what is left; in the arena */
    cJSON *list;
    uint32_t count, scans;
    size_t bytes;
};

/* Empty: no key lies behind all that have the prefix. */
static struct slice end_of(struct console_reading *reading, struct slice prefix) {
    struct buf end = {0};
    struct slice kept = SLICE_EMPTY;
    if (buf_assign_prefix_end(&end, prefix))
        kept = arena_copy(&reading->arena, slice_from_buf(&end));
    buf_done(&end);
    return kept;
}

static struct slice key_behind(struct console_reading *reading, struct slice key) {
    return slice_make(arena_copy_text(&reading->arena, key), key.len + 1);
}

static bool is_full(const struct console_reading *reading) {
    const struct page *page = reading->state;
    return page->count == reading->parameters.limit || page->bytes >= PAGE_BYTES_MAX;
}

static void end_page(struct console_reading *reading, struct slice cursor) {
    json_add_escaped_or_null(reading->json, "cursor", cursor);
    console_reading_finish(reading);
}

static void scan_on(struct console_reading *reading);

static void on_rows(struct console_reading *reading, const void *response) {
    const Flotilla__V1__ScanResponse *scan = response;
    struct page *page = reading->state;
    for (size_t i = 0; i < scan->n_rows; i++) {
        if (slice_compare(rpc_slice_from_bytes(scan->rows[i]->key), page->next) < 0) continue;
        if (is_full(reading)) {
            end_page(reading, page->next);
            return;
        }
        page->next = page->add_row(reading, scan->rows[i]);
    }
    const struct slice resume = rpc_slice_from_bytes(scan->resume);
    if (scan->more && slice_compare(resume, page->next) > 0)
        page->next = arena_copy(&reading->arena, resume);
    if (!scan->more || (page->end.len > 0 && slice_compare(page->next, page->end) >= 0))
        end_page(reading, SLICE_EMPTY);
    else if (is_full(reading) || page->scans == SCANS_MAX)
        end_page(reading, page->next);
    else
        scan_on(reading);
}

static void scan_on(struct console_reading *reading) {
    struct page *page = reading->state;
    Flotilla__V1__ScanRequest scan = FLOTILLA__V1__SCAN_REQUEST__INIT;
    ASSERT(!is_full(reading));
    scan.start = rpc_bytes_from_slice(page->next);
    scan.end = rpc_bytes_from_slice(page->end);
    scan.keys_only = page->keys_only;
    scan.row_limit = reading->parameters.limit - page->count + 1; /* to see whether more follow */
    scan.byte_limit = SCAN_BYTES_MAX;
    page->scans++;
    console_reading_call(reading, KV_METHOD("Scan"), &scan.base,
                         &flotilla__v1__scan_response__descriptor, on_rows);
}

static void begin_page(struct console_reading *reading, struct slice prefix, struct page page) {
    const struct slice cursor = reading->parameters.cursor;
    if (cursor.len > 0 && !slice_has_prefix(cursor, prefix)) {
        console_reading_refuse(reading, "cursor: give that of the page before, or none");
        return;
    }
    page.next = cursor.len > 0 ? cursor : prefix;
    struct buf end = {0};
    prefix_assign_end(&end, prefix, reading->parameters.is_of_tuple && prefix_is_tuple(prefix));
    page.end = arena_copy(&reading->arena, slice_from_buf(&end));
    buf_done(&end);
    reading->state = memcpy(arena_alloc(&reading->arena, sizeof(page)), &page, sizeof(page));
    scan_on(reading);
}

/* A journal is one row, unless the prefix reaches into it. It may have millions of entries. */
static struct slice add_key(struct console_reading *reading, const Flotilla__V1__Row *row) {
    struct page *page = reading->state;
    const struct slice key = rpc_slice_from_bytes(row->key);
    struct slice counter;
    struct txn_journal_name name;
    const bool is_journal = txn_journal_key_parse(key, &counter, &name) &&
                            counter.len >= reading->parameters.prefix.len;
    cJSON *object = json_add_object(page->list, NULL);
    page->count++;
    page->bytes += key.len + min_u64(row->value.len, LISTED_VALUE_BYTES_MAX);
    json_add_escaped(object, "key", is_journal ? counter : key);
    json_add_bool(object, "journal", is_journal);
    if (is_journal) {
        json_add_null(object, "value");
        json_add_null(object, "value_bytes");
        json_add_null(object, "version");
        return end_of(reading, slice_make(key.data, counter.len + TXN_JOURNAL_MARK_BYTES));
    }
    add_cut(object, "value", row->value, LISTED_VALUE_BYTES_MAX);
    json_add_u64(object, "value_bytes", row->value.len);
    json_add_u64(object, "version", row->version);
    return key_behind(reading, key);
}

void console_read_keys(struct console_reading *reading) {
    begin_page(reading, reading->parameters.prefix,
               (struct page){.add_row = add_key, .list = json_add_array(reading->json, "rows")});
}

static struct slice add_ledger(struct console_reading *reading, const Flotilla__V1__Row *row) {
    struct page *page = reading->state;
    const struct slice key = rpc_slice_from_bytes(row->key);
    struct slice name;
    if (!ledger_of_key(key, &name)) return key_behind(reading, key);
    page->count++;
    json_add_escaped(page->list, NULL, name);
    return end_of(reading, ledger_prefix(&reading->arena, name));
}

void console_read_ledgers(struct console_reading *reading) {
    begin_page(reading, SLICE_LITERAL(ACCESS_LEDGER_PREFIX),
               (struct page){.add_row = add_ledger,
                             .keys_only = true,
                             .list = json_add_array(reading->json, "ledgers")});
}

/* ---- one key ---- */

static void add_entry(const Flotilla__V1__JournalEntry *entry, cJSON *object) {
    static const char *const origins[] = {[TXN_JOURNAL_ADDED] = "added",
                                          [TXN_JOURNAL_IMPORTED] = "imported",
                                          [TXN_JOURNAL_OPENING] = "opening"};
    ASSERT_CMP((unsigned)entry->origin, <=, TXN_JOURNAL_OPENING);
    json_add_u64(object, "version", entry->version);
    json_add_text(object, "delta", entry->delta);
    json_add_text(object, "sum", entry->sum);
    add_cut(object, "note", entry->note, LISTED_VALUE_BYTES_MAX);
    json_add_u64(object, "note_bytes", entry->note.len);
    json_add_text(object, "origin", origins[entry->origin]);
    json_add_bool(object, "gap", entry->gap);
    json_add_bool(object, "rewritten", entry->rewritten);
}

static void on_statement(struct console_reading *reading, const void *response) {
    const Flotilla__V1__StatementResponse *statement = response;
    cJSON *list = json_add_array(reading->json, "entries");
    for (size_t i = 0; i < statement->n_entries; i++)
        add_entry(statement->entries[i], json_add_object(list, NULL));
    json_add_bool(reading->json, "gap", statement->closing && statement->closing->gap);
    console_reading_add_string(reading->json, "cursor", statement->cursor);
    console_reading_finish(reading);
}

/* The statement ends at the moment of the value, so that the two agree. */
static void on_value(struct console_reading *reading, const void *response) {
    const Flotilla__V1__GetResponse *row = response;
    const struct console_reading_parameters *parameters = &reading->parameters;
    json_add_bool(reading->json, "exists", row->found);
    if (row->found)
        add_cut(reading->json, "value", row->value, VALUE_BYTES_MAX);
    else
        json_add_null(reading->json, "value");
    json_add_known(reading->json, "value_bytes", row->found ? row->value.len : UINT64_MAX);
    json_add_known(reading->json, "version", row->found ? row->version : UINT64_MAX);
    json_add_known(reading->json, "expires_at_ms",
                   row->expires_at_ms > 0 ? row->expires_at_ms : UINT64_MAX);
    if (parameters->key.len > TXN_JOURNAL_COUNTER_BYTES_MAX) {
        const Flotilla__V1__StatementResponse none = FLOTILLA__V1__STATEMENT_RESPONSE__INIT;
        on_statement(reading, &none);
        return;
    }
    Flotilla__V1__StatementRequest page = FLOTILLA__V1__STATEMENT_REQUEST__INIT;
    page.key = rpc_bytes_from_slice(parameters->key);
    page.until = row->as_of;
    page.newest_first = true;
    page.limit = parameters->limit;
    page.cursor = console_reading_text(parameters->cursor);
    console_reading_call(reading, KV_METHOD("Statement"), &page.base,
                         &flotilla__v1__statement_response__descriptor, on_statement);
}

void console_read_key(struct console_reading *reading) {
    Flotilla__V1__GetRequest get = FLOTILLA__V1__GET_REQUEST__INIT;
    get.key = rpc_bytes_from_slice(reading->parameters.key);
    get.mode = FLOTILLA__V1__READ_MODE__READ_MODE_SNAPSHOT;
    console_reading_call(reading, KV_METHOD("Get"), &get.base,
                         &flotilla__v1__get_response__descriptor, on_value);
}
