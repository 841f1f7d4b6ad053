/* A file that appears whole or not at all. It is written as PATH.partial-XXXXXX with mode 0600,
 * synced, and then takes the place of PATH. A symbolic link at PATH is followed. */
#ifndef FLOTILLA_CMD_ROWS_WHOLE_FILE_H
#define FLOTILLA_CMD_ROWS_WHOLE_FILE_H

#include <stdio.h>

#include "base/slice.h"
#include "base/status.h"

/* A zeroed one is valid. */
struct whole_file {
    struct buf path;
    struct buf partial_path; /* empty: there is no such file */
    FILE *stream;
};

/* Each fails with IO and a sentence; whole_file_open also with INVALID, if something else than a
 * regular file is at the path. */
enum status whole_file_open(struct whole_file *file, const char *path,
                            struct buf *error) MUST_CHECK;
enum status whole_file_append(struct whole_file *file, struct slice bytes,
                              struct buf *error) MUST_CHECK;
enum status whole_file_commit(struct whole_file *file, struct buf *error) MUST_CHECK;
/* Removes what was not committed. */
void whole_file_done(struct whole_file *file);

#endif
