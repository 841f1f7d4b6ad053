/* What a command is: its place in the tree of commands, its options and its exit codes. */
#ifndef FLOTILLA_PROGRAM_COMMAND_H
#define FLOTILLA_PROGRAM_COMMAND_H

#include "base/config/config.h"

/* Exit codes. The last three are of the commands that read and write keys: a program that calls
 * them must know whether asking again is worth while, and whether it is safe. */
enum {
    CMD_OK = 0,
    CMD_FAILED = 1, /* also: there is no such key, or the write was refused */
    CMD_USAGE = 2,
    CMD_UNAVAILABLE = 3, /* nobody could do it in time; nothing was changed */
    CMD_UNKNOWN = 4,     /* a write that may have been done, or may still be */
    CMD_DENIED = 5,      /* not authenticated, or a permission is missing; nothing was changed */
};

/* What a command is called with. */
struct command_args {
    const struct command *root; /* the tree of all commands */
    char **words;               /* those after the command's name */
    size_t count;
    const struct config_table *table; /* its options; commands that share a function differ in it */
};

/* A title in the help of a group, above the part `first`. */
struct command_heading {
    const struct command *first;
    const char *title;
};

struct command {
    const char *name;
    const char *help; /* one line */
    /* Returns the exit code. NULL: a group. */
    int (*run)(const struct command_args *args);
    const struct config_table *table;   /* its options; NULL: it has none */
    const struct command *const *parts; /* of a group, NULL at the end */
    /* More parts, which work but are not listed or completed: helpers of scripts. */
    const struct command *const *hidden;
    const struct command_heading *headings; /* in the order of the parts, zeros at the end */
    /* Of a top-level command: it has nothing to put in order, so a signal ends it at once. */
    bool interruptible;
};

#endif
