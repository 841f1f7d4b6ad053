/* `flotilla backup run`: the agent on real ports, and what it tells the user. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "base/telemetry/log_output.h"
#include "cmd/backup/job.h"
#include "cmd/backup/keep_for.h"
#include "cmd/backup/standby.h"
#include "cmd/cli/progress.h"
#include "cmd/moment.h"
#include "layers/backup/agent/agent.h"
#include "layers/backup/io/url.h"

struct run_options {
    struct job_options job;
    bool continuous, full, share, keep_history, accept_loss, take_over, json;
    uint64_t interval_ms, base_every_s, rate_limit;
    char *keep_for;
    uint64_t keep_ms; /* what that says */
};

#define OPTION(...) OPTION_OF(struct run_options, __VA_ARGS__)

static const struct config_option run_options[] = {
    JOB_TARGET_OPTIONS(struct run_options, "to"),
    OPTION("continuous", CONFIG_BOOL, continuous, "false", "", 0, 0,
           "keep running, and store the changes at every --interval"),
    OPTION(
        "full", CONFIG_BOOL, full, "false", "", 0, 0,
        "copy all keys again, after storing the changes that the cluster has kept for this backup"),
    OPTION("share", CONFIG_BOOL, share, "false", "", 0, 0,
           "take one full copy together with all processes that run this command at the same time"),
    OPTION("keep-history", CONFIG_BOOL, keep_history, "false", "", 0, 0,
           "have the cluster keep its history for up to 36 hours after this run, so that the next "
           "one can be incremental"),
    OPTION("accept-loss", CONFIG_BOOL, accept_loss, "false", "", 0, 0,
           "go on although the target has lost its backup, or the newest files of that",
           .flag_only = true),
    OPTION("take-over", CONFIG_BOOL, take_over, "false", "", 0, 0,
           "without --continuous: end a continuous backup to the same target", .flag_only = true),
    OPTION("interval", CONFIG_U64, interval_ms, "10000", "ms", 100, 3600000,
           "how often to store the changes, or the progress of a copy"),
    OPTION("full-every", CONFIG_U64, base_every_s, "86400", "s", 1, 366 * 86400ull,
           "with --continuous: copy each key again after this long, which keeps restores short "
           "and lets prune remove older pieces"),
    OPTION("keep-for", CONFIG_TEXT, keep_for, KEEP_FOR_FOREVER, "", 0, 0,
           "with --continuous: prune the backup at the start and every --full-every, and keep the "
           "moments of this period, such as 7d"),
    OPTION("rate-limit", CONFIG_U64, rate_limit, "0", "bytes/s", 0, 100000000000,
           "scan at most this much, before compression; 0 for no limit"),
    JOB_RETRY_OPTION(
        struct run_options,
        "without --continuous: give up when the target or the cluster fails for this long"),
    OPTION("json", CONFIG_BOOL, json, "false", "", 0, 0,
           "print lines of JSON instead of text; with --continuous, one for each new moment"),
    JOB_CLUSTER_OPTIONS(struct run_options),
};

static const struct config_table run_table = {
    .command = "backup run",
    .synopsis =
        "Backs up a running cluster: its keys, request records, users and settings. The first run "
        "copies everything. A later run to the same place adds only the changes, provided that the "
        "cluster still has their history. An interrupted run goes on where it stopped. With "
        "--continuous, every moment after the first copy can be restored. After Ctrl-C or SIGTERM, "
        "it has 20 seconds to store the last changes.",
    .examples =
        "  flotilla backup run --to /mnt/backups/ledger\n"
        "  flotilla backup run --to /mnt/backups/ledger --keep-history --rate-limit 20MiB\n"
        "  flotilla backup run --to s3://backups/ledger --share\n"
        "  flotilla backup run --to s3://backups/ledger --continuous --key-file backup.key\n",
    TABLE_OPTIONS(run_options),
};

struct run {
    struct job *job;
    const struct run_options *options;
    const struct backup_archive *archive;
    struct backup_agent *agent;
    struct backup_pruner pruner;
    struct progress progress;
    uint64_t told_ts; /* the last moment that was printed */
    bool told_new, told_gap, told_continues, told_of_others, told_warnings, told_of_continuous;
    uint64_t well_us; /* when the cluster last gave no trouble */
    bool is_stopping;
};

static const char *kind_of(const struct run *run, const struct backup_agent_report *report) {
    if (run->options->continuous) return "continuous";
    return report->took_base || run->options->share ? "full" : "incremental";
}

static void print_moment(struct run *run, const struct backup_agent_report *report) {
    struct utc_text time = moment_format(report->moment_ts);
    struct buf version = {0};
    buf_printf(&version, "%" PRIu64, report->moment_ts);
    if (run->options->json) {
        cJSON *line = cJSON_CreateObject();
        json_add_text(line, "kind", kind_of(run, report));
        json_add_text(line, "time", time.text);
        json_add_text(line, "version", buf_text(&version));
        json_add_u64(line, "rows", report->rows);
        json_add_u64(line, "row_bytes", report->row_bytes);
        json_add_u64(line, "stored_bytes", report->stored_bytes);
        common_print_json_take(line);
    } else {
        printf("%s backup: restorable to %s (version %s); %s stored\n", kind_of(run, report),
               time.text, buf_text(&version), size_format(report->stored_bytes).text);
    }
    (void)fflush(stdout); /* a reader who has left must not end the backup */
    buf_done(&version);
    run->told_ts = report->moment_ts;
}

static void tell_findings(struct run *run, const struct backup_agent_report *report) {
    if (report->awaits_continuous && !run->told_of_continuous)
        job_inform(run_table.command,
                   "waiting for the next moment of the continuous backup to this "
                   "target; if that has crashed, --take-over spares the wait");
    run->told_of_continuous |= report->awaits_continuous;
    if (!report->warnings || run->told_warnings) return;
    run->told_warnings = true;
    for (const char *line = report->warnings; *line; line += strcspn(line, "\n") + 1)
        common_complain_text(run_table.command, "%.*s", (int)strcspn(line, "\n"), line);
}

static void tell_news(struct run *run, const struct backup_agent_report *report) {
    tell_findings(run, report);
    if (report->continues && !run->told_continues)
        job_inform(run_table.command, "continuing the full copy that another run began");
    if (report->awaits_others && !run->told_of_others)
        job_inform(run_table.command,
                   "waiting for the other processes; it takes over their ranges if they "
                   "store nothing for three intervals");
    run->told_continues = report->continues;
    run->told_of_others |= report->awaits_others;
    if (backup_archive_is_new(run->archive) && !run->told_new && !report->continues)
        job_inform(run_table.command, "beginning a new backup, because %s holds none",
                   run->options->job.url);
    run->told_new = backup_archive_is_new(run->archive);
    if (report->history_ts && !run->told_gap)
        common_complain_text(run_table.command,
                             "an unsafe recovery has broken the cluster's history, so all keys are "
                             "copied again; the moments that were restorable stay so");
    else if (report->gap_ts && !run->told_gap && !report->continues)
        common_complain_text(run_table.command,
                             "the cluster no longer has the history after %s, so all keys are "
                             "copied again, and the moments in between cannot be restored%s",
                             moment_format(report->gap_ts).text,
                             run->options->continuous || run->options->keep_history
                                 ? ""
                                 : "; for incremental backups, use --keep-history");
    run->told_gap = report->gap_ts || report->history_ts;
    job_warn_of_retry(run->job, report->trouble);
    run->progress.rows = report->rows;
    run->progress.bytes = report->row_bytes;
    run->progress.parts = report->spans_done;
    run->progress.total_parts = report->span_count;
    if (!report->moment_ts && !report->awaits_others && !report->awaits_continuous)
        progress_show(&run->progress);
    if (report->moment_ts == run->told_ts) return;
    if (!run->told_ts) progress_finish(&run->progress);
    if (!run->told_ts || run->options->json || report->over) print_moment(run, report);
}

static bool gives_up(struct run *run, const struct backup_agent_report *report, uint64_t now_us) {
    if (!report->trouble) run->well_us = now_us;
    if (job_is_out_of_time(run->job, report->rows))
        buf_printf(&run->job->error, "stopped before everything was stored");
    else if (now_us - run->well_us > run->job->patience_us)
        buf_printf(&run->job->error, "%s", report->trouble);
    else
        return false;
    buf_printf(&run->job->error, "; run the command again to go on");
    return true;
}

static uint64_t tick(void *ctx, uint64_t now_us) {
    struct run *run = ctx;
    if (run->job->signals > 0 && !run->is_stopping) {
        run->is_stopping = true;
        backup_agent_stop(run->agent);
        if (job_target_is_failing(run->job)) job_tell_of_wait(run->job, "for the target");
    }
    uint64_t due_us = backup_agent_tick(run->agent, now_us);
    struct backup_agent_report report = backup_agent_report(run->agent);
    tell_news(run, &report);
    if (report.over || gives_up(run, &report, now_us)) return JOB_DONE;
    if (run->is_stopping) return due_us;
    return min_u64(due_us, keep_for_tick(&run->pruner, report.moment_ts, now_us));
}

static int conclude(const struct run *run) {
    struct backup_agent_report report = backup_agent_report(run->agent);
    if (!report.over) return CMD_FAILED;
    if (report.status == STATUS_OK) return CMD_OK;
    buf_printf(&run->job->error, "%s", report.error);
    return report.denied ? CMD_DENIED : CMD_FAILED;
}

static uint64_t place_of(const char *location) {
    struct backup_url url;
    struct buf name = {0};
    ASSERT(backup_url_parse(location, &url) == NULL); /* the target is open */
    backup_url_name(&url, &name);
    const uint64_t place = checksum64(slice_from_buf(&name)) | 1U;
    buf_done(&name);
    return place;
}

/* Returns an exit code, or COMMON_GO_ON if the cluster has begun a new history. */
static int copy_history(struct job *job, const struct run_options *options) {
    const struct backup_agent_config config = {.router = job->router,
                                               .control = job->control,
                                               .archive = job_archive_new(job),
                                               .place = place_of(options->job.url),
                                               .accepts_loss = options->accept_loss,
                                               .takes_over = options->take_over,
                                               .continuous = options->continuous,
                                               .full = options->full || options->share,
                                               .shares = options->share,
                                               .keeps_history = options->keep_history,
                                               .bytes_per_s = options->rate_limit,
                                               .cut_us = options->interval_ms * 1000,
                                               .base_age_ms = options->base_every_s * 1000};
    struct run run = {.job = job,
                      .options = options,
                      .archive = config.archive,
                      .agent = backup_agent_new(&config)};
    run.pruner = keep_for_pruner(job, options->keep_ms, options->base_every_s);
    progress_init(&run.progress, "copied");
    job_run(job, tick, &run);
    backup_archive_free(run.pruner.archive);
    bool goes_on = backup_agent_report(run.agent).broken && job->signals == 0;
    int exit_code = goes_on ? COMMON_GO_ON : conclude(&run);
    const bool is_replaced = backup_agent_report(run.agent).is_replaced;
    backup_agent_free(run.agent);
    backup_archive_free(config.archive);
    if (is_replaced) standby_step_down(job);
    return exit_code;
}

static bool read_keep_for(struct run_options *options, struct buf *error) {
    if (!keep_for_parse(options->keep_for, &options->keep_ms))
        buf_printf(error, "--keep-for '%s' must be " KEEP_FOR_HELP, options->keep_for);
    else if (options->keep_ms > 0 && !options->continuous)
        buf_printf(error, "--keep-for needs --continuous; for single runs, see `flotilla backup "
                          "prune --help`");
    else if (options->keep_ms > 0 &&
             options->keep_ms < min_u64(KEEP_FOR_PLAUSIBLE_MS, options->base_every_s * 1000))
        buf_printf(error, "--keep-for must be at least 1h, or --full-every if that is less; m "
                          "stands for minutes");
    else
        return true;
    return false;
}

/* Leaves `path` empty unless the target is a directory that does not exist yet. */
static void find_new_directory(const char *target, struct buf *path) {
    struct backup_url url;
    if (backup_url_parse(target, &url) || url.kind != BACKUP_URL_DIRECTORY) return;
    buf_assign(path, url.path);
    if (access(buf_text(path), F_OK) == 0) buf_clear(path);
}

static int back_up(struct job *job, void *values) {
    struct run_options *options = values;
    if (!read_keep_for(options, &job->error)) return CMD_USAGE;
    if (options->share && options->continuous) {
        buf_printf(&job->error, "--share takes one full copy; leave out --continuous, and start a "
                                "continuous backup afterwards");
        return CMD_USAGE;
    }
    if (options->continuous) job->patience_us = UINT64_MAX;
    if (options->continuous && log_output_start(&job->error) != STATUS_OK) return CMD_FAILED;
    int exit_code = job_connect(job);
    if (exit_code != CMD_OK) return exit_code;
    struct buf created = {0};
    find_new_directory(options->job.url, &created);
    exit_code = job_open_target(job, true);
    if (exit_code == CMD_OK) {
        do
            exit_code = copy_history(job, options);
        while (exit_code == COMMON_GO_ON);
    }
    /* A backup that is moved back would land inside it. One that has files stays. */
    if (exit_code != CMD_OK && created.len > 0 && !options->share) (void)rmdir(buf_text(&created));
    buf_done(&created);
    return exit_code;
}

static int run_command(const struct command_args *args) {
    struct run_options options = {0};
    job_ignore_hangups();
    return job_main(args, &options, &options.job, back_up);
}

const struct command command_backup_run = {
    .name = "run",
    .help = "back up a running cluster, once or continuously",
    .run = run_command,
    .table = &run_table,
};
