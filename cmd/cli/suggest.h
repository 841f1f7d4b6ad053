/* What was meant by a word that names no command. */
#ifndef FLOTILLA_CMD_SUGGEST_H
#define FLOTILLA_CMD_SUGGEST_H

#include "cmd/commands.h"

/* Appends the first that there is: the command of `list` that begins with the word, a part of one
 * that has just this name ("admin status"), or the command that is nearest by typing errors.
 * False: there is none. */
bool suggest_command(const struct command *const *list, const char *word, struct buf *out);

#endif
