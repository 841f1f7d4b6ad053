/* Prints rows under a header: aligned at a terminal, with tabs in a pipe, or as CSV. With
 * --json it prints objects instead. */
#ifndef FLOTILLA_CMD_LEDGER_LISTING_H
#define FLOTILLA_CMD_LEDGER_LISTING_H

#include "base/table.h"
#include "cmd/ledger/session.h"

#define LEDGER_CSV_OPTION(type)                           \
    OPTION_OF(                                            \
        type, "csv", CONFIG_BOOL, csv, "false", "", 0, 0, \
        "print CSV, also in place of --json; a text that looks like a formula gets a ' first")

enum ledger_listing_form {
    LEDGER_LISTING_ALIGNED,
    LEDGER_LISTING_TABS,
    LEDGER_LISTING_CSV,
    LEDGER_LISTING_JSON,
};

/* The moment that a report is of. */
struct ledger_moment {
    uint64_t at; /* 0: not known */
    bool exact;
};

struct ledger_listing {
    struct kv_session *kv;
    enum ledger_listing_form form;
    const struct table_column *columns;
    uint32_t column;    /* of the next cell */
    uint64_t row_count; /* without the header */
    struct table table; /* ALIGNED: the rows that are not printed yet */
    uint32_t table_rows;
    struct buf out;
    struct ledger_moment moment; /* the caller sets it; a terminal gets it as a last line */
    bool has_moment_columns;
};

/* Borrows the columns. A cell of a TABLE_NUMBER column is an amount, or empty. */
struct ledger_listing ledger_listing_make(const struct ledger_session *session,
                                          const struct table_column *columns, bool csv);
/* The same, but in CSV and with tabs each row ends with the listing's moment: `as_of` and `exact`.
 */
struct ledger_listing ledger_listing_make_report(const struct ledger_session *session,
                                                 const struct table_column *columns, bool csv);
/* Cells are added row by row, in any form but JSON. */
void ledger_listing_add(struct ledger_listing *listing, struct slice cell);
void ledger_listing_add_id(struct ledger_listing *listing, struct slice id);
void ledger_listing_add_data(struct ledger_listing *listing, struct slice data); /* any bytes */
void ledger_listing_add_text(struct ledger_listing *listing, const char *cell);
void ledger_listing_add_amount(struct ledger_listing *listing, txn_amount amount, uint8_t decimals);
void ledger_listing_add_time(struct ledger_listing *listing, uint64_t version); /* 0: empty */
void ledger_listing_add_json_take(struct ledger_listing *listing, cJSON *object);
/* A new object with the moment, for the last line of a report in JSON. */
cJSON *ledger_listing_summary(const struct ledger_listing *listing);
/* Between rows. False: nobody takes the output, as kv_main will say. */
bool ledger_listing_flush(struct ledger_listing *listing);
/* Prints the rest. A list that is not complete, and has no rows, gets no header either. */
void ledger_listing_end(struct ledger_listing *listing, bool is_complete);

#endif
