/* What every command does alike: options for the log, loading the configuration, telling the
 * operator what is wrong, and the ready file. */
#ifndef FLOTILLA_PROGRAM_COMMON_H
#define FLOTILLA_PROGRAM_COMMON_H

#include "base/config/config.h"
#include "base/json.h"
#include "base/log.h"
#include "program/command.h"
#include "program/security_options.h"

/* First member of every command's configuration struct that uses COMMON_OPTIONS. */
struct common_options {
    char *log_level;
    bool log_user_keys;
    bool batch_scheduling;
    struct security_options security;
};

/* The entry of an option table for a field of `type`. The rest is as in struct config_option. */
#define OPTION_OF(type, name, kind, field, ...) \
    { name, kind, offsetof(type, field), __VA_ARGS__ }

/* Entries for a command's option table. */
#define LOG_LEVEL_OPTION(offset, fallback, help)                                          \
    {                                                                                     \
        "log-level", CONFIG_CHOICE, offset, fallback, "debug|info|warn|error|none", 0, 0, \
            help ": debug, info, warn, error or none"                                     \
    }
#define CLIENT_ROUTER_OPTION(offset)                                                         \
    {                                                                                        \
        "router", CONFIG_ADDRESSES, offset, "127.0.0.1:7000", "", 0, 0,                      \
            "addresses of routers or nodes, comma-separated; the first that answers is used" \
    }
#define COMMON_OPTIONS(type)                                                                       \
    SECURITY_OPTIONS(offsetof(type, common.security)),                                             \
        LOG_LEVEL_OPTION(offsetof(type, common.log_level), "info", "the lowest level to log"),     \
        {"log-user-keys",                                                                          \
         CONFIG_BOOL,                                                                              \
         offsetof(type, common.log_user_keys),                                                     \
         "false",                                                                                  \
         "",                                                                                       \
         0,                                                                                        \
         0,                                                                                        \
         "show users' keys in the log (they are redacted otherwise)"},                             \
    {                                                                                              \
        "batch-scheduling", CONFIG_BOOL, offsetof(type, common.batch_scheduling), "false", "", 0,  \
            0,                                                                                     \
            "use SCHED_BATCH, which favours throughput over latency; only for a dedicated machine" \
    }

#define OPTION_COUNT(options) (sizeof(options) / sizeof((options)[0]))
#define TABLE_OPTIONS(array) .options = (array), .option_count = OPTION_COUNT(array)

#define COMMON_GO_ON (-1)

/* Loads the configuration and applies `common` (a member of `target`; may be NULL). Mistakes go to
 * standard error. Returns the exit code, or COMMON_GO_ON; then the caller frees the values. */
int common_load(const struct config_table *table, const struct command_args *args, void *target,
                const struct common_options *common);

/* "flotilla node: <sentence>" on standard error. */
void common_complain(const char *command, const struct buf *sentence);
void common_complain_text(const char *command, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Of a command that could not begin: called wrongly when the status is INVALID, else failed. */
int common_exit_code(enum status status);
/* A given request id or idempotency key may be that of an earlier run, which may have succeeded.
 * With one, a code that says "nothing was changed" becomes CMD_UNKNOWN, and advice is printed. */
int common_allow_for_earlier_runs(const struct config_table *table, const void *values, int code);

/* Replaces a file atomically with one line of text. IO, NO_SPACE with a sentence. */
enum status common_write_file(const char *path, const char *line, struct buf *error) MUST_CHECK;
/* Creates a directory and its parents. */
enum status common_make_directory(const char *path, struct buf *error) MUST_CHECK;
/* The same for the directory that `path` is in. */
enum status common_make_directory_of(const char *path, struct buf *error) MUST_CHECK;
/* The same for the data directory of a process (engine/ lies in it), which neither holds another
 * one nor lies in one: whoever removes, copies or restores one would not know of the other. INVALID
 * with a sentence that names both; also when every user may write to it. Closes engine/ to other
 * users. */
enum status common_make_data_directory(const char *path, struct buf *error) MUST_CHECK;
/* As an unset shell variable leaves it: --flag "" or --flag=. */
bool common_is_given_empty(const struct command_args *args, const char *flag);
bool common_is_data_directory(const char *path); /* a process of ours keeps its engine there */

/* One line on standard output; frees the object. */
void common_print_json_take(cJSON *object);

const char *common_version(void); /* from the tree: program/version.sh */
/* A line for each library that matters: its version, and whether it is the system's or what
 * `./dev libraries` has built. */
const char *common_libraries(void);

#endif
