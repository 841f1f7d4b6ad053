/* Reading a password. It is never an option or an environment variable: others can read those. */
#ifndef FLOTILLA_CMD_PASSWORD_H
#define FLOTILLA_CMD_PASSWORD_H

#include "base/secret.h"

/* The first line of `file`, which only its owner may read. With `file` empty it asks at the
 * terminal, without echo. `option` names the file in the sentence that every error has. */
enum status password_read(const char *file, const char *option, const char *prompt,
                          struct buf *error, struct secret *ret_password) MUST_CHECK;

#endif
