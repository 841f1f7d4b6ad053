/* The one way to replace a file: it appears whole and durably, or not at all. It is written as
 * PATH.partial-XXXXXX and synced, takes the place of whatever is at PATH, and then its directory is
 * synced. A process that is killed may leave the partial file behind.
 *
 * Each function fails with IO or NO_SPACE, and appends a sentence to `error`. */
#ifndef FLOTILLA_BASE_RESOURCES_WHOLE_FILE_H
#define FLOTILLA_BASE_RESOURCES_WHOLE_FILE_H

#include <stdio.h>

#include "base/slice.h"
#include "base/status.h"

/* The umask applies to both. */
enum whole_file_mode { WHOLE_FILE_PRIVATE = 0600, WHOLE_FILE_SHARED = 0666 };

/* A zeroed one is valid. */
struct whole_file {
    struct buf path;
    struct buf partial_path; /* empty: there is no such file */
    FILE *stream;            /* may be printed to; whole_file_commit reports its errors */
};

enum status whole_file_open(struct whole_file *file, const char *path, enum whole_file_mode mode,
                            struct buf *error) MUST_CHECK;
enum status whole_file_append(struct whole_file *file, struct slice bytes,
                              struct buf *error) MUST_CHECK;
enum status whole_file_commit(struct whole_file *file, struct buf *error) MUST_CHECK;
/* Removes what was not committed. */
void whole_file_done(struct whole_file *file);

/* All of the above in one call. It leaves no copy of the bytes in memory, so they may be secret. */
enum status whole_file_write(const char *path, enum whole_file_mode mode, struct slice bytes,
                             struct buf *error) MUST_CHECK;

#endif
