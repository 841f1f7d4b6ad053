#include "program/common.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/access/file_advice.h"
#include "base/access/secret.h"
#include "base/assert.h"
#include "base/config/config_names.h"
#include "base/resources/whole_file.h"
#include "program/command_tree.h"
#include "program/output.h"
#include "rpc/placement/start/list_check.h"

#define NESTING_LOOKED_AT 2u

const char *common_libraries(void) {
    return "RocksDB " FLOTILLA_ROCKSDB "\ngRPC core " FLOTILLA_GRPC;
}

/* Threads that wake up do not push others off the processor: when all processors are busy, work
 * gathers while it waits, and is done in larger batches for less. Nothing changes while a processor
 * is free. To be called before there are other threads: they inherit it. */
static void prefer_batches(void) {
    struct sched_param none = {0};
    (void)sched_setscheduler(0, SCHED_BATCH, &none); /* where it is refused, it only costs time */
}

static void apply_common(const struct common_options *common) {
    enum log_level level;
    ASSERT(log_level_parse(common->log_level, &level));
    log_set_level(level);
    log_set_user_keys(common->log_user_keys);
    const char *certs_dir = common->security.certs_dir;
    if (certs_dir && certs_dir[0] && !common->security.core_dumps) secret_forbid_core_dumps();
    if (common->batch_scheduling) prefer_batches();
}

/* Its table has SECURITY_OPTIONS, and not those of a server. */
static bool is_client(const struct security_options *options) {
    return options->certs_dir && !options->tls_mode;
}

/* NULL: the command has no such option, or it is empty. */
static const char *given_text(const struct config_table *table, const void *values,
                              const char *name) {
    const struct config_option *option = config_find_option(table, slice_from_text(name));
    const char *text =
        option ? *(char *const *)(const void *)((const char *)values + option->offset) : NULL;
    return text && text[0] ? text : NULL;
}

static bool is_on(const struct config_table *table, const void *values, const char *name) {
    const struct config_option *option = config_find_option(table, slice_from_text(name));
    return option && *(const bool *)(const void *)((const char *)values + option->offset);
}

/* A client that a supervisor keeps running, unless it exits with CMD_USAGE. */
static bool is_service(const struct config_table *table, const void *values) {
    if (strcmp(table->command, "backup run") == 0) return is_on(table, values, "continuous");
    if (strcmp(table->command, "feed run") == 0) return !is_on(table, values, "once");
    return strcmp(table->command, "standby follow") == 0;
}

/* CMD_UNKNOWN tells a script to repeat the command. This line tells it that repeats will fail. */
static void print_denial(const char *id_field, const char *id) {
    cJSON *object = json_object();
    json_add_text(object, "outcome", "unknown");
    json_add_bool(object, "denied", true);
    json_add_text(object, "text", "the login failed, or a permission is missing");
    json_add_text(object, id_field, id);
    common_print_json_take(object);
}

int common_allow_for_earlier_runs(const struct config_table *table, const void *values, int code) {
    if (code != CMD_UNAVAILABLE && code != CMD_DENIED) return code;
    const char *key = given_text(table, values, "idempotency-key");
    const char *id = key ? key : given_text(table, values, "request-id");
    if (!id) return code;
    if (code == CMD_DENIED && is_on(table, values, "json"))
        print_denial(key ? "idempotency_key" : "request_id", id);
    common_complain_text(table->command,
                         "unknown whether an earlier run is committed. %s it again with "
                         "%s '%s' to find out; it is never committed twice",
                         code == CMD_DENIED ? "Correct the login or the permission, and run"
                                            : "Run",
                         key ? "--idempotency-key" : "--request-id", id);
    return CMD_UNKNOWN;
}

/* Only a list of several clusters is refused here. The command reports all other failures. */
static enum status check_placement(const struct config_table *table, const void *values,
                                   struct buf *error) {
    const char *addresses = given_text(table, values, "placement");
    if (!addresses || !strchr(addresses, ',')) return STATUS_OK;
    if (strcmp(table->command, "admin status") == 0 && given_text(table, values, "node"))
        return STATUS_OK; /* it does not ask placement */
    struct rpc_loop *loop = security_loop_new();
    enum status status = placement_list_check(loop, addresses, NULL, error);
    rpc_loop_free(loop);
    return status == STATUS_MISMATCH ? STATUS_INVALID : STATUS_OK;
}

static int apply_client(const struct security_options *options, const struct config_table *table,
                        const void *values) {
    struct buf error = {0};
    enum status status = security_apply_client(options, table, values, &error);
    if (status == STATUS_OK) status = check_placement(table, values, &error);
    if (status != STATUS_OK) common_complain(table->command, &error);
    buf_done(&error);
    if (status == STATUS_UNAVAILABLE) return CMD_UNAVAILABLE;
    if (status == STATUS_MISMATCH) return CMD_DENIED;
    const bool may_pass = status == STATUS_BUSY || status == STATUS_TIMEOUT;
    if (may_pass && is_service(table, values)) return CMD_FAILED;
    return status == STATUS_OK ? COMMON_GO_ON : CMD_USAGE;
}

/* Clients share a configuration file. A server has its own, in which another command's key is a
 * setting that somebody wrongly believes to be in force. */
static enum status load_options(const struct config_table *table, const struct command_args *args,
                                void *target, struct buf *error) {
    struct command_tree_tables tables = {0};
    if (!config_find_option(table, SLICE_LITERAL("listen")))
        command_tree_collect_tables(args->root, &tables);
    return config_load(table, (struct config_tables){tables.all, tables.count}, (int)args->count,
                       args->words, target, error);
}

int common_load(const struct config_table *table, const struct command_args *args, void *target,
                const struct common_options *common) {
    struct buf text = {0};
    int result = COMMON_GO_ON;
    const enum status status = load_options(table, args, target, &text);
    if (status != STATUS_OK) {
        common_complain(table->command, &text);
        result = status == STATUS_UNAVAILABLE ? CMD_FAILED : CMD_USAGE;
    } else if (common) {
        apply_common(common);
        if (is_client(&common->security)) result = apply_client(&common->security, table, target);
        result = common_allow_for_earlier_runs(table, target, result);
        if (result != COMMON_GO_ON) config_free_values(table, target);
    }
    buf_done(&text);
    return result;
}

void common_complain(const char *command, const struct buf *sentence) {
    output_message_at(LOG_ERROR, "flotilla %s: %.*s", command, (int)sentence->len,
                      (const char *)sentence->data);
}

void common_complain_text(const char *command, const char *format, ...) {
    char *sentence;
    va_list arguments;
    va_start(arguments, format);
    if (vasprintf(&sentence, format, arguments) < 0) sentence = NULL;
    va_end(arguments);
    output_message("flotilla %s: %s", command, sentence ? sentence : format);
    free(sentence);
}

int common_exit_code(enum status status) {
    if (status == STATUS_OK) return CMD_OK;
    return status == STATUS_INVALID ? CMD_USAGE : CMD_FAILED;
}

void common_print_json_take(cJSON *object) {
    struct buf line = {0};
    json_print_take(&line, object);
    buf_append_byte(&line, '\n');
    (void)output_data(slice_from_buf(&line), OUTPUT_JSON); /* ferror tells */
    buf_done(&line);
}

static enum status describe_errno(struct buf *error, const char *doing, const char *path) {
    enum status status = errno == ENOSPC ? STATUS_NO_SPACE : STATUS_IO;
    buf_printf(error, "cannot %s %s: %s", doing, path, strerror(errno));
    return status;
}

enum status common_write_file(const char *path, const char *line, struct buf *error) {
    struct buf text = {0};
    buf_printf(&text, "%s\n", line);
    enum status status = whole_file_write(path, WHOLE_FILE_SHARED, slice_from_buf(&text), error);
    buf_done(&text);
    return status;
}

enum status common_make_directory(const char *path, struct buf *error) {
    struct buf part = {0};
    enum status status = STATUS_OK;
    size_t len = strlen(path);
    for (size_t i = 1; i <= len && status == STATUS_OK; i++) {
        if (i < len && path[i] != '/') continue;
        buf_assign(&part, slice_make(path, i));
        buf_append_byte(&part, 0);
        if (mkdir((const char *)part.data, 0755) != 0 && errno != EEXIST)
            status = describe_errno(error, "create the directory", (const char *)part.data);
    }
    struct stat found;
    if (status == STATUS_OK && stat(path, &found) != 0) {
        /* A link may lead to a volume that is not mounted yet. */
        status = describe_errno(error, "open the directory", path);
    } else if (status == STATUS_OK && !S_ISDIR(found.st_mode)) {
        buf_printf(error, "%s is not a directory; choose another path", path);
        status = STATUS_INVALID;
    }
    buf_done(&part);
    return status;
}

enum status common_make_directory_of(const char *path, struct buf *error) {
    struct buf copy = {0};
    buf_printf(&copy, "%s", path);
    enum status status = common_make_directory(dirname((char *)copy.data), error);
    buf_done(&copy);
    return status;
}

/* ---- data directories ---- */

bool common_is_data_directory(const char *path) {
    struct buf current = {0};
    struct stat found;
    buf_printf(&current, "%s/engine/CURRENT", path);
    bool is_one = stat((const char *)current.data, &found) == 0;
    buf_done(&current);
    return is_one;
}

static enum status refuse_nested(const char *path, const char *inner, const char *outer,
                                 struct buf *error) {
    buf_printf(error,
               "--data-dir %s: the data directory %s lies in the data directory %s; give each "
               "process a separate one, not nested in another",
               path, inner, outer);
    return STATUS_INVALID;
}

/* In one of its directories, or in one of those: as deep as people nest them by mistake. */
static enum status check_inside(const char *path, const char *directory, unsigned depth,
                                struct buf *error) {
    DIR *opened = opendir(directory);
    enum status status = STATUS_OK;
    if (!opened) return STATUS_OK; /* what cannot be read is told by whoever needs it */
    struct dirent *entry;
    while (status == STATUS_OK && (entry = readdir(opened))) {
        bool own = strcmp(directory, path) == 0 && strcmp(entry->d_name, "engine") == 0;
        if (entry->d_name[0] == '.' || own) continue;
        struct buf child = {0};
        struct stat found;
        buf_printf(&child, "%s/%s", directory, entry->d_name);
        const char *child_path = (const char *)child.data;
        if (lstat(child_path, &found) == 0 && S_ISDIR(found.st_mode)) {
            if (common_is_data_directory(child_path))
                status = refuse_nested(path, child_path, path, error);
            else if (depth > 1)
                status = check_inside(path, child_path, depth - 1, error);
        }
        buf_done(&child);
    }
    (void)closedir(opened); /* only read from */
    return status;
}

/* Every directory above it, up to the root. */
static enum status check_above(const char *path, struct buf *error) {
    char *real = realpath(path, NULL);
    enum status status = STATUS_OK;
    if (!real) return describe_errno(error, "resolve", path);
    for (char *slash = strrchr(real, '/'); slash && status == STATUS_OK;
         slash = strrchr(real, '/')) {
        *slash = 0;
        if (common_is_data_directory(real))
            status = refuse_nested(path, path, real[0] ? real : "/", error);
    }
    free(real);
    return status;
}

/* The engine would say only that it may not create its files. */
static enum status check_access(const char *path, struct buf *error) {
    struct buf engine = {0};
    buf_printf(&engine, "%s/engine", path);
    const char *used = (const char *)engine.data;
    if (eaccess(used, F_OK) != 0) used = path;
    bool closed = eaccess(used, W_OK | X_OK) != 0 && errno == EACCES;
    if (closed) {
        buf_printf(error, "--data-dir: user %u may not write to %s", (unsigned)geteuid(), used);
        file_advice_append(error, used, FILE_ADVICE_DIRECTORY);
    }
    buf_done(&engine);
    return closed ? STATUS_IO : STATUS_OK;
}

/* Whoever may write to the directory can replace the engine in it. Volumes of containers often
 * belong to a group, so that is only warned of. */
static enum status check_mode(const char *path, struct buf *error) {
    struct stat found;
    if (stat(path, &found) != 0) return describe_errno(error, "examine", path);
    if (!(found.st_mode & (S_IWGRP | S_IWOTH))) return STATUS_OK;
    if (found.st_mode & S_IWOTH) {
        buf_printf(error,
                   "--data-dir %s: every user may write to it (if it is an empty volume, name a "
                   "new directory inside it)",
                   path);
        file_advice_append(error, path, FILE_ADVICE_DIRECTORY);
        return STATUS_INVALID;
    }
    struct buf advice = {0};
    buf_printf(&advice, "make it private");
    file_advice_append(&advice, path, FILE_ADVICE_DIRECTORY);
    log_warn("directory_open_to_group", "path=%s mode=%04o way_out=\"%s\"", path,
             found.st_mode & ALLPERMS, (const char *)advice.data);
    buf_done(&advice);
    return STATUS_OK;
}

/* All data lies in engine/. An earlier version or a copy may have left that open to others. */
static enum status make_engine_private(const char *path, struct buf *error) {
    struct buf text = {0};
    struct stat found;
    enum status status = STATUS_OK;
    buf_printf(&text, "%s/engine", path);
    const char *engine = (const char *)text.data;
    if (stat(engine, &found) == 0 && (found.st_mode & (S_IRWXG | S_IRWXO))) {
        if (chmod(engine, found.st_mode & S_IRWXU) == 0)
            log_warn("directory_made_private", "path=%s former_mode=%04o", engine,
                     found.st_mode & ALLPERMS);
        else
            status = describe_errno(error, "set mode 0700 on", engine);
        if (status != STATUS_OK) file_advice_append(error, engine, FILE_ADVICE_DIRECTORY);
    }
    buf_done(&text);
    return status;
}

enum status common_make_data_directory(const char *path, struct buf *error) {
    enum status status = common_make_directory(path, error);
    if (status == STATUS_OK) status = check_access(path, error);
    if (status == STATUS_OK) status = check_above(path, error);
    if (status == STATUS_OK) status = check_inside(path, path, NESTING_LOOKED_AT, error);
    if (status == STATUS_OK) status = check_mode(path, error);
    if (status == STATUS_OK) status = make_engine_private(path, error);
    return status;
}

bool common_is_given_empty(const struct command_args *args, const char *flag) {
    const size_t len = strlen(flag);
    for (size_t i = 0; i < args->count; i++) {
        if (strncmp(args->words[i], flag, len) != 0) continue;
        const char *rest = args->words[i] + len;
        if (strcmp(rest, "=") == 0) return true;
        if (!rest[0] && i + 1 < args->count && !args->words[i + 1][0]) return true;
    }
    return false;
}
