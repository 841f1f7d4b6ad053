/* What cannot be undone is asked about first, unless the command was given --yes. */
#ifndef FLOTILLA_PROGRAM_CONFIRM_H
#define FLOTILLA_PROGRAM_CONFIRM_H

#include "program/common.h"

/* Entry of an option table whose struct has `bool yes`. */
#define CONFIRM_OPTION(type)                                                                   \
    OPTION_OF(type, "yes", CONFIG_BOOL, yes, "false", "", 0, 0, "do not ask for confirmation", \
              .flag_only = true)

/* Whether `command` may go on. `format` makes a sentence, without a full stop, that says what will
 * happen. Unless `yes`, blocks until the terminal answers; standard input that is no terminal is
 * not read, and means no. A no is explained on standard error; the caller exits with CMD_FAILED. */
bool confirm(const char *command, bool yes, const char *format, ...)
    __attribute__((format(printf, 3, 4))) MUST_CHECK;

#endif
