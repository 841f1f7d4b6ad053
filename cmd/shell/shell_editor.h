/* The line editor of `flotilla shell`, with its history: libedit, by its readline interface. (GNU
 * readline would put the binary under the GPL.) That interface has one editor for the process. */
#ifndef FLOTILLA_CMD_SHELL_EDITOR_H
#define FLOTILLA_CMD_SHELL_EDITOR_H

#include "cmd/commands.h"

#define SHELL_EDITOR_HISTORY_LINES 1000

/* All are borrowed until the close. */
struct shell_editor_config {
    const struct command *root; /* the commands that Tab offers */
    const char *history_path;   /* "~/" is the home directory; "": the history is not kept */
    const char *router;         /* whose keys Tab offers; NULL: nobody's */
};

/* While there is one thread: lets libedit take UTF-8, which it drops in the locale "C". */
void shell_editor_choose_locale(void);
/* A history file that cannot be used is said, and done without. */
void shell_editor_open(const struct shell_editor_config *config);
/* A line without its end, for free(3). NULL: the input has ended, or a signal was handled. */
char *shell_editor_read(const char *prompt);
void shell_editor_close(void);

#endif
