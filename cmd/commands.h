/* The commands of the binary. Each file of a command ends with its `struct command`: the name, the
 * line that `flotilla help` prints, the options, and the function. commands.c puts them together;
 * the dispatch, help, completion, the manual pages and the check of the environment read nothing
 * else. */
#ifndef FLOTILLA_CMD_COMMANDS_H
#define FLOTILLA_CMD_COMMANDS_H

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

struct command {
    const char *name;
    const char *help; /* one line */
    /* Gets the arguments after the name and returns the exit code. NULL: a group. */
    int (*run)(int argument_count, char **arguments);
    const struct config_table *table;   /* its options; NULL: it has none */
    const struct command *const *parts; /* of a group, NULL at the end */
    /* Of a top-level command: it has nothing to put in order, so a signal ends it at once. */
    bool interruptible;
};

/* ---- commands that have a file of their own ---- */
extern const struct command command_dev_cluster, command_get, command_put, command_delete,
    command_scan, command_watch, command_write, command_admin, command_bench, command_demo,
    command_placement, command_node, command_router;
extern const struct command command_txn, command_cert, command_top;
extern const struct command command_completion, command_manual, command_shell, command_export,
    command_import;

/* admin's */
extern const struct command command_admin_status, command_admin_contention, command_admin_ranges,
    command_admin_nodes, command_admin_node, command_admin_operators, command_admin_schedulers,
    command_admin_settings, command_admin_rules;
extern const struct command command_admin_transfer, command_admin_replicas,
    command_admin_add_replica, command_admin_remove_replica, command_admin_move_replica,
    command_admin_split, command_admin_merge, command_admin_members, command_admin_check,
    command_admin_unsafe_recover;

extern const struct command command_admin_user, command_admin_role, command_admin_upgrade;
extern const struct command command_admin_hot, command_admin_rules_check, command_range_show,
    command_range_scatter, command_range_transfer_leader, command_admin_join_token;

/* bench's */
extern const struct command command_bench_append, command_bench_increment;
extern const struct command command_bench_hot_pair, command_bench_counterparties,
    command_bench_bank;
extern const struct command command_bench_hot_issuer, command_bench_put, command_bench_get,
    command_bench_mixed, command_bench_scan, command_bench_verify, command_bench_stages,
    command_bench_limits, command_bench_overload, command_bench_raft, command_bench_timestamps,
    command_bench_split_keys;

/* ---- all of them ---- */
extern const struct command *const commands[]; /* NULL at the end */
/* Calls `visit` for each command that has options. */
void commands_each(void (*visit)(void *ctx, const struct command *command), void *ctx);
/* Calls `visit` for all of `list` and their parts, a group first. A path is the words that name
 * the command, behind `above`: "admin node drain". */
typedef void commands_visit_fn(void *ctx, const char *path, const struct command *command);
void commands_walk(const struct command *const *list, const char *above, commands_visit_fn *visit,
                   void *ctx);
void commands_append_path(struct buf *out, const struct command *command); /* its first one */
/* The command or group that the first *ret_used of the words name; NULL: the first names none. */
const struct command *commands_find(char *const *words, size_t word_count, size_t *ret_used);
/* main() after the signals are blocked. */
int commands_run(int argument_count, char **arguments);

#endif
