/* The file of `flotilla export --to`, which a later run can continue. It is written as
 * FILE.partial-XXXXXX, where the digits are a hash of what is exported. Until it is complete, its
 * first line has the export's version in place of the header, padded to the same length.
 *
 * Each function appends a sentence to `error` if it fails. */
#ifndef FLOTILLA_CMD_ROWS_EXPORT_FILE_H
#define FLOTILLA_CMD_ROWS_EXPORT_FILE_H

#include "base/resources/whole_file.h"
#include "cmd/rows/export_frame.h"

/* A zeroed one is valid. */
struct export_file {
    struct whole_file whole;
    /* ---- of the whole rows that an earlier run has left ---- */
    uint64_t as_of; /* 0: there are none */
    uint64_t bytes;
    struct export_tally tally;
    struct buf last_key;
};

/* Whether an export may take the place of the file at `path` unasked. EXISTS: that file is no
 * export, or it has rows although the new one `is_empty`, or it cannot be read. */
enum status export_file_check_replacement(const char *path, bool is_empty,
                                          struct buf *error) MUST_CHECK;
/* Creates the partial file, or takes over that of an earlier run with the same `subject`.
 * BUSY: another export is writing it. */
enum status export_file_open(struct export_file *file, const char *path, uint64_t subject,
                             struct buf *error) MUST_CHECK;
/* Reads on in the rows of the earlier run, for a moment. True: more may follow. */
bool export_file_read(struct export_file *file);
/* Drops what was not read. Before anything is written. */
enum status export_file_cut(struct export_file *file, struct buf *error) MUST_CHECK;
/* Before the first rows. */
enum status export_file_begin(struct export_file *file, uint64_t as_of,
                              struct buf *error) MUST_CHECK;
/* After the trailer. */
enum status export_file_commit(struct export_file *file, struct buf *error) MUST_CHECK;
/* Removes a file that was not committed, unless it is to be `kept`. */
void export_file_done(struct export_file *file, bool kept);

#endif
