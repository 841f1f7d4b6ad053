/* Runs one command of `flotilla shell` as a process of this binary. So every command behaves as it
 * does anywhere else, and what Ctrl-C does to it does not touch the shell. */
#ifndef FLOTILLA_CMD_SHELL_CHILD_H
#define FLOTILLA_CMD_SHELL_CHILD_H

#include "cmd/commands.h"

/* An option of the shell. It goes to each command that has one of that name and default: with
 * another default the name means something else, like a file to write for `bench put --json`. */
struct shell_setting {
    const char *name, *value;
};

struct shell_child {
    const struct command *root;
    char *const *words; /* what was typed; its options win over the settings */
    size_t word_count;
    const struct config_table *shell_table; /* has the options of the settings */
    const struct shell_setting *settings;
    size_t setting_count;
    struct slice password; /* empty: none. It travels through a pipe. */
    bool has_input;        /* false: standard input is not the command's, and reading it fails */
};

/* Waits for its end and returns its exit code, or 128 and the signal. A failure to start is said,
 * and is CMD_FAILED. The child gets SIGTERM when the shell dies. */
int shell_child_run(const struct shell_child *child);

#endif
