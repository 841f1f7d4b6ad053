/* What may come next on a command line, by the table of commands. bash, zsh and fish ask through
 * `flotilla completion candidates`; `flotilla shell` asks directly. */
#ifndef FLOTILLA_CMD_COMPLETE_H
#define FLOTILLA_CMD_COMPLETE_H

#include "cmd/commands.h"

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

#endif
