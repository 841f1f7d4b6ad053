/* Files in TMPDIR that have no name, and so vanish however the command ends. IO has a sentence. */
#ifndef FLOTILLA_BASE_TEXT_TEMPORARY_H
#define FLOTILLA_BASE_TEXT_TEMPORARY_H

#include "base/slice.h"
#include "base/status.h"

enum status temporary_open(struct buf *error, int *ret_fd) MUST_CHECK;
enum status temporary_append(int fd, struct slice bytes, struct buf *error) MUST_CHECK;
enum status temporary_refuse(struct buf *error) MUST_CHECK; /* IO, with a sentence from errno */

#endif
