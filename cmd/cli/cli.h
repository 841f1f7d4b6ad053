/* What is made from the tree of commands, file by file. */
#ifndef FLOTILLA_CMD_CLI_CLI_H
#define FLOTILLA_CMD_CLI_CLI_H

#include <stdio.h>

#include "cmd/commands.h"
#include "program/command_tree.h"

/* suggest.c: what was meant by a word that names no command. */

/* Writes the first that exists into the empty `out`: a command further down with exactly this name
 * ("admin status"), a part of `group` that begins with the word, the part that is nearest by
 * typing errors, or a command further down whose first word it is. False: there is none. */
bool suggest_command(const struct command *group, const char *word, struct buf *out);

/* complete.c: what may come next on a command line, by the table of commands. bash, zsh and fish
 * ask through `flotilla completion candidates`; `flotilla shell` asks directly. */

/* What the table cannot list, and the caller may. */
enum complete_kind {
    COMPLETE_NOTHING_ELSE,
    COMPLETE_FILES,
    COMPLETE_DIRECTORIES,
    COMPLETE_KEYS,
};

struct complete_request {
    const struct command *root;
    char *const *words; /* those that are finished, after "flotilla" */
    size_t word_count;
    const char *partial; /* the one that is being typed; may be empty */
    /* Borrows each command and option that begins with `partial`. */
    void (*offer)(void *ctx, const char *word, const char *help);
    void *ctx;
};

enum complete_kind complete(const struct complete_request *request);

/* help.c: the texts of `flotilla help` and `--help`, made from the table of commands. The manual
 * pages (manual.c) take their sentences from here, so that the two cannot differ. */

#define HELP_USAGE "flotilla COMMAND [OPERANDS] [--option VALUE ...]"
#define HELP_SOURCES                                                             \
    "Every option can be given as a flag (--data-dir), an environment variable " \
    "(FLOTILLA_DATA_DIR) or a key in the --config file (data-dir:), in that order of precedence."
#define HELP_EXIT_CODES                                                                       \
    "0 success; 1 failed, not found or refused; 2 usage error. Commands on keys also use: 3 " \
    "timed out, nothing was changed; 4 the outcome of a write is unknown; 5 permission denied."
#define HELP_FIRST_STEPS                       \
    "  flotilla dev-cluster &\n"               \
    "  flotilla put greeting 'hello, world'\n" \
    "  flotilla get greeting\n"

/* These wrap at the width of `out` (terminal.h). Examples stay as they are, to be copied. */
void help_print_overview(FILE *out, const struct command *root);
void help_print_all(FILE *out, const struct command *root); /* hidden commands too */
/* Of a command or a group. `path`: "flotilla admin node". */
void help_print_command(FILE *out, const char *path, const struct command *command);

/* Calls `visit` for each option, --config and --help too: with "--workers N", and with
 * "threads (1 to 64; default 2)". */
typedef void help_option_fn(void *ctx, const char *usage, const char *description);
void help_each_option(const struct config_table *table, help_option_fn *visit, void *ctx);

#endif
