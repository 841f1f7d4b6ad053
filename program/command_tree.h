/* Searches and walks in the tree of commands. */
#ifndef FLOTILLA_PROGRAM_COMMAND_TREE_H
#define FLOTILLA_PROGRAM_COMMAND_TREE_H

#include "program/command.h"

#define COMMAND_TREE_TABLES_MAX 256u

/* The command or group that the first *ret_used of the words name, hidden or not. That is `group`
 * itself if the first word names none of its parts. */
const struct command *command_tree_find(const struct command *group, char *const *words,
                                        size_t word_count, size_t *ret_used);

/* Visits everything below `group`, each group before its parts. A command's path is the group's
 * `path` and the words that follow it: "flotilla admin node drain". */
enum command_tree_scope { COMMAND_TREE_LISTED, COMMAND_TREE_ALL };
typedef void command_tree_visit_fn(void *ctx, const char *path, const struct command *command);
void command_tree_walk(const struct command *group, const char *path, enum command_tree_scope scope,
                       command_tree_visit_fn *visit, void *ctx);

/* The option tables of all commands. One environment and one configuration file serve many
 * commands, so a name there is wrong only when no command has such an option. */
struct command_tree_tables {
    const struct config_table *all[COMMAND_TREE_TABLES_MAX];
    size_t count;
};
void command_tree_collect_tables(const struct command *root,
                                 struct command_tree_tables *ret_tables);

#endif
