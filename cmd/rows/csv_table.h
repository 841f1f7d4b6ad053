/* Keys and values from CSV or TSV as spreadsheets save it. The first lines settle the layout:
 *
 *   sep=;          Excel's line that names the delimiter; optional
 *   a title        lines with one filled field, if a header follows; optional
 *   the header     names the columns (csv_columns.h), and shows the delimiter: comma, semicolon or
 *                  tab. If its names have spaces around them, so may all fields.
 *
 * Without a header the first row could be one with other names. It is taken as data only if its
 * value is a number, or the user says so. Rows of empty fields are skipped. */
#ifndef FLOTILLA_CMD_ROWS_CSV_TABLE_H
#define FLOTILLA_CMD_ROWS_CSV_TABLE_H

#include "cmd/rows/csv_columns.h"

struct csv_options {
    uint8_t delimiter; /* 0: the first lines show it */
    bool prefers_tab;  /* where they show several */
    bool no_header;
    struct csv_names names;
};

enum csv_stage { CSV_AT_START, CSV_BELOW_TITLE, CSV_IN_ROWS };

struct csv_table {
    struct csv_options options; /* set by the owner; the rest begins as zeros */
    enum csv_stage stage;
    struct csv_columns columns; /* CSV_IN_ROWS */
    struct csv_record record;
    const char *notice; /* static: what was assumed, to be told to the user; or NULL */
};

/* Whether the line, with its end, shows by itself that the input is such a table. */
bool csv_table_recognizes(const struct csv_options *options, struct slice line);
/* Takes the next line, with its end and with a byte order mark that it may have. OK: `row` holds a
 * row. NOT_FOUND: the line completes none. INVALID with a sentence. */
enum status csv_table_take(struct csv_table *table, struct slice line, struct json_row *row,
                           struct buf *error) MUST_CHECK;
/* The next line belongs to what an earlier one has begun: a quoted field, or a title. */
bool csv_table_is_midway(const struct csv_table *table);
/* At the end of the input. INVALID with a sentence: it is midway. */
enum status csv_table_end(const struct csv_table *table, struct buf *error) MUST_CHECK;
void csv_table_done(struct csv_table *table);

#endif
