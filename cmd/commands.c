#include "cmd/commands.h"

#include <stdio.h>

#include "base/printable.h"
#include "cmd/cli/cli.h"
#include "cmd/ledger/group.h"
#include "cmd/setup/setup.h"
#include "program/common.h"
#include "program/signals.h"
#include "program/stop_deadline.h"
#include "rpc/grpc/compat/program.h"
#include "rpc/grpc/resolver.h"

static int run_version(const struct command_args *args);
static int run_help(const struct command_args *args);

/* ---- the tree; a group whose parts share one file is defined there ---- */

static const struct command *const range_parts[] = {
    &command_range_show,           &command_admin_split,           &command_admin_merge,
    &command_range_scatter,        &command_range_transfer_leader, &command_admin_add_replica,
    &command_admin_remove_replica, &command_admin_move_replica,    NULL};

static const struct command command_admin_range = {
    .name = "range", .help = "show, split, merge or move one range", .parts = range_parts};

static const struct command *const admin_parts[] = {
    &command_admin_status,         &command_admin_nodes,
    &command_admin_ranges,         &command_admin_hot,
    &command_admin_contention,     &command_admin_activity,
    &command_admin_metrics,        &command_admin_node,
    &command_admin_range,          &command_admin_members,
    &command_admin_settings,       &command_admin_rules,
    &command_admin_isolate,        &command_admin_unisolate,
    &command_admin_schedulers,     &command_admin_operators,
    &command_admin_holds,          &command_admin_user,
    &command_admin_role,           &command_admin_audit,
    &command_admin_join_token,     &command_admin_upgrade,
    &command_admin_check,          &command_admin_erase,
    &command_admin_unsafe_recover, NULL};

static const struct command_heading admin_headings[] = {
    {&command_admin_status, "Inspect the cluster"},
    {&command_admin_node, "Change nodes and ranges"},
    {&command_admin_settings, "Control placement"},
    {&command_admin_user, "Control access"},
    {&command_admin_upgrade, "Upgrade and repair"},
    {0}};

static const struct command command_admin = {
    .name = "admin",
    .help = "inspect and change nodes, ranges, settings and users",
    .parts = admin_parts,
    .headings = admin_headings,
    .interruptible = true,
};

static const struct command *const bench_parts[] = {&command_bench_put,
                                                    &command_bench_get,
                                                    &command_bench_mixed,
                                                    &command_bench_scan,
                                                    &command_bench_hot_issuer,
                                                    &command_bench_hot_pair,
                                                    &command_bench_counterparties,
                                                    &command_bench_bank,
                                                    &command_bench_append,
                                                    &command_bench_increment,
                                                    &command_bench_holds,
                                                    &command_bench_payments,
                                                    &command_bench_orders,
                                                    &command_bench_overload,
                                                    &command_bench_stages,
                                                    &command_bench_timestamps,
                                                    &command_bench_raft,
                                                    &command_bench_limits,
                                                    &command_bench_split_keys,
                                                    &command_bench_verify,
                                                    NULL};

static const struct command_heading bench_headings[] = {
    {&command_bench_put, "Key-value workloads"},
    {&command_bench_hot_issuer, "Transactional workloads"},
    {&command_bench_stages, "Measure one component"},
    {&command_bench_split_keys, "Before and after a run"},
    {0}};

static const struct command command_bench = {
    .name = "bench",
    .help = "generate load, measure it and verify the results",
    .parts = bench_parts,
    .headings = bench_headings,
};

static const struct command command_version = {
    .name = "version", .help = "print the version", .run = run_version};
static const struct command command_help = {
    .name = "help",
    .help = "explain a command or a group (...); `help --all` lists every one",
    .run = run_help};

static const struct command *const top_parts[] = {&command_dev_cluster,
                                                  &command_demo,
                                                  &command_help,
                                                  &command_manual,
                                                  &command_completion,
                                                  &command_version,
                                                  &command_get,
                                                  &command_put,
                                                  &command_delete,
                                                  &command_delete_span,
                                                  &command_scan,
                                                  &command_count,
                                                  &command_estimate,
                                                  &command_split_keys,
                                                  &command_current_version,
                                                  &command_watch,
                                                  &command_write,
                                                  &command_txn,
                                                  &command_lease,
                                                  &command_hold,
                                                  &command_lock,
                                                  &command_elect,
                                                  &command_export,
                                                  &command_import,
                                                  &command_shell,
                                                  &command_setup,
                                                  &command_placement,
                                                  &command_node,
                                                  &command_router,
                                                  &command_admin,
                                                  &command_new_identity,
                                                  &command_top,
                                                  &command_cert,
                                                  &command_bench,
                                                  &command_backup,
                                                  &command_restore,
                                                  &command_standby,
                                                  &command_feed,
                                                  &command_ledger,
                                                  NULL};

static const struct command_heading top_headings[] = {{&command_dev_cluster, "Get started"},
                                                      {&command_get, "Read and write keys"},
                                                      {&command_setup, "Run and operate a cluster"},
                                                      {&command_backup, "Layers on the store"},
                                                      {0}};

const struct command command_flotilla = {.name = "flotilla",
                                         .help = "a multi-Raft sharded range store",
                                         .parts = top_parts,
                                         .headings = top_headings};

/* ---- dispatch ---- */

/* The command that the first words of a command line name. */
struct named {
    const struct command *command;
    struct buf path; /* "flotilla admin node" */
    struct command_args rest;
};

static struct named find_named(const struct command_args *args) {
    size_t used;
    struct named named = {.command =
                              command_tree_find(args->root, args->words, args->count, &used)};
    named.rest = (struct command_args){args->root, args->words + used, args->count - used,
                                       named.command->table};
    buf_printf(&named.path, "flotilla");
    for (size_t i = 0; i < used; i++)
        buf_printf(&named.path, " %s", args->words[i]);
    return named;
}

/* The word after a group's name is none of its parts. */
static int refuse(const struct named *group) {
    const char *path = (const char *)group->path.data, *word = group->rest.words[0];
    struct buf meant = {0};
    struct buf shown = {0};
    printable_append(&shown, slice_from_text(word));
    fprintf(stderr, "%s: there is no command '%s'; ", path, buf_text(&shown));
    buf_done(&shown);
    if (word[0] == '-')
        fprintf(stderr, "options come after the command: %s COMMAND --option VALUE\n", path);
    else if (suggest_command(group->command, word, &meant))
        fprintf(stderr, "did you mean `%s %s`?\n", path, (const char *)meant.data);
    else
        fprintf(stderr, "`flotilla help%s` lists them\n", path + strlen("flotilla"));
    buf_done(&meant);
    return CMD_USAGE;
}

static bool is_help(const char *word) {
    return strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0;
}

static bool asks_for_help(const struct command_args *args) {
    for (size_t i = 0; i < args->count && strcmp(args->words[i], "--") != 0; i++)
        if (is_help(args->words[i])) return true;
    return false;
}

static int explain(const struct named *named) {
    if (named->command->parts && named->rest.count > 0 && !is_help(named->rest.words[0]))
        return refuse(named);
    if (named->command == &command_flotilla || named->command == &command_help)
        help_print_overview(stdout, &command_flotilla);
    else
        help_print_command(stdout, (const char *)named->path.data, named->command);
    return CMD_OK;
}

static int run_version(const struct command_args *args) {
    printf("flotilla %s\n%s\n", common_version(), common_libraries());
    return CMD_OK;
}

static int run_help(const struct command_args *args) {
    if (args->count == 1 && strcmp(args->words[0], "--all") == 0) {
        help_print_all(stdout, args->root);
        return CMD_OK;
    }
    struct named named = find_named(args);
    int exit_code = explain(&named);
    buf_done(&named.path);
    return exit_code;
}

static enum status check_environment(const struct command *command) {
    struct command_tree_tables tables;
    struct buf error = {0};
    command_tree_collect_tables(&command_flotilla, &tables);
    enum status status = config_check_environment(tables.all, tables.count, &error);
    if (status != STATUS_OK) common_complain(command->table->command, &error);
    buf_done(&error);
    return status;
}

static bool is_server(const struct command *command) {
    return command == &command_placement || command == &command_node || command == &command_router;
}

/* Servers drain for as long as that takes, and so do the commands that run them. `bench limits`
 * begins its deadline after it has forked. */
static bool has_stop_deadline(const struct command *command) {
    return !is_server(command) && command != &command_demo && command != &command_dev_cluster &&
           command != &command_bench_limits;
}

static int run(const struct named *named) {
    const struct command *command = named->command;
    if (command->parts || asks_for_help(&named->rest)) return explain(named);
    if (command->table && check_environment(command) != STATUS_OK) return CMD_USAGE;
    return command->run(&named->rest);
}

int commands_run(int argument_count, char **arguments) {
    const struct command_args args = {&command_flotilla, arguments, (size_t)argument_count};
    if (args.count == 0) {
        help_print_overview(stderr, args.root);
        return CMD_USAGE;
    }
    if (strcmp(arguments[0], "--version") == 0 || strcmp(arguments[0], "-v") == 0)
        return run_version(&args);
    if (is_help(arguments[0]))
        return run_help(&(struct command_args){args.root, args.words + 1, args.count - 1});
    size_t used;
    if (command_tree_find(args.root, arguments, 1, &used)->interruptible) signals_unblock();
    struct named named = find_named(&args);
    const struct config_table *table = named.command->table;
    if (is_server(named.command)) rpc_resolver_use_system();
    rpc_core_prepare_program();
    if (has_stop_deadline(named.command))
        stop_deadline_start(table ? table->command : named.command->name);
    int exit_code = run(&named);
    buf_done(&named.path);
    return exit_code;
}
