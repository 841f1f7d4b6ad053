/* The commands of the binary. Each file of a command ends with its `struct command`: the name, the
 * line that `flotilla help` prints, the options, and the function. commands.c puts them into one
 * tree and dispatches. Only main() calls it: a command that needs the tree gets it as an argument.
 */
#ifndef FLOTILLA_CMD_COMMANDS_H
#define FLOTILLA_CMD_COMMANDS_H

#include "program/command.h"

/* ---- commands that have a file of their own ---- */
extern const struct command command_count, command_estimate, command_split_keys,
    command_current_version;
extern const struct command command_dev_cluster, command_get, command_put, command_delete,
    command_delete_span, command_scan, command_watch, command_write, command_demo,
    command_placement, command_node, command_router;
extern const struct command command_statement, command_balance, command_look_up;
extern const struct command command_txn, command_cert, command_top, command_new_identity;
extern const struct command command_completion, command_manual, command_shell, command_export,
    command_import;

/* cmd/leases/ */
extern const struct command command_lease, command_hold, command_lock, command_elect;

/* cmd/backup/ */
extern const struct command command_backup, command_backup_run, command_restore, command_feed,
    command_standby;

/* admin's */
extern const struct command command_admin_status, command_admin_contention, command_admin_activity,
    command_admin_ranges, command_admin_nodes, command_admin_node, command_admin_operators,
    command_admin_schedulers, command_admin_settings, command_admin_rules;
extern const struct command command_admin_isolate, command_admin_unisolate, command_node_weight;
extern const struct command command_admin_add_replica, command_admin_remove_replica,
    command_admin_move_replica, command_admin_split, command_admin_merge, command_admin_members,
    command_admin_check, command_admin_unsafe_recover;

extern const struct command command_admin_user, command_admin_role, command_admin_upgrade;
extern const struct command command_admin_audit;
extern const struct command command_admin_holds, command_admin_erase;
extern const struct command command_admin_hot, command_admin_rules_check, command_range_show,
    command_range_scatter, command_range_transfer_leader, command_admin_join_token,
    command_admin_metrics;

/* bench's */
extern const struct command command_bench_append, command_bench_increment, command_bench_holds;
extern const struct command command_bench_payments, command_bench_orders;
extern const struct command command_bench_hot_pair, command_bench_counterparties,
    command_bench_bank;
extern const struct command command_bench_hot_issuer, command_bench_put, command_bench_get,
    command_bench_mixed, command_bench_scan, command_bench_verify, command_bench_stages,
    command_bench_limits, command_bench_overload, command_bench_raft, command_bench_timestamps,
    command_bench_split_keys;

extern const struct command command_flotilla; /* the root */

/* main() after the signals are blocked. */
int commands_run(int argument_count, char **arguments);

#endif
