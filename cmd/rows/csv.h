/* Keys and values from the records of a table in CSV or TSV. */
#ifndef FLOTILLA_CMD_ROWS_CSV_H
#define FLOTILLA_CMD_ROWS_CSV_H

#include "base/text/csv.h"
#include "cmd/rows/json_row.h"

/* csv_columns.c: which fields of a CSV record are the key and the value: by a header, or the first
 * two. */

/* What the user has called the columns. NULL: key or key_hex, and value or value_hex. Names are
 * compared without regard to case. `key` may list up to JSON_KEY_PARTS_MAX names with commas,
 * unless a column has all that as its name. */
struct csv_names {
    const char *key, *value;
    bool whole; /* no column is the value, which is the whole row as a JSON object of strings */
};

struct csv_column {
    size_t index;
    bool hex;
};

struct csv_columns {
    struct csv_column keys[JSON_KEY_PARTS_MAX], value;
    uint32_t key_count;
    bool has_deadlines;
    size_t deadline_index;
    size_t width;      /* the fields from here on must be empty */
    size_t fields_max; /* of a row; where columns are ignored, one more field may hide a shift */
    /* A bit for each column without a name, which must be empty. The first column is exempt: data
     * frames are saved with their row numbers there. */
    uint64_t unnamed;
    uint64_t unused;   /* as in csv_record */
    bool lacks_header; /* the width is assumed, or that of --columns */
};

#define CSV_COLUMNS_WITHOUT_HEADER                \
    ((struct csv_columns){.key_count = 1,         \
                          .value.index = 1,       \
                          .width = 2,             \
                          .fields_max = SIZE_MAX, \
                          .lacks_header = true})

/* Whether the record names the columns of the key and, unless rows are whole, of the value. */
bool csv_columns_is_header(const struct csv_record *record, struct csv_names names);
/* Of such a record. INVALID with a sentence: it has a column twice, or one that would be dropped
 * although the user has not named that of the value. Where it would be dropped so, the column
 * expires_at_ms has the keys' deadlines. */
enum status csv_columns_read(const struct csv_record *header, struct csv_names names,
                             struct buf *error, struct csv_columns *ret_columns) MUST_CHECK;
/* Replaces what `row` holds by the text of those fields, unchanged. With `whole_names`
 * (csv_whole_read_names) the value is the whole row. INVALID with a sentence. */
enum status csv_columns_take_row(const struct csv_columns *columns, const struct csv_record *record,
                                 struct slice whole_names, struct json_row *row,
                                 struct buf *error) MUST_CHECK;

/* csv_whole.c: a whole row as a JSON object of strings. */

/* Appends the names as JSON strings, each with a zero byte behind it. INVALID with a sentence: one
 * appears twice, or is no text. */
enum status csv_whole_read_names(const struct csv_record *header, struct buf *names,
                                 struct buf *error) MUST_CHECK;
/* Whether the record has just these names. */
bool csv_whole_is_header(const struct csv_record *record, struct slice names);
/* Whether it has two of them at least, as the header of a file that was appended. */
bool csv_whole_shares_names(const struct csv_record *record, struct slice names);
/* Replaces `value`. A field without a name is left out if it is empty. INVALID with a sentence: it
 * is not empty, nor the first, or a field is no text. */
enum status csv_whole_take_row(const struct csv_record *record, struct slice names,
                               struct buf *value, struct buf *error) MUST_CHECK;

/* csv_table.c: keys and values from CSV or TSV as spreadsheets save it. The first lines settle the
 * layout:
 *
 *   sep=;          Excel's line that names the delimiter; optional
 *   a title        lines that cannot be rows, if a header follows; optional
 *   the header     names the columns (csv_columns.c), and shows the delimiter: comma, semicolon or
 *                  tab. If its names have spaces around them, so may all fields.
 *
 * Without a header the first row could be one with other names. It is taken as data only if its
 * value is a number, or the user says so or names the columns. Rows of empty fields are skipped.
 * A line in which the key's column is named by a number is no header: it is rather a row. */

struct csv_options {
    uint8_t delimiter; /* 0: the first lines show it */
    bool prefers_tab;  /* where they show several */
    bool no_header;
    const char *columns; /* with `no_header`: their names, separated by commas; may be NULL */
    enum csv_quoting quoting;
    struct csv_names names;
};

enum csv_stage { CSV_AT_START, CSV_BELOW_TITLE, CSV_IN_ROWS };

struct csv_table {
    struct csv_options options; /* set by the owner; the rest begins as zeros */
    uint32_t title_lines;       /* that are still to be skipped; see csv_table_count_title */
    uint32_t skipped_lines;     /* of the title, without blank ones */
    enum csv_stage stage;
    struct csv_columns columns; /* CSV_IN_ROWS */
    struct buf whole_names;     /* CSV_IN_ROWS, of whole rows: see csv_whole_read_names */
    struct csv_record record;
    char notice[80]; /* what was assumed, to be told to the user; or empty */
};

/* Whether the line, with its end, shows by itself that the input is such a table. */
bool csv_table_recognizes(const struct csv_options *options, struct slice line);
/* Whether this beginning of the input has a header with vertical bars, and is no table with a usual
 * delimiter. Bars come last because they are common in keys and titles. `is_whole`: no more input
 * follows. */
bool csv_table_has_bars(struct csv_options options, struct slice start, bool is_whole);
/* Whether the user has named just the key's column, and this beginning of the input has a header
 * with that and other columns, but none with a value. Its rows are then stored whole. */
bool csv_table_lacks_values(struct csv_options options, struct slice start);
/* How many lines stand above a header in this beginning of the input; 0 if it has no header, or
 * one of them could be a row, other than the first `unwanted`. */
uint32_t csv_table_count_title(struct csv_options options, struct slice start, uint64_t unwanted);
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
