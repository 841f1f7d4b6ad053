/* The commands of `flotilla feed`. */
#ifndef FLOTILLA_CMD_BACKUP_FEED_H
#define FLOTILLA_CMD_BACKUP_FEED_H

#include "cmd/backup/job.h"

/* For the table of a struct with the member `name`. */
#define FEED_NAME_OPERAND(type)                                                     \
    .operands = "NAME", .operands_offset = offsetof(type, name), .operands_min = 1, \
    .operands_max = 1

extern const struct command command_feed_run;

/* False with a sentence. */
bool feed_check_name(const char *name, struct buf *error);

#endif
