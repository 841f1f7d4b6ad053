#include "cmd/backup/job.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/access/secret.h"
#include "base/config/config_names.h"
#include "base/config/config_text.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "base/telemetry/log_output.h"
#include "cmd/admin/admin.h"
#include "cmd/backup/scratch.h"
#include "layers/backup/io/control.h"
#include "layers/backup/io/target.h"
#include "layers/backup/io/url.h"
#include "layers/backup/retrying.h"
#include "layers/ledger/rows/protection.h"
#include "program/dial.h"
#include "program/output.h"
#include "program/signals.h"
#include "program/stop_deadline.h"

#define STOP_US 20000000U /* after a signal */
#define STILL_US 5000000U /* after SIGTERM, without progress */
#define PATIENCE_US 30000000u
#define WARN_EVERY_US 30000000u
#define RECOVERED_US 3000000u /* without a retry */
/* A callback may come from a hook that runs after the tick. */
#define TICK_US_MAX 100000u

struct running_job {
    struct job job;
    struct backup_objects *target;
    struct backup_retrying *retrying;
    struct backup_key key;
    struct backup_archive *archive; /* of job_restore_config, like the next */
    struct scratch_file scratch;
    struct rpc_turn_hook hook;
    struct rpc_timer timer;
    job_tick_fn *tick; /* NULL outside of job_run */
    void *ctx;
    bool done;
    bool answered;        /* placement has sent a map, or has refused the user */
    uint64_t warn_at_us;  /* 0: the user knows of no trouble */
    uint64_t troubled_us; /* when there last was some */
    uint64_t signalled_us, advanced_us, progress; /* of job_is_out_of_time */
};

static struct running_job *running_of(struct job *job) {
    return CONTAINER_OF(job, struct running_job, job);
}

/* ---- the loop ---- */

void job_inform(const char *command, const char *format, ...) {
    char *sentence;
    va_list arguments;
    va_start(arguments, format);
    if (vasprintf(&sentence, format, arguments) < 0) sentence = NULL;
    va_end(arguments);
    output_message_at(LOG_INFO, "flotilla %s: %s", command, sentence ? sentence : format);
    free(sentence);
}

void job_warn_of_retry(struct job *job, const char *reason) {
    struct running_job *running = running_of(job);
    uint64_t now_us = rpc_loop_now_us(job->loop);
    if (reason) running->troubled_us = now_us;
    if (running->warn_at_us > 0 && now_us >= running->troubled_us + RECOVERED_US) {
        running->warn_at_us = 0;
        job_inform(job->command, "working again");
    }
    if (!reason || now_us < running->warn_at_us) return;
    running->warn_at_us = now_us + WARN_EVERY_US;
    common_complain_text(job->command, "%s; trying again", reason);
}

static void end_of_turn(struct rpc_turn_hook *hook) {
    struct running_job *running = CONTAINER_OF(hook, struct running_job, hook);
    uint64_t now_us = rpc_loop_now_us(running->job.loop), due_us = now_us + TICK_US_MAX;
    if (running->tick && !running->done) {
        uint64_t next_us = running->tick(running->ctx, now_us);
        running->done = next_us == JOB_DONE;
        due_us = min_u64(due_us, next_us);
    }
    if (running->retrying) {
        due_us = min_u64(due_us, backup_retrying_tick(running->retrying, now_us));
        job_warn_of_retry(&running->job, backup_retrying_trouble(running->retrying));
    }
    rpc_timer_start(running->job.loop, &running->timer, due_us);
}

/* The timer only causes a turn. */
static void wake(struct rpc_timer *timer) {}

void job_run(struct job *job, job_tick_fn *tick, void *ctx) {
    struct running_job *running = running_of(job);
    running->tick = tick;
    running->ctx = ctx;
    running->done = false;
    rpc_timer_start(job->loop, &running->timer, rpc_loop_now_us(job->loop));
    rpc_loop_wait(job->loop, &running->done);
    running->tick = NULL;
}

static void caught(void *ctx, uint32_t number) {
    struct running_job *running = ctx;
    running->job.signals = number;
    if (running->tick) return;
    common_complain_text(running->job.command, "interrupted");
    log_output_flush();
    _exit(CMD_FAILED);
}

bool job_is_out_of_time(struct job *job, uint64_t progress) {
    struct running_job *running = running_of(job);
    const uint64_t now_us = rpc_loop_now_us(job->loop);
    if (running->target) progress += backup_target_progress(running->target);
    if (!running->signalled_us || progress != running->progress) {
        running->progress = progress;
        running->advanced_us = now_us;
        stop_deadline_renew(STILL_US);
    }
    if (job->signals == 0) return false;
    if (!running->signalled_us) running->signalled_us = now_us;
    const bool is_stuck = stop_deadline_is_running() && now_us >= running->advanced_us + STILL_US;
    return job->signals > 1 || is_stuck || now_us >= running->signalled_us + STOP_US;
}

void job_tell_of_wait(const struct job *job, const char *purpose) {
    common_complain_text(job->command, "waiting up to %u s %s; a second signal stops at once",
                         STOP_US / 1000000, purpose);
}

static void tell_of_hangup(void) {
    output_message("flotilla: SIGHUP is ignored; restart the command to change its options");
}

void job_ignore_hangups(void) {
    signals_ignore_hangups(tell_of_hangup);
}

/* ---- the cluster ---- */

static void map_changed(void *ctx, struct slice why) {
    struct running_job *running = ctx;
    struct buf text = {0};
    running->answered =
        why.len == 0 ||
        (running->job.runtime &&
         router_runtime_explain(running->job.runtime, ROUTER_UNAVAILABLE, &text) == ROUTER_DENIED);
    buf_done(&text);
}

int job_connect(struct job *job) {
    struct running_job *running = running_of(job);
    const struct router_runtime_config config = {
        .placement = job->options->placement,
        .router = {.protected_prefix = &ledger_protected_prefix,
                   .default_timeout_us = 10000000,
                   .backoff_min_us = 2000,
                   .backoff_max_us = 200000,
                   .attempt_timeout_us = 2000000,
                   .outstanding_max = 1u << 20, /* one for each range that is followed */
                   .outstanding_bytes_max = 256u << 20,
                   .seed = prng_seed_from_system()},
        .has_own_hold = true,
        .unmapped = map_changed,
        .ctx = running,
    };
    if (refused_by_placement(config.placement, &job->error)) return CMD_UNAVAILABLE;
    if (router_runtime_new(job->loop, &config, &job->error, &job->runtime) != STATUS_OK)
        return CMD_USAGE;
    bool answered =
        rpc_loop_run_until(job->loop, &running->answered, job->options->timeout_ms * 1000);
    if (!router_runtime_mapped(job->runtime)) {
        router_runtime_explain_unmapped(job->runtime, &job->error);
        return answered ? CMD_DENIED : CMD_UNAVAILABLE;
    }
    job->router = router_runtime_router(job->runtime);
    job->control = rpc_backup_control_new(router_runtime_placement(job->runtime));
    return CMD_OK;
}

/* ---- the target ---- */

/* UNAVAILABLE or INVALID. */
static enum status load_key(const char *path, const struct common_options *common,
                            struct buf *error, struct backup_key *ret_key) {
    struct secret text = {0};
    if (!common->security.core_dumps) secret_forbid_core_dumps();
    const enum status read = secret_read_file(path, error, &text);
    if (read != STATUS_OK) return read == STATUS_UNAVAILABLE ? read : STATUS_INVALID;
    const bool has_key = backup_key_parse(slice_from_secret(&text), ret_key);
    if (!has_key) buf_printf(error, "--key-file %s has no key: " BACKUP_KEY_FILE_HELP, path);
    secret_done(&text);
    return has_key ? STATUS_OK : STATUS_INVALID;
}

bool job_read_key(const char *path, const struct common_options *common, struct buf *error,
                  struct backup_key *ret_key) {
    return load_key(path, common, error, ret_key) == STATUS_OK;
}

static enum status read_key(struct running_job *running) {
    struct job *job = &running->job;
    const char *path = job->options->key_file;
    if (!path || !path[0]) return STATUS_OK;
    const enum status status = load_key(path, &job->options->common, &job->error, &running->key);
    if (status == STATUS_OK) job->key = &running->key;
    return status;
}

int job_open_target(struct job *job, bool writes) {
    struct running_job *running = running_of(job);
    const struct job_options *options = job->options;
    enum status status = read_key(running);
    if (status != STATUS_OK) return common_exit_code(status);
    const struct backup_target_config config = {.url = options->url,
                                                .s3_endpoint = options->s3_endpoint,
                                                .s3_region = options->s3_region,
                                                .s3_credentials_file = options->s3_credentials_file,
                                                .s3_ca_file = options->s3_ca_file,
                                                .insecure_endpoint = options->insecure_endpoint,
                                                .writes = writes,
                                                .shared = job->shares_files,
                                                .is_lasting = job->patience_us == UINT64_MAX};
    status = backup_target_open(job->loop, &config, &job->error, &running->target);
    if (status != STATUS_OK) return common_exit_code(status);
    running->retrying = backup_retrying_new(running->target, job->patience_us);
    job->objects = backup_retrying_objects(running->retrying);
    return CMD_OK;
}

const struct backup_retrying *job_retrying_target(struct job *job) {
    return running_of(job)->retrying;
}

bool job_target_is_failing(struct job *job) {
    const struct backup_retrying *retrying = running_of(job)->retrying;
    return retrying && backup_retrying_trouble(retrying);
}

struct backup_archive *job_archive_new(const struct job *job) {
    struct backup_archive_config config = {
        .objects = job->objects, .key = job->key, .passes_damage = job->passes_damage};
    for (size_t i = 0; i < sizeof config.entropy / sizeof config.entropy[0]; i++)
        config.entropy[i] = prng_seed_from_system();
    return backup_archive_new(&config);
}

struct backup_restore_config job_restore_config(struct job *job) {
    struct running_job *running = running_of(job);
    if (job->objects) running->archive = job_archive_new(job);
    scratch_file_init(&running->scratch, job->options->temp_dir);
    struct backup_restore_config config = {job->router, job->control, running->archive,
                                           &running->scratch.port};
    for (size_t i = 0; i < sizeof config.entropy / sizeof config.entropy[0]; i++)
        config.entropy[i] = prng_seed_from_system();
    return config;
}

/* ---- the command ---- */

void job_close(struct job *job) {
    struct running_job *running = running_of(job);
    backup_archive_free(running->archive);
    running->archive = NULL;
    rpc_backup_control_free(job->control);
    router_runtime_free(job->runtime);
    if (running->retrying) backup_retrying_free(running->retrying);
    backup_target_close(running->target);
    running->retrying = NULL;
    running->target = NULL;
    job->runtime = NULL;
    job->router = NULL;
    job->control = NULL;
    job->objects = NULL;
}

/* An unset shell variable must not select another moment, overwrite the live keys, turn
 * encryption off, or restore a whole cluster. A feed's empty prefix is just the shortest one. */
static bool check_empty_flags(const struct command_args *args, struct buf *error) {
    static const char *const flags[] = {"--at",   "--after",    "--from",
                                        "--into", "--key-file", "--prefix"};
    const bool restores = strcmp(args->table->command, "restore") == 0;
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        if (!common_is_given_empty(args, flags[i])) continue;
        if (!restores && strcmp(flags[i], "--prefix") == 0) continue;
        buf_printf(error, "%s is empty; give it a value, or leave it out", flags[i]);
        return false;
    }
    return true;
}

/* The option is no CONFIG_PATH, whose errors would print a URL with its credentials. */
static bool expand_directory(char **location, struct buf *error) {
    struct backup_url url;
    if (!*location || backup_url_parse(*location, &url) || url.kind != BACKUP_URL_DIRECTORY)
        return true;
    struct buf path = {0};
    const char *problem = config_text_path((const char *)url.path.data, &path);
    if (problem) {
        buf_printf(error, "the directory's path %s", problem);
    } else {
        memory_free(*location);
        *location = memory_copy_text(buf_text(&path));
    }
    buf_done(&path);
    return !problem;
}

int job_main(const struct command_args *args, void *values, struct job_options *options,
             int (*body)(struct job *job, void *values)) {
    bool has_cluster = !options->skips_cluster &&
                       config_find_option(args->table, SLICE_LITERAL("placement")) != NULL;
    int exit_code = common_load(args->table, args, values, has_cluster ? &options->common : NULL);
    if (exit_code != COMMON_GO_ON) return exit_code;
    struct running_job running = {.job = {.command = args->table->command,
                                          .options = options,
                                          .loop = security_loop_new(),
                                          .patience_us = PATIENCE_US},
                                  .hook.end_of_turn = end_of_turn,
                                  .timer.fire = wake};
    struct job *job = &running.job;
    if (options->retry_for_s) job->patience_us = options->retry_for_s * 1000000;
    /* Ahead of the router's hook, which then sends what a tick has submitted. */
    rpc_loop_add_hook(job->loop, &running.hook);
    struct signals *signals = signals_watch(job->loop, caught, &running);
    const bool valid =
        check_empty_flags(args, &job->error) && expand_directory(&options->url, &job->error);
    exit_code = valid ? body(job, values) : CMD_USAGE;
    if (exit_code != CMD_OK && job->control && rpc_backup_control_denied(job->control))
        exit_code = CMD_DENIED;
    signals_free(signals);
    job_close(job);
    rpc_loop_remove_hook(job->loop, &running.hook);
    rpc_timer_stop(job->loop, &running.timer);
    rpc_loop_free(job->loop);
    if (job->error.len > 0) common_complain(job->command, &job->error);
    buf_done(&job->error);
    explicit_bzero(&running.key, sizeof running.key);
    config_free_values(args->table, values);
    return exit_code;
}
