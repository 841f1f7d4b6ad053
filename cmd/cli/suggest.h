/* What was meant by a word that names no command. */
#ifndef FLOTILLA_CMD_SUGGEST_H
#define FLOTILLA_CMD_SUGGEST_H

#include "cmd/commands.h"

/* Writes the first that exists into the empty `out`: a part of `group` that begins with the word,
 * a command further down with exactly this name ("admin status"), or the part that is nearest by
 * typing errors. False: there is none. */
bool suggest_command(const struct command *group, const char *word, struct buf *out);

#endif
