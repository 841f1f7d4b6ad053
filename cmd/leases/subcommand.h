/* The frame of a part of `lease` or `hold`. */
#ifndef FLOTILLA_CMD_LEASES_SUBCOMMAND_H
#define FLOTILLA_CMD_LEASES_SUBCOMMAND_H

#include "cmd/leases/ask.h"

struct lease_options {
    struct kv_options kv;
    struct config_list parts;
    bool once, give_back_ignores_bounds;
    const struct config_table *table;
    /* The question has the operand, which is an ID or a TTL. */
    int (*act)(struct lease_asker *asker, struct lease_question question,
               const struct lease_options *options);
};

int lease_run_subcommand(struct kv_session *session, void *target);

/* Defines `function`_command. The rest are fields of its table. */
#define LEASE_SUBCOMMAND(function, group, word, line, ...)                                        \
    static const struct config_table function##_table = {.command = group " " word, __VA_ARGS__}; \
    static int function##_main(const struct command_args *args) {                                 \
        struct lease_options options = {.table = args->table, .act = (function)};                 \
        return kv_main(args, &options, &options.kv, lease_run_subcommand);                        \
    }                                                                                             \
    static const struct command function##_command = {                                            \
        .name = (word), .help = (line), .run = function##_main, .table = &function##_table}
#define LEASE_OPERAND(name)                                                             \
    .operands = (name), .operands_offset = offsetof(struct lease_options, kv.operands), \
    .operands_min = 1, .operands_max = 1

#endif
