#include "cmd/commands.h"

#include <stdio.h>

#include "base/assert.h"
#include "cmd/cli/help.h"
#include "cmd/cli/option_tables.h"
#include "cmd/cli/suggest.h"
#include "cmd/common.h"
#include "cmd/signals.h"

static int run_version(int argument_count, char **arguments);
static int run_help(int argument_count, char **arguments);

static const struct command command_version = {
    .name = "version", .help = "print the version", .run = run_version};
static const struct command command_help = {
    .name = "help",
    .help = "this text; `flotilla help COMMAND` for a command's options",
    .run = run_help};

const struct command *const commands[] = {
    &command_dev_cluster, &command_get,     &command_put,    &command_delete,
    &command_scan,        &command_watch,   &command_write,  &command_txn,
    &command_export,      &command_import,  &command_shell,  &command_admin,
    &command_top,         &command_cert,    &command_bench,  &command_demo,
    &command_placement,   &command_node,    &command_router, &command_completion,
    &command_manual,      &command_version, &command_help,   NULL};

static const struct command *find(const struct command *const *list, const char *name) {
    for (; *list; list++)
        if (strcmp((*list)->name, name) == 0) return *list;
    return NULL;
}

static void each(const struct command *const *list,
                 void (*visit)(void *ctx, const struct command *command), void *ctx) {
    for (; *list; list++) {
        if ((*list)->parts) each((*list)->parts, visit, ctx);
        if ((*list)->table) visit(ctx, *list);
    }
}

void commands_each(void (*visit)(void *ctx, const struct command *command), void *ctx) {
    each(commands, visit, ctx);
}

void commands_walk(const struct command *const *list, const char *above, commands_visit_fn *visit,
                   void *ctx) {
    for (; *list; list++) {
        struct buf path = {0};
        buf_printf(&path, "%s%s%s", above, above[0] ? " " : "", (*list)->name);
        visit(ctx, (const char *)path.data, *list);
        if ((*list)->parts) commands_walk((*list)->parts, (const char *)path.data, visit, ctx);
        buf_done(&path);
    }
}

struct path_search {
    const struct command *wanted; /* NULL once it is found */
    struct buf *out;
};

static void append_if_wanted(void *ctx, const char *path, const struct command *command) {
    struct path_search *search = ctx;
    if (command != search->wanted) return;
    buf_printf(search->out, "%s", path);
    search->wanted = NULL;
}

void commands_append_path(struct buf *out, const struct command *command) {
    struct path_search search = {.wanted = command, .out = out};
    commands_walk(commands, "", append_if_wanted, &search);
    ASSERT(!search.wanted);
}

const struct command *commands_find(char *const *words, size_t word_count, size_t *ret_used) {
    const struct command *const *list = commands;
    const struct command *found = NULL, *next;
    size_t used = 0;
    for (; list && used < word_count && (next = find(list, words[used])); used++) {
        found = next;
        list = found->parts;
    }
    *ret_used = used;
    return found;
}

/* `group` NULL: the word was to name a top-level command. */
static int refuse(const struct command *group, const char *word) {
    struct buf path = {0}, meant = {0};
    buf_printf(&path, "flotilla%s", group ? " " : "");
    if (group) commands_append_path(&path, group);
    const char *called = (const char *)path.data;
    fprintf(stderr, "%s: there is no command '%s'; ", called, word);
    if (word[0] == '-')
        fprintf(stderr, "options come after the command: %s COMMAND --option VALUE\n", called);
    else if (suggest_command(group ? group->parts : commands, word, &meant))
        fprintf(stderr, "did you mean `%s %s`?\n", called, (const char *)meant.data);
    else
        fprintf(stderr, "`flotilla help%s` lists them\n", called + strlen("flotilla"));
    buf_done(&path);
    buf_done(&meant);
    return CMD_USAGE;
}

/* ---- version and help ---- */

static int run_version(int argument_count, char **arguments) {
    printf("flotilla %s\n%s\n", common_version(), common_libraries());
    return CMD_OK;
}

static int run_help(int argument_count, char **arguments) {
    size_t used;
    const struct command *command = commands_find(arguments, (size_t)argument_count, &used);
    if (used < (size_t)argument_count && (!command || command->parts))
        return refuse(command, arguments[used]);
    if (!command || command == &command_help)
        help_print_overview(stdout);
    else
        help_print_command(stdout, command);
    return CMD_OK;
}

/* ---- running ---- */

static enum status check_environment(const struct command *command) {
    struct option_tables tables;
    struct buf error = {0};
    option_tables_collect(&tables);
    enum status status = config_check_environment(tables.all, tables.count, &error);
    if (status != STATUS_OK) common_complain(command->table->command, &error);
    buf_done(&error);
    return status;
}

static bool is_help(const char *argument) {
    return strcmp(argument, "--help") == 0 || strcmp(argument, "-h") == 0;
}

static bool asks_for_help(int argument_count, char **arguments) {
    for (int i = 0; i < argument_count && strcmp(arguments[i], "--") != 0; i++)
        if (is_help(arguments[i])) return true;
    return false;
}

static int run(const struct command *command, int argument_count, char **arguments) {
    while (command->parts) {
        const struct command *group = command;
        if (argument_count == 0 || is_help(arguments[0])) {
            help_print_command(stdout, group);
            return CMD_OK;
        }
        command = find(group->parts, arguments[0]);
        if (!command) return refuse(group, arguments[0]);
        argument_count--;
        arguments++;
    }
    if (asks_for_help(argument_count, arguments) && command != &command_help) {
        help_print_command(stdout, command);
        return CMD_OK;
    }
    if (command->table && check_environment(command) != STATUS_OK) return CMD_USAGE;
    return command->run(argument_count, arguments);
}

int commands_run(int argument_count, char **arguments) {
    const struct command *top = argument_count > 0 ? find(commands, arguments[0]) : NULL;
    if (top && top->interruptible) signals_unblock();
    if (argument_count == 0) {
        help_print_overview(stderr);
        return CMD_USAGE;
    }
    const char *name = arguments[0];
    if (is_help(name)) name = "help";
    if (strcmp(name, "--version") == 0 || strcmp(name, "-v") == 0) name = "version";
    const struct command *command = find(commands, name);
    if (!command) return refuse(NULL, name);
    return run(command, argument_count - 1, arguments + 1);
}
