#include "cmd/commands.h"

#include <criterion/criterion.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#include "cmd/cli/cli.h"

static unsigned count;

static void each_listed(command_tree_visit_fn *visit) {
    command_tree_walk(&command_flotilla, "", COMMAND_TREE_LISTED, visit, NULL);
}

static void check_command(void *ctx, const char *path, const struct command *command) {
    if (!command->table) return;
    count++;
    cr_expect(command->run && command->help[0], "%s", path);
    /* A synonym has the table of the command that its help names. */
    const char *own = strrchr(command->table->command, ' ');
    char synonym[64];
    cr_assert_gt(snprintf(synonym, sizeof(synonym), "the same as `%s`", own ? own + 1 : ""), 0);
    if (strcmp(command->help, synonym) != 0) cr_expect_str_eq(command->table->command, path + 1);
    cr_expect(command->table->examples && command->table->synopsis, "%s", path);
}

/* Help, the check of the environment and whatever else reads the table see every command. */
Test(commands, each_has_a_name_options_and_examples) {
    each_listed(check_command);
    cr_assert_geq(count, 25);
}

static void check_paths(void *ctx, const char *path, const struct command *command) {
    for (size_t i = 0; command->table && i < command->table->option_count; i++) {
        const struct config_option *option = &command->table->options[i];
        if (fnmatch("*-dir", option->name, 0) == 0 || fnmatch("*-file", option->name, 0) == 0)
            cr_expect_eq(option->kind, CONFIG_PATH, "%s --%s", command->table->command,
                         option->name);
    }
}

/* As plain text, ~ and null would become names of files. */
Test(commands, options_that_name_files_are_paths) {
    each_listed(check_paths);
}

static int run(const char *first, const char *second, const char *third) {
    char *arguments[] = {(char *)(uintptr_t)first, (char *)(uintptr_t)second,
                         (char *)(uintptr_t)third};
    int argument_count = !first ? 0 : !second ? 1 : !third ? 2 : 3;
    FILE *out = freopen("/dev/null", "w", stdout), *err = freopen("/dev/null", "w", stderr);
    cr_assert(out && err);
    return commands_run(argument_count, arguments);
}

Test(commands, help_finds_every_part) {
    cr_expect_eq(run("help", NULL, NULL), CMD_OK);
    cr_expect_eq(run("help", "admin", NULL), CMD_OK);
    cr_expect_eq(run("help", "admin", "status"), CMD_OK);
    cr_expect_eq(run("help", "admin", "members"), CMD_OK);
    cr_expect_eq(run("admin", "members", "list-all"), CMD_USAGE);
    cr_expect_eq(run("help", "write", NULL), CMD_OK);
    cr_expect_eq(run("help", "bench", "shred"), CMD_USAGE);
    cr_expect_eq(run("bench", "--help", NULL), CMD_OK);
    cr_expect_eq(run("shred", NULL, NULL), CMD_USAGE);
    cr_expect_eq(run(NULL, NULL, NULL), CMD_USAGE);
}

Test(commands, a_mistyped_name_gets_a_suggestion_and_a_strange_one_none) {
    static const char *const cases[][2] = {{"gte", "get"},
                                           {"del", "delete"},
                                           {"improt", "import"},
                                           {"devcluster", "dev-cluster"},
                                           {"nod", "node"},
                                           {"status", "admin status"},
                                           {"split", "admin range split"},
                                           {"foo", ""},
                                           {"", ""}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct buf meant = {0};
        bool found = suggest_command(&command_flotilla, cases[i][0], &meant);
        cr_expect_str_eq(found ? (const char *)meant.data : "", cases[i][1]);
        buf_done(&meant);
    }
}

/* Whoever sets FLOTILLA_ROUTRE believes that it is in force; help is given all the same. */
Test(commands, refuse_variables_that_no_command_reads) {
    setenv("FLOTILLA_ELECTION_TIMEOUT_MS", "300", 1); /* a node's; others ignore it */
    cr_expect_eq(run("bench", "split-keys", NULL), CMD_OK);
    setenv("FLOTILLA_ROUTRE", "127.0.0.1:7000", 1);
    cr_expect_eq(run("bench", "split-keys", NULL), CMD_USAGE);
    cr_expect_eq(run("bench", "split-keys", "--help"), CMD_OK);
    cr_expect_eq(run("version", NULL, NULL), CMD_OK);
}
