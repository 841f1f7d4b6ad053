#include "cmd/commands.h"

#include <stdio.h>

#include "base/assert.h"
#include "cmd/common.h"
#include "cmd/help.h"
#include "cmd/signals.h"

#define TABLES_MAX 256u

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

/* ---- version and help ---- */

static int run_version(int argument_count, char **arguments) {
    printf("flotilla %s\n%s\n", common_version(), common_libraries());
    return CMD_OK;
}

static int run_help(int argument_count, char **arguments) {
    size_t used;
    const struct command *command = commands_find(arguments, (size_t)argument_count, &used);
    if (used < (size_t)argument_count && (!command || command->parts)) {
        common_complain_text("help", "there is no command '%s'; `flotilla help` lists them",
                             arguments[used]);
        return CMD_USAGE;
    }
    if (!command || command == &command_help)
        help_print_overview(stdout);
    else
        help_print_command(stdout, command);
    return CMD_OK;
}

/* ---- running ---- */

struct tables {
    const struct config_table *all[TABLES_MAX];
    size_t count;
};

static void collect_table(void *ctx, const struct command *command) {
    struct tables *tables = ctx;
    ASSERT_CMP(tables->count, <, TABLES_MAX);
    tables->all[tables->count++] = command->table;
}

/* One environment serves many commands, so a variable is wrong only when none has such an option.
 */
static enum status check_environment(const struct command *command) {
    struct tables tables = {0};
    struct buf error = {0};
    commands_each(collect_table, &tables);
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

static int refuse_command(const char *name) {
    fprintf(stderr, "flotilla: there is no command '%s'; %s\n", name,
            name[0] == '-' ? "options come after the command: flotilla COMMAND --option VALUE"
                           : "`flotilla help` lists them");
    return CMD_USAGE;
}

static int refuse_part(const struct command *group, const char *name) {
    struct buf path = {0};
    commands_append_path(&path, group);
    common_complain_text((const char *)path.data, "there is no '%s'", name);
    help_print_command(stderr, group);
    buf_done(&path);
    return CMD_USAGE;
}

static int run(const struct command *command, int argument_count, char **arguments) {
    while (command->parts) {
        const struct command *group = command;
        if (argument_count == 0 || is_help(arguments[0])) {
            help_print_command(stdout, group);
            return CMD_OK;
        }
        command = find(group->parts, arguments[0]);
        if (!command) return refuse_part(group, arguments[0]);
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
    if (!command) return refuse_command(name);
    return run(command, argument_count - 1, arguments + 1);
}
