#include "cmd/cli/cli.h"
#include "cmd/cli/terminal.h"
#include "program/common.h"

#define OPTION_HELP_COLUMN 30u
#define COMMAND_HELP_COLUMN 20u
#define PATH_HELP_COLUMN 40u
/* Where less is left for the right column, it stands below the left one. */
#define RIGHT_COLUMNS_MIN 34u
#define NARROW_INDENT 6u

/* ---- layout ---- */

/* Ends the line, of which `indent` columns are written. A word is never broken. */
static void print_wrapped(FILE *out, const char *text, size_t indent) {
    const size_t columns = terminal_columns(fileno(out));
    size_t column = indent;
    while (*text) {
        size_t len = strcspn(text, " \n");
        if (column > indent && column + 1 + len > columns) {
            fprintf(out, "\n%*s", (int)indent, "");
            column = indent;
        }
        column += (size_t)fprintf(out, "%s%.*s", column > indent ? " " : "", (int)len, text);
        text += len + strspn(text + len, " \n");
    }
    fputc('\n', out);
}

static void print_entry(FILE *out, const char *left, size_t right_column, const char *right) {
    if (right_column + RIGHT_COLUMNS_MIN > terminal_columns(fileno(out)))
        right_column = NARROW_INDENT;
    size_t column = strlen("  ") + strlen(left);
    if (column < right_column)
        fprintf(out, "  %s%*s", left, (int)(right_column - column), "");
    else
        fprintf(out, "  %s\n%*s", left, (int)right_column, "");
    print_wrapped(out, right, right_column);
}

/* ---- options ---- */

static void append_usage(struct buf *out, const struct config_option *option) {
    static const char *const placeholders[] = {
        [CONFIG_TEXT] = " TEXT",         [CONFIG_U64] = " N",
        [CONFIG_DOUBLE] = " X",          [CONFIG_BOOL] = "",
        [CONFIG_LIST] = " TEXT",         [CONFIG_LISTEN] = " HOST:PORT",
        [CONFIG_ADDRESS] = " HOST:PORT", [CONFIG_ADDRESSES] = " HOST:PORT,...",
        [CONFIG_PATH] = " TEXT",         [CONFIG_WORDS] = " TEXT",
        [CONFIG_LABELS] = " TEXT",       [CONFIG_DURATION] = " TEXT",
        [CONFIG_CHOICE] = " TEXT"};
    buf_printf(out, "--%s%s%s", option->kind == CONFIG_BOOL ? "[no-]" : "", option->name,
               placeholders[option->kind]);
}

static void append_description(struct buf *out, const struct config_option *option) {
    buf_printf(out, "%s%s (", option->help, option->flag_only ? "; only as a flag" : "");
    if (option->kind == CONFIG_U64 || option->kind == CONFIG_DOUBLE) {
        config_append_allowed(out, option);
        buf_printf(out, "; ");
    }
    if (option->kind == CONFIG_LIST)
        buf_printf(out, "any number of times)");
    else if (!option->default_text)
        buf_printf(out, "required)");
    else
        buf_printf(out, "default %s)", option->default_text[0] ? option->default_text : "empty");
}

void help_each_option(const struct config_table *table, help_option_fn *visit, void *ctx) {
    for (size_t i = 0; i < table->option_count; i++) {
        struct buf usage = {0}, description = {0};
        append_usage(&usage, &table->options[i]);
        append_description(&description, &table->options[i]);
        visit(ctx, (const char *)usage.data, (const char *)description.data);
        buf_done(&usage);
        buf_done(&description);
    }
    visit(ctx, "--config FILE", "read options from this YAML file");
    visit(ctx, "--help", "print the options and examples");
}

static void print_option(void *out, const char *usage, const char *description) {
    print_entry(out, usage, OPTION_HELP_COLUMN, description);
}

static void print_options(FILE *out, const struct config_table *table) {
    struct buf usage = {0};
    buf_printf(&usage, "flotilla %s %s [--config FILE] [OPTIONS]", table->command,
               table->operands ? table->operands : "");
    fputs("Usage: ", out);
    print_wrapped(out, (const char *)usage.data, strlen("Usage: "));
    buf_done(&usage);
    fputc('\n', out);
    print_wrapped(out, table->synopsis, 0);
    fputs("\nOptions:\n", out);
    help_each_option(table, print_option, out);
    fputc('\n', out);
    print_wrapped(out, HELP_SOURCES, 0);
    if (table->examples) fprintf(out, "\nExamples:\n%s", table->examples);
}

/* ---- commands ---- */

static void print_parts(FILE *out, const struct command *group) {
    const struct command_heading *heading = group->headings;
    fputs(heading ? "\n" : "\nCommands:\n", out);
    for (const struct command *const *part = group->parts; *part; part++) {
        if (heading && heading->first == *part) fprintf(out, "%s:\n", (heading++)->title);
        char name[COMMAND_HELP_COLUMN];
        snprintf(name, sizeof(name), "%s%s", (*part)->name, (*part)->parts ? " ..." : "");
        print_entry(out, name, COMMAND_HELP_COLUMN, (*part)->help);
    }
}

void help_print_overview(FILE *out, const struct command *root) {
    fprintf(out, "flotilla %s: %s\nUsage: " HELP_USAGE, common_version(), root->help);
    print_parts(out, root);
    print_wrapped(
        out,
        "Exit codes: 0 done; 1 failed or refused; 2 usage error; 3 timed out; 4 outcome unknown; "
        "5 denied.",
        0);
}

static void print_with_path(void *out, const char *path, const struct command *command) {
    print_entry(out, path, PATH_HELP_COLUMN, command->help);
}

void help_print_all(FILE *out, const struct command *root) {
    command_tree_walk(root, root->name, COMMAND_TREE_ALL, print_with_path, out);
}

void help_print_command(FILE *out, const char *path, const struct command *command) {
    if (command->table) {
        print_options(out, command->table);
        return;
    }
    struct buf title = {0};
    buf_printf(&title, "%s: %s", path, command->help);
    print_wrapped(out, (const char *)title.data, 0);
    buf_done(&title);
    if (!command->parts) return;
    print_parts(out, command);
    fprintf(out, "\nFor details: %s COMMAND --help\n", path);
}
