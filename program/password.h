/* Reading a password. It is never an option or an environment variable: others can read those. */
#ifndef FLOTILLA_PROGRAM_PASSWORD_H
#define FLOTILLA_PROGRAM_PASSWORD_H

#include "base/access/secret.h"

/* The first line of `file`, which only its owner may read. With `file` empty it asks at the
 * terminal, without echo. `option` names the file in the sentence that every error has. A byte
 * order mark is left out, which *ret_had_mark tells unless it is NULL. */
enum status password_read(const char *file, const char *option, const char *prompt,
                          struct buf *error, struct secret *ret_password,
                          bool *ret_had_mark) MUST_CHECK;
/* Puts the mark back: release 0.1.0 set it as part of the password. */
void password_restore_mark(struct secret *password);

#endif
