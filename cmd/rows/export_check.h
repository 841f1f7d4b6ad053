/* Reads an export to its end before any of it is imported. A file is then read again. What comes
 * from a pipe or is converted is kept in a temporary file without a name, in TMPDIR or /tmp. */
#ifndef FLOTILLA_CMD_ROWS_EXPORT_CHECK_H
#define FLOTILLA_CMD_ROWS_EXPORT_CHECK_H

#include <stdio.h>

#include "cmd/kv/kv.h"
#include "cmd/rows/row_reader.h"

/* A zeroed one is valid. */
struct export_check {
    /* Gets each row, also those that the reader skips. May be NULL. */
    void (*sees_row)(void *ctx, const struct row_reader *reader);
    void *ctx;
    bool passed;
    int fd;           /* once it has passed: the file that has the rows */
    uint64_t as_of;   /* likewise: the export's version; 0: it states none */
    uint64_t line_at; /* where that has the line which is being checked */
    FILE *copy;       /* owned; NULL: none was needed */
};

/* `reader` has just taken the header. OK: the export is whole, and the reader stands there again.
 * SHUTDOWN: interrupted. Else as row_reader_next. */
enum status export_check_run(struct export_check *check, struct kv_session *session,
                             struct row_reader *reader, struct buf *error) MUST_CHECK;
void export_check_done(struct export_check *check); /* after the reader's last use */

#endif
