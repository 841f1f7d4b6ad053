/* The rows of a file of transfers, with their fields by role. The file is CSV with a header
 * somewhere in its first lines, or JSON lines. A line of JSON with "legs" gives a row for each.
 *
 * A line of CSV without a date is a remark if it has no digit or begins like "Total". One without
 * an amount too is a remark below the last row. So only a second pass tells all that is wrong. */
#ifndef FLOTILLA_CMD_LEDGER_IMPORT_READER_H
#define FLOTILLA_CMD_LEDGER_IMPORT_READER_H

#include "base/containers/arena.h"
#include "cmd/ledger/import/columns.h"
#include "cmd/ledger/import/json_line.h"
#include "cmd/rows/csv.h"
#include "cmd/rows/line_reader.h"

#define IMPORT_COLUMNS_MAX 256U

struct import_reader_options {
    struct import_names names;
    uint8_t delimiter;   /* 0: the header shows it */
    const char *columns; /* names with commas, in place of a header; NULL: the file has one */
    size_t skipped_count;
    const uint64_t *skipped_lines; /* they are remarks, whatever they hold */
};

struct import_row {
    uint64_t line; /* where it begins */
    enum { IMPORT_ROW, IMPORT_REMARK, IMPORT_WRONG_ROW } kind;
    /* Without blanks around them. The date includes the time. Of a remark, IMPORT_DATA has the
     * first field that is filled. */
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

    struct import_reader_options options;
    struct arena arena; /* of the header */
    struct line_reader lines;
    struct csv_record record;
    struct import_json_line json;
    const cJSON *next_leg;
    struct buf date, data;
    uint64_t first_row_line, last_row_line; /* of all passes; 0: there was none */
    size_t first_row_fields;
};

/* Borrows a regular file of UTF-8, and what the options point to. NOT_FOUND: it is blank. With a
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
void import_reader_done(struct import_reader *reader);

#endif
