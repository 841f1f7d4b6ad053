/* `flotilla manual DIR`: a page in man(7) for the program, and one for each command and group:
 * flotilla.1, flotilla-get.1, flotilla-admin-node-drain.1. The build runs it, so it has no options:
 * the builder's FLOTILLA_ variables must not matter. */
#include <ctype.h>
#include <stdlib.h>
#include <time.h>

#include "cmd/cli/cli.h"
#include "cmd/commands.h"
#include "program/common.h"

struct manual {
    const char *directory;
    char date[sizeof("2000-01-01")];
    enum status status; /* after a failure no page is written */
    struct buf error;
};

/* ---- roff ---- */

/* What is typed must be printed as it is typed: roff would make hyphens and curly quotes. */
static void append_text(struct buf *page, const char *text) {
    static const char *const escapes[UINT8_MAX + 1] = {
        ['\\'] = "\\e",  ['-'] = "\\-",   ['\''] = "\\(aq", ['"'] = "\\(dq",
        ['`'] = "\\(ga", ['~'] = "\\(ti", ['^'] = "\\(ha"};
    for (; *text; text++) {
        const char *escape = escapes[(uint8_t)*text];
        if (*text == '.' && page->data[page->len - 1] == '\n') buf_printf(page, "\\&");
        buf_append(page, escape ? slice_from_text(escape) : slice_make(text, 1));
    }
}

/* A line of roff, then a text. */
static void append_after(struct buf *page, const char *request, const char *text) {
    buf_printf(page, "%s\n", request);
    append_text(page, text);
    if (page->data[page->len - 1] != '\n') buf_append_byte(page, '\n');
}

/* Of "flotilla admin node": flotilla-admin-node, with `dash` for each dash. */
static void append_page_name(struct buf *out, const char *path, const char *dash) {
    for (; *path; path++)
        buf_append(out, strchr(" -", *path) ? slice_from_text(dash) : slice_make(path, 1));
}

static void append_reference(struct buf *page, const char *path) {
    buf_printf(page, ".BR ");
    append_page_name(page, path, "\\-");
    buf_printf(page, " (1)\n");
}

/* ---- sections ---- */

static void append_head(struct buf *page, const struct manual *manual, const char *path,
                        const char *summary) {
    buf_printf(page, ".TH ");
    size_t title = page->len;
    append_page_name(page, path, "\\-");
    for (size_t i = title; i < page->len; i++)
        page->data[i] = (uint8_t)toupper(page->data[i]);
    buf_printf(page, " 1 %s \"flotilla %s\" \"Flotilla Manual\"\n", manual->date, common_version());
    buf_printf(page, ".nh\n.ad l\n.SH NAME\n"); /* no hyphenation: it would break options */
    append_page_name(page, path, "\\-");
    buf_printf(page, " \\- ");
    append_text(page, summary);
    buf_append_byte(page, '\n');
}

static void append_option(void *page, const char *usage, const char *description) {
    append_after(page, ".TP\n.B", usage);
    append_text(page, description);
    buf_append_byte(page, '\n');
}

static void append_listed(void *page, const char *path, const struct command *command) {
    buf_printf(page, ".TP\n");
    append_reference(page, path);
    append_text(page, command->help);
    buf_append_byte(page, '\n');
}

static void append_examples(struct buf *page, const char *examples) {
    append_after(page, ".SH EXAMPLES\n.EX", examples);
    buf_printf(page, ".EE\n");
}

static void append_table(struct buf *page, const struct config_table *table) {
    if (table->operands) append_after(page, ".I", table->operands);
    buf_printf(page, "[\\fIOPTIONS\\fR]\n");
    append_after(page, ".SH DESCRIPTION", table->synopsis);
    buf_printf(page, ".SH OPTIONS\n");
    help_each_option(table, append_option, page);
    append_after(page, ".SH ENVIRONMENT", HELP_SOURCES);
    append_examples(page, table->examples);
}

/* ---- pages ---- */

static void write_take(struct manual *manual, const char *path, struct buf *page) {
    struct buf file = {0};
    buf_printf(&file, "%s/", manual->directory);
    append_page_name(&file, path, "-");
    buf_printf(&file, ".1");
    page->data[page->len - 1] = 0; /* common_write_file ends the last line */
    if (manual->status == STATUS_OK)
        manual->status =
            common_write_file((const char *)file.data, (const char *)page->data, &manual->error);
    buf_done(&file);
    buf_done(page);
}

static void write_command(void *ctx, const char *path, const struct command *command) {
    struct buf page = {0};
    append_head(&page, ctx, path, command->help);
    append_after(&page, ".SH SYNOPSIS\n.B", path);
    if (command->table) append_table(&page, command->table);
    if (command->parts) {
        buf_printf(&page, ".I COMMAND\n.SH COMMANDS\n");
        command_tree_walk(command, path, COMMAND_TREE_LISTED, append_listed, &page);
    }
    buf_printf(&page, ".SH SEE ALSO\n");
    append_reference(&page, "flotilla");
    write_take(ctx, path, &page);
}

static void write_overview(struct manual *manual, const struct command *root) {
    struct buf page = {0};
    append_head(&page, manual, "flotilla", root->help);
    append_after(&page, ".SH SYNOPSIS", HELP_USAGE);
    buf_printf(&page, ".SH COMMANDS\n");
    command_tree_walk(root, "flotilla", COMMAND_TREE_LISTED, append_listed, &page);
    append_after(&page, ".SH ENVIRONMENT", HELP_SOURCES);
    append_after(&page, ".SH EXIT STATUS", HELP_EXIT_CODES);
    append_examples(&page, HELP_FIRST_STEPS);
    write_take(manual, "flotilla", &page);
}

/* Today, or the day of SOURCE_DATE_EPOCH, which reproducible builds set. False: that is none. */
static bool choose_date(struct manual *manual) {
    const char *epoch = getenv("SOURCE_DATE_EPOCH");
    char *end = NULL;
    time_t seconds = epoch ? (time_t)strtoll(epoch, &end, 10) : time(NULL);
    struct tm day;
    return !(end && *end) && gmtime_r(&seconds, &day) &&
           strftime(manual->date, sizeof(manual->date), "%F", &day) > 0;
}

static int run_manual(const struct command_args *args) {
    if (args->count != 1 || args->words[0][0] == '-') {
        common_complain_text("manual", "name the directory for the pages: flotilla manual DIR");
        return CMD_USAGE;
    }
    struct manual manual = {.directory = args->words[0]};
    if (!choose_date(&manual)) {
        common_complain_text("manual", "SOURCE_DATE_EPOCH is not a number of seconds; unset it");
        return CMD_USAGE;
    }
    manual.status = common_make_directory(manual.directory, &manual.error);
    write_overview(&manual, args->root);
    command_tree_walk(args->root, "flotilla", COMMAND_TREE_ALL, write_command, &manual);
    if (manual.status != STATUS_OK) common_complain("manual", &manual.error);
    buf_done(&manual.error);
    return common_exit_code(manual.status);
}

const struct command command_manual = {
    .name = "manual",
    .help = "write the manual pages into a directory: flotilla manual DIR",
    .run = run_manual,
    .interruptible = true,
};
