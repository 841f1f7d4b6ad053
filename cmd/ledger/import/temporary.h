/* Files in TMPDIR that have no name, and so vanish however the command ends. IO has a sentence. */
#ifndef FLOTILLA_CMD_LEDGER_IMPORT_TEMPORARY_H
#define FLOTILLA_CMD_LEDGER_IMPORT_TEMPORARY_H

#include "base/slice.h"
#include "base/status.h"

enum status import_temporary_open(struct buf *error, int *ret_fd) MUST_CHECK;
enum status import_temporary_append(int fd, struct slice bytes, struct buf *error) MUST_CHECK;

#endif
