/* Makes any input a file that can be read more than once. */
#ifndef FLOTILLA_BASE_TEXT_SPOOL_H
#define FLOTILLA_BASE_TEXT_SPOOL_H

#include "base/slice.h"
#include "base/status.h"

/* Unless `*fd` is a regular file at its start, closes it and replaces it by a temporary copy. IO
 * with a sentence. SHUTDOWN: it was interrupted. */
enum status spool_input(int *fd, bool (*is_interrupted)(void *ctx), void *ctx,
                        struct buf *error) MUST_CHECK;

#endif
