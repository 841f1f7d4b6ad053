/* Statements and past balances of counters. */
#include "clients/c/internal.h"
#include "clients/c/retry.h"

_Static_assert((int)FLOTILLA_ORIGIN_IMPORTED == TXN_JOURNAL_IMPORTED &&
                   (int)FLOTILLA_ORIGIN_OPENING == TXN_JOURNAL_OPENING,
               "origins are passed on as numbers");

/* The released struct cannot grow, so an entry's origin is the byte before its delta. */
static const char *delta_with_origin(struct arena *arena, const struct txn_journal_entry *entry) {
    uint8_t *bytes = arena_alloc(arena, 1 + TXN_AMOUNT_TEXT_BYTES_MAX + 1);
    bytes[0] = (uint8_t)entry->origin;
    bytes[1 + txn_amount_format(entry->delta, bytes + 1)] = 0;
    return (const char *)bytes + 1;
}

enum flotilla_origin flotilla_entry_origin(const struct flotilla_entry *entry) {
    return (enum flotilla_origin)entry->delta[-1];
}

static struct flotilla_statement copy_page(struct arena *arena,
                                           const struct router_statement *from) {
    struct flotilla_entry *entries = ARENA_NEW_ARRAY(arena, struct flotilla_entry, from->count + 1);
    for (uint32_t i = 0; i < from->count; i++) {
        const struct txn_journal_entry *entry = &from->entries[i].entry;
        entries[i] = (struct flotilla_entry){.version = entry->name.version,
                                             .position = entry->name.position,
                                             .delta = delta_with_origin(arena, entry),
                                             .sum = library_amount_text(arena, entry->sum),
                                             .note = library_copy_terminated(arena, entry->note),
                                             .gap = from->entries[i].gap,
                                             .rewritten = from->entries[i].rewritten};
    }
    struct flotilla_balance *closing = arena_alloc(arena, sizeof(*closing));
    *closing = (struct flotilla_balance){.sum = library_amount_text(arena, from->closing.sum),
                                         .gap = from->closing.gap,
                                         .exact = from->closing.exact,
                                         .at = from->closing.at};
    return (struct flotilla_statement){
        .entries = entries,
        .count = from->count,
        .cursor = from->cursor.len > 0 ? arena_copy_text(arena, from->cursor) : NULL,
        .closing = from->has_closing ? closing : NULL};
}

enum flotilla_code library_report_inexact(struct flotilla *db) {
    return library_report_text(
        db, FLOTILLA_INEXACT,
        SLICE_LITERAL("the answer could be wrong: the entries of that time are archived, the "
                      "moment is not reached, an account is importing, or a repair or a raw write "
                      "has changed the entries"));
}

/* False: it has no page. The report has its code either way. */
static bool read_page(struct flotilla *db, const struct router_statement_request *request,
                      uint32_t timeout_ms, struct flotilla_statement *ret_page) {
    struct router_statement statement;
    struct buf error = {0};
    enum router_code code = ROUTER_INVALID;
    if (router_statement_init(&statement, request, &error) == STATUS_OK)
        code = library_statement(db->client, &statement, library_timeout_us(timeout_ms), &error);
    library_report_text(db, library_code(code), slice_from_buf(&error));
    if (code == ROUTER_OK) {
        if (statement.has_closing && !statement.closing.exact) library_report_inexact(db);
        *ret_page = copy_page(library_report_arena(db), &statement);
        db->reports.last.counter_missing = statement.closing.missing;
    }
    router_statement_done(&statement);
    buf_done(&error);
    return code == ROUTER_OK;
}

enum flotilla_code flotilla_statement(struct flotilla *db, struct flotilla_bytes key,
                                      const struct flotilla_statement_options *options,
                                      struct flotilla_statement *ret_page) {
    struct flotilla_statement_options own = {0};
    const char *problem = library_copy_sized(&own, sizeof(own), options);
    if (problem) return library_report_invalid(db, problem);
    const struct router_statement_request request = {
        .key = library_slice(key),
        .after = own.after,
        .until = own.until,
        .newest_first = own.newest_first != 0,
        .limit = own.limit,
        .cursor = own.cursor ? slice_from_text(own.cursor) : SLICE_EMPTY};
    (void)read_page(db, &request, own.timeout_ms, ret_page); /* the code tells */
    return db->reports.code;
}

enum flotilla_code flotilla_balance(struct flotilla *db, struct flotilla_bytes key, uint64_t at,
                                    uint32_t timeout_ms, struct flotilla_balance *ret_balance) {
    const struct router_statement_request request = {
        .key = library_slice(key), .until = at, .balance_only = true};
    struct flotilla_statement page;
    if (!read_page(db, &request, timeout_ms, &page)) return db->reports.code;
    ASSERT(page.closing);
    *ret_balance = *page.closing;
    return db->reports.code;
}
