/* What to do about a file whose owner or mode is in the way. The advice depends on who owns the
 * file and on who this process is: `chmod 600` would lock a service out of a key that root owns.
 *
 * Threads: any. */
#ifndef FLOTILLA_BASE_FILE_ADVICE_H
#define FLOTILLA_BASE_FILE_ADVICE_H

#include "base/slice.h"

enum file_advice_goal {
    FILE_ADVICE_SECRET,    /* this process reads it, and secret_read_file accepts it */
    FILE_ADVICE_PUBLIC,    /* every user reads it */
    FILE_ADVICE_DIRECTORY, /* it belongs to this process's user alone */
};

/* Appends "; run `COMMANDS`" for a shell, or "; as root, run `COMMANDS`". If a directory above
 * `path` is closed to this process, the commands open that one. Appends nothing if `path` is not
 * there. */
void file_advice_append(struct buf *out, const char *path, enum file_advice_goal goal);

/* Whether a read that failed with the errno `cause` may succeed later, although nobody has changed
 * the file or its path: a disk, a file server or the kernel's resources have failed. */
bool file_failure_may_pass(int cause);

#endif
