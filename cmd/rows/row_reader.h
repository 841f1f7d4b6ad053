/* The rows of any input that `flotilla import` takes, line by line. The first line that is not
 * blank decides, once:
 *
 *   ROW_UNDECIDED -> ROW_IN_JSON                          JSON lines (json_row.h)
 *                 -> ROW_IN_DOCUMENTS                     any JSON objects, by the names of columns
 *                 -> ROW_IN_ETCD                          rows of etcdctl (etcd_row.h), if told so
 *                 -> ROW_IN_TABLE                         CSV or TSV (csv_table.c)
 *                 -> ROW_IN_EXPORT <-> ROW_BEHIND_EXPORT  between a header and its end, and behind
 *                                                         the end (export_frame.h)
 *
 * The input of an export ends well only if each header has an end that matches the rows. */
#ifndef FLOTILLA_CMD_ROWS_ROW_READER_H
#define FLOTILLA_CMD_ROWS_ROW_READER_H

#include "base/text/line_reader.h"
#include "cmd/rows/csv.h"
#include "cmd/rows/export_frame.h"

enum row_format {
    ROW_FORMAT_ANY,          /* JSON, unless the first line is a table's header */
    ROW_FORMAT_LIKELY_TABLE, /* a table, unless the first line is a JSON object */
    ROW_FORMAT_JSON,
    ROW_FORMAT_TABLE,
    ROW_FORMAT_ETCD,
};

struct row_reader_options {
    enum row_format format;
    struct csv_options csv;
    /* Rows that begin before this line are not returned. Outside of an export they may be wrong. */
    uint64_t from_line;
    const char *encoding; /* of an input without a byte order mark; NULL: UTF-8 */
};

enum row_state {
    ROW_UNDECIDED,
    ROW_IN_JSON,
    ROW_IN_DOCUMENTS,
    ROW_IN_ETCD,
    ROW_IN_TABLE,
    ROW_IN_EXPORT,
    ROW_BEHIND_EXPORT
};

struct row_reader {
    /* What row_reader_next has found. */
    bool has_row;
    struct json_row row;
    uint64_t first_line; /* of that row, or of what is wrong */
    uint64_t next_line;  /* all before it is dealt with; a row that is half read begins here */

    struct row_reader_options options;
    enum row_state state;
    struct line_reader lines;
    struct csv_table table;
    struct export_tally tally; /* since the last header */
    uint64_t as_of;            /* the earliest that a trailer has stated; 0: none */
    bool has_met_lease;        /* in a row of etcd */
    bool keeps_base64;         /* the first document is a row of etcd */
    bool may_be_drawn;         /* the header has bars, and the line below it is still to come */
};

/* Where a reader stands between two rows. */
struct row_place {
    uint64_t taken_bytes, next_line;
    enum row_state state;
    struct export_tally tally;
    struct csv_table table; /* without its buffers */
};

/* Borrows `fd`, and the names in the options. */
void row_reader_init(struct row_reader *reader, int fd, const struct row_reader_options *options);
/* Takes one line. OK: see `has_row`. BUSY: call again. NOT_FOUND: the input has ended well. With a
 * sentence about `first_line`: INVALID, TOO_LARGE, IO. */
enum status row_reader_next(struct row_reader *reader, struct buf *error) MUST_CHECK;
/* Reads an export a second time. `fd` stands behind the header, which was line `header_line`. */
void row_reader_reread_export(struct row_reader *reader, int fd, uint64_t header_line);
struct row_place row_reader_place(const struct row_reader *reader); /* just after a row */
/* Goes back or forth in a regular file that is not converted, also after an error. IO with a
 * sentence. */
enum status row_reader_go_to(struct row_reader *reader, const struct row_place *place,
                             struct buf *error) MUST_CHECK;
void row_reader_done(struct row_reader *reader);

#endif
