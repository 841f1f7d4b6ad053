/* The rows of a file of transfers, with their fields by role. The file is CSV with a header
 * somewhere in its first lines, or JSON lines. A line of JSON with "legs" gives a row for each.
 *
 * A line of CSV without a date is a remark if it has no digit or begins like "Total". One without
 * an amount too is a remark below the last row. So only a second pass tells all that is wrong. */
#ifndef FLOTILLA_LEDGER_FILES_READER_H
#define FLOTILLA_LEDGER_FILES_READER_H

#include "base/containers/arena.h"
#include "base/text/csv.h"
#include "base/text/line_reader.h"
#include "layers/ledger/files/columns.h"
#include "layers/ledger/files/json_line.h"
#include "layers/ledger/files/words.h"

#define IMPORT_COLUMNS_MAX 256U

enum import_selector_kind { IMPORT_ONLY, IMPORT_EXCEPT, IMPORT_IGNORE };

struct import_selector {
    enum import_selector_kind kind;
    struct slice column;
    const char *values; /* with commas between them */
};

struct import_reader_options {
    struct import_names names;
    const char *encoding; /* of a file without a byte order mark; NULL: UTF-8 */
    uint8_t delimiter;    /* 0: the header shows it */
    const char *columns;  /* names with commas, in place of a header; NULL: the file has one */
    enum csv_quoting quoting;
    size_t skipped_count;
    const uint64_t *skipped_lines; /* they are remarks, whatever they hold */
    size_t selector_count;
    const struct import_selector *selectors;
};

struct import_row {
    uint64_t line; /* where it begins */
    enum { IMPORT_ROW, IMPORT_REMARK, IMPORT_WRONG_ROW, IMPORT_UNSELECTED } kind;
    /* Without blanks around them. The date includes the time. Of a remark, IMPORT_DATA has the
     * first field that is filled, and of an unselected row the value that excludes it. */
    struct slice fields[IMPORT_ROLES];
    unsigned json_numbers; /* a bit for each role whose field is one */
};

struct import_reader {
    /* What import_reader_open has found. */
    struct import_columns columns;
    struct slice header[IMPORT_COLUMNS_MAX];
    size_t header_count;
    uint64_t header_line; /* 0: the file has none */
    uint64_t title_lines; /* those above it that are not blank */
    bool is_json, has_json_legs;
    /* Of each column. One that is imported, or that a flag has decided, is about no money. */
    enum import_topic topics[IMPORT_COLUMNS_MAX];
    struct buf title_currency; /* of a line like "Currency;USD" above the header */

    struct import_reader_options options;
    struct arena arena; /* of the header */
    struct line_reader lines;
    struct csv_record record;
    struct import_json_line json;
    const cJSON *leg, *next_leg;
    size_t *selected; /* the column of each selector */
    struct buf date, data;
    uint64_t first_row_line, last_row_line; /* of all passes; 0: there was none */
    size_t first_row_fields;
};

/* Borrows a regular file, and what the options point to. NOT_FOUND: it is blank. With a
 * sentence: INVALID, IO, TOO_LARGE. Call import_reader_done in any case. */
enum status import_reader_open(struct import_reader *reader, int fd,
                               const struct import_reader_options *options,
                               struct buf *error) MUST_CHECK;
/* Begins a pass. IO with a sentence. */
enum status import_reader_rewind(struct import_reader *reader, struct buf *error) MUST_CHECK;
/* The row is valid until the next call. A wrong one comes with a sentence. NOT_FOUND: there are no
 * more. With a sentence, and for good: INVALID, IO, TOO_LARGE. */
enum status import_reader_next(struct import_reader *reader, struct buf *error,
                               struct import_row *ret_row) MUST_CHECK;
/* Any field of the current row, by its place in the header. */
struct slice import_reader_field(const struct import_reader *reader, size_t index);
bool import_is_same_value(struct slice value, struct slice given); /* as selectors compare them */
/* Whether a selector of that kind lists that field's value. */
bool import_reader_selects(const struct import_reader *reader, enum import_selector_kind kind,
                           size_t index);
/* The name of the role's column; empty: it has none. */
struct slice import_reader_name(const struct import_reader *reader, enum import_role role);
void import_reader_done(struct import_reader *reader);

#endif
