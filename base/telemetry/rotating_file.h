/* A private file of lines (mode 0600) that becomes PATH.1 when it is full, PATH.1 becomes PATH.2,
 * and so on. It is opened for each append, so another program may move it away at any time.
 *
 * Threads: its owner's, which waits for the disk. */
#ifndef FLOTILLA_BASE_ROTATING_FILE_H
#define FLOTILLA_BASE_ROTATING_FILE_H

#include "base/slice.h"
#include "base/status.h"

/* The owner fills it in. */
struct rotating_file {
    struct buf path;     /* owned; text with a NUL after it */
    uint64_t bytes_max;  /* it is full from this size on; the last append may go beyond */
    uint32_t files_kept; /* full ones; at least 1 */
};

/* Appends whole lines; with `sync` they are on the disk on return. Makes the file if need be. A
 * line that an earlier failure cut short is ended first. IO with a sentence, also when the path is
 * no regular file. */
enum status rotating_file_append(const struct rotating_file *file, struct slice lines, bool sync,
                                 struct buf *error) MUST_CHECK;
void rotating_file_done(struct rotating_file *file);

#endif
