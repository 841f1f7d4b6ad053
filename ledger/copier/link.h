/* The copier's requests, one at a time. Each function is polled with the same arguments until it
 * succeeds, or the report has an error. Private to ledger/copier/. */
#ifndef FLOTILLA_LEDGER_COPIER_LINK_H
#define FLOTILLA_LEDGER_COPIER_LINK_H

#include "ledger/copier/copier.h"

/* For "%.*s". */
#define LEDGER_SLICE(slice) (int)(slice).len, (const char *)(slice).data

struct ledger_link {
    struct ledger_copier_config config;
    struct ledger_copier_report report;
    struct buf error, trouble;
    enum { LEDGER_LINK_IDLE, LEDGER_LINK_ASKING, LEDGER_LINK_ANSWERED, LEDGER_LINK_FREED } state;
    uint64_t retry_us;
    uint64_t writes; /* that were decided; with the entropy, the next one's request id */
    struct arena arena;
    struct router_reply page; /* of the last read, in the arena */
    struct txn_outcome outcome;
};

struct ledger_link *ledger_link_new(const struct ledger_copier_config *config);
void ledger_link_free(struct ledger_link *link);
/* Only the first failure counts. */
void ledger_link_fail(struct ledger_link *link, struct slice sentence);
void ledger_link_note(const struct ledger_link *link, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* NULL: not yet. The row is valid until the next read. */
const struct range_row *ledger_link_get(struct ledger_link *link, struct slice key);
const struct txn_outcome *ledger_link_write(struct ledger_link *link, struct txn_command command);

/* The rows of a span. It has the link's page, so no other read may come in between. */
struct ledger_cursor {
    struct buf start, end; /* of what has not been asked for */
    uint64_t at;           /* a snapshot, or RANGE_AT_NOW: each page is of its own moment */
    uint32_t page_rows;
    uint32_t taken, count; /* of the page */
};

/* The cursor is zeroed, or was used before. */
void ledger_cursor_open(struct ledger_cursor *cursor, struct ledger_span span, uint64_t at,
                        uint32_t page_rows);
/* False: not yet. The row is NULL at the end. The caller passes it by counting it as `taken`. */
bool ledger_cursor_peek(struct ledger_cursor *cursor, struct ledger_link *link,
                        const struct range_row **ret_row);
void ledger_cursor_skip(struct ledger_cursor *cursor, struct slice key); /* no new page is below */
void ledger_cursor_done(struct ledger_cursor *cursor);

#endif
