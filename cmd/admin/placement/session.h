/* What the commands of this folder share. They pass their operands to placement
 * (placement/admin.h), which makes the answers, as lines and as JSON. */
#ifndef FLOTILLA_CMD_ADMIN_PLACEMENT_SESSION_H
#define FLOTILLA_CMD_ADMIN_PLACEMENT_SESSION_H

#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"

/* The first member of each command's options. */
struct admin_session_options {
    struct common_options common;
    char *placement;
    uint64_t timeout_ms, timeout_s;
    bool json, watch, wait;
    struct config_list operands;
};

#define SESSION_OPTION(...) OPTION_OF(struct admin_session_options, __VA_ARGS__)
#define SESSION_OPTIONS                                                               \
    ADMIN_JSON(struct admin_session_options),                                         \
        SESSION_OPTION("timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, 600000, \
                       "how long to wait for each answer from placement"),            \
        ADMIN_PLACEMENT(struct admin_session_options),                                \
        COMMON_OPTIONS(struct admin_session_options)
#define SESSION_WATCH ADMIN_WATCH(struct admin_session_options)
#define SESSION_TIMEOUT                                                        \
    SESSION_OPTION("timeout-s", CONFIG_U64, timeout_s, "3600", "s", 1, 604800, \
                   "how long to wait for the change to finish")
#define SESSION_WAIT                                                                           \
    SESSION_OPTION("wait", CONFIG_BOOL, wait, "true", "", 0, 0,                                \
                   "wait until it is done, and show progress; with --no-wait it continues in " \
                   "the background"),                                                          \
        SESSION_TIMEOUT

struct admin_session {
    const struct command_args *args;
    struct admin_session_options *shared;
    void *options; /* the command's own struct, which begins with `shared` */
    struct admin_asker asker;
};

struct admin_subcommand {
    struct config_table table; /* first: admin_session_run finds the rest by it */
    size_t options_bytes;
    int (*carry_out)(struct admin_session *session); /* returns the exit code */
};

#define SESSION_TABLE(command_, options_, synopsis_, examples_) \
    .command = command_, .synopsis = synopsis_, .examples = examples_, TABLE_OPTIONS(options_)
#define SESSION_OPERANDS(names, minimum, maximum)                                           \
    .operands = names, .operands_offset = offsetof(struct admin_session_options, operands), \
    .operands_min = minimum, .operands_max = maximum
/* The initializer of the `struct command` that runs a subcommand. */
#define SESSION_COMMAND(name_, subcommand, help_) \
    { .name = name_, .help = help_, .run = admin_session_run, .table = &(subcommand).table }

int admin_session_run(const struct command_args *args);

/* Empty if it was left out. */
struct slice admin_session_operand(const struct admin_session *session, size_t idx);
/* False: the refusal was said. */
bool admin_session_ask(struct admin_session *session,
                       const struct placement_admin_request *request) MUST_CHECK;
/* Prints the last answer. */
void admin_session_print(struct admin_session *session);
/* Asks and prints. Returns the exit code. */
int admin_session_relay(struct admin_session *session,
                        const struct placement_admin_request *request);

/* Parts of groups that other files define. */
extern const struct command command_node_label, command_node_rename;

#endif
