/* `flotilla standby follow` and `promote`: the standby on real ports, and what it tells the user.
 */
#include "backup/standby/standby.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/prng.h"
#include "base/telemetry/log_output.h"
#include "cmd/backup/job.h"
#include "cmd/backup/moment.h"
#include "cmd/backup/restore_progress.h"
#include "cmd/backup/scratch.h"
#include "cmd/backup/upkeep.h"

#define FORCE_ADVICE                                                                               \
    "If the backup is lost or damaged for good, let `standby follow` apply what it can, and then " \
    "promote with --force instead of --from"

struct standby_options {
    struct job_options job;
    char *temp_dir;
    bool promotes, planned, force, json;
    uint64_t retry_for_s;
};

#define OPTION(...) OPTION_OF(struct standby_options, __VA_ARGS__)
#define TEMP_DIR_OPTION                                     \
    OPTION("temp-dir", CONFIG_PATH, temp_dir, "", "", 0, 0, \
           "merge a long chain of increments here instead of in TMPDIR or /var/tmp")

static const struct config_option follow_options[] = {
    JOB_TARGET_OPTIONS(struct standby_options, "from"),
    TEMP_DIR_OPTION,
    OPTION("json", CONFIG_BOOL, json, "false", "", 0, 0,
           "print a line of JSON for each new moment"),
    JOB_CLUSTER_OPTIONS(struct standby_options),
};

static const struct config_table follow_table = {
    .command = "standby follow",
    .synopsis =
        "Restores a continuous backup into a new cluster, and then applies its changes as "
        "they appear. The cluster serves reads, and refuses writes until it is promoted. "
        "Run the command again after any interruption, and it goes on. It exits with 0 when "
        "the cluster is promoted, and with 1 if the backup does not let it go on.",
    .examples = "  flotilla standby follow --from s3://backups/ledger --placement west1:7001\n",
    TABLE_OPTIONS(follow_options),
};

static const struct config_option promote_options[] = {
    JOB_OPTIONAL_TARGET_OPTIONS(struct standby_options),
    OPTION("planned", CONFIG_BOOL, planned, "false", "", 0, 0,
           "change nothing unless the primary has finished `standby switch`"),
    OPTION("force", CONFIG_BOOL, force, "false", "", 0, 0,
           "in place of --from, if the backup is lost or damaged: open at the last whole moment"),
    TEMP_DIR_OPTION,
    OPTION("retry-for", CONFIG_U64, retry_for_s, "300", "s", 1, 86400,
           "give up when the backup's location or the cluster fails for this long"),
    OPTION("json", CONFIG_BOOL, json, "false", "", 0, 0, "print the result as JSON"),
    JOB_CLUSTER_OPTIONS(struct standby_options),
};

static const struct config_table promote_table = {
    .command = "standby promote",
    .synopsis =
        "Makes a standby the primary. It closes the backup, so that no agent can add to it, "
        "applies all that is there, and opens the cluster for writes. Unless the old primary "
        "has switched over, make sure first that its clients cannot reach it. An "
        "interrupted promotion goes on when you run it again.",
    .examples =
        "  flotilla standby promote --from s3://backups/ledger --placement west1:7001 --planned\n"
        "  flotilla standby promote --from s3://backups/ledger --placement west1:7001\n"
        "  flotilla standby promote --force --placement west1:7001\n",
    TABLE_OPTIONS(promote_options),
};

struct run {
    struct job *job;
    const struct standby_options *options;
    struct backup_standby *standby;
    struct restore_progress progress;
    bool told_of_waiting, told_of_undoing, is_copying;
    uint64_t told_ts;
    uint64_t well_us, well_rows; /* when the cluster last took rows, or gave no trouble */
};

static void print_moment(const struct run *run, const struct backup_standby_report *report) {
    if (run->options->json) {
        cJSON *object = json_object();
        upkeep_add_moment(object, "moment", report->moment_ts);
        json_add_u64(object, "rows", report->rows);
        json_add_u64(object, "row_bytes", report->row_bytes);
        if (run->options->promotes) json_add_bool(object, "planned", report->is_planned);
        common_print_json_take(object);
    } else {
        printf("%s %s (version %" PRIu64 ")\n",
               run->options->promotes ? "promoted; the cluster is open, as of" : "following, from",
               moment_format(report->moment_ts).text, report->moment_ts);
    }
    (void)fflush(stdout); /* the standby does not depend on a reader */
}

static void tell_news(struct run *run, const struct backup_standby_report *report) {
    const char *command = run->job->command;
    if (report->awaits_backup && !run->told_of_waiting)
        common_complain_text(command, "waiting until %s holds a whole copy", run->options->job.url);
    if (report->is_undoing && !run->told_of_undoing)
        common_complain_text(command, "removing half an increment, which reads all keys");
    run->told_of_waiting |= report->awaits_backup;
    run->told_of_undoing |= report->is_undoing;
    if (report->is_copying || run->is_copying) restore_progress_show(&run->progress, &report->copy);
    if (run->is_copying && !report->is_copying && report->copy.status == STATUS_OK)
        progress_finish(&run->progress.importing);
    run->is_copying = report->is_copying;
    job_warn_of_retry(run->job, report->trouble);
    if (run->options->promotes || !report->is_following || report->moment_ts == run->told_ts)
        return;
    if (!run->told_ts || run->options->json) print_moment(run, report);
    run->told_ts = report->moment_ts;
}

static uint64_t tick(void *ctx, uint64_t now_us) {
    struct run *run = ctx;
    const uint64_t due_us = backup_standby_tick(run->standby, now_us);
    const struct backup_standby_report report = backup_standby_report(run->standby);
    tell_news(run, &report);
    if (!report.trouble || report.rows > run->well_rows) run->well_us = now_us;
    run->well_rows = report.rows;
    const bool gives_up =
        run->options->promotes && now_us - run->well_us > run->options->retry_for_s * 1000000;
    return report.over || gives_up || run->job->signals > 0 ? JOB_DONE : due_us;
}

static int conclude_following(const struct run *run, const struct backup_standby_report *report) {
    if (report->over && report->status == STATUS_OK)
        common_complain_text(
            run->job->command, "the cluster %s",
            report->was_promoted
                ? "was promoted, and follows no more"
                : "is being promoted; if `standby promote` has stopped, run that again");
    if (report->status == STATUS_OK) return CMD_OK;
    buf_printf(&run->job->error, "%s", report->error);
    if (report->has_stopped)
        buf_printf(&run->job->error,
                   ". The standby stays at %s. Run the command again once that is mended, or "
                   "follow with an emptied cluster",
                   moment_format(report->moment_ts).text);
    return CMD_FAILED;
}

static int conclude_promotion(const struct run *run, const struct backup_standby_report *report) {
    struct job *job = run->job;
    if (!report->over) {
        buf_printf(&job->error, "%s; run the command again to go on",
                   job->signals > 0 ? "interrupted" : report->trouble);
    } else if (report->status != STATUS_OK) {
        buf_printf(&job->error, "%s", report->error);
        if (report->has_stopped)
            buf_printf(&job->error,
                       ". The backup is closed, and the standby is at %s. Run the command again "
                       "once that is mended, or open there with --force instead of --from",
                       moment_format(report->moment_ts).text);
        else if (report->moment_ts && !run->options->planned && !run->options->force &&
                 report->status != STATUS_LOCKED && report->status != STATUS_MISMATCH)
            buf_printf(&job->error, ". %s", FORCE_ADVICE);
    } else {
        if (report->was_promoted) common_complain_text(job->command, "it was promoted before");
        print_moment(run, report);
        if (!run->options->json)
            puts(report->is_planned ? "it has every write that the old primary acknowledged"
                                    : "later writes of the old primary are lost; clients may send "
                                      "them again under the same ids");
        if (run->options->force && !report->was_promoted)
            common_complain_text(job->command, "the backup is not closed, so nothing keeps the old "
                                               "primary from serving; keep it stopped");
    }
    return job->error.len > 0 ? CMD_FAILED : CMD_OK;
}

static int run_standby(struct job *job, const struct standby_options *options) {
    struct scratch_file scratch;
    scratch_file_init(&scratch, options->temp_dir);
    struct backup_standby_config config = {
        .restore = {.router = job->router,
                    .control = job->control,
                    .archive = job->objects ? job_archive_new(job) : NULL,
                    .scratch = &scratch.port},
        .promotes = options->promotes,
        .needs_switch = options->planned};
    for (size_t i = 0; i < sizeof config.restore.entropy / sizeof config.restore.entropy[0]; i++)
        config.restore.entropy[i] = prng_seed_from_system();
    struct run run = {job, options, backup_standby_new(&config)};
    restore_progress_init(&run.progress, job->command, false);
    job_run(job, tick, &run);
    const struct backup_standby_report report = backup_standby_report(run.standby);
    const int exit_code =
        (options->promotes ? conclude_promotion : conclude_following)(&run, &report);
    backup_standby_free(run.standby);
    if (config.restore.archive) backup_archive_free(config.restore.archive);
    return report.denied ? CMD_DENIED : exit_code;
}

static int follow(struct job *job, void *values) {
    job->passes_damage = true;
    job->patience_us = UINT64_MAX;
    if (log_output_start(&job->error) != STATUS_OK) return CMD_FAILED;
    int exit_code = job_open_target(job, false);
    if (exit_code == CMD_OK) exit_code = job_connect(job);
    return exit_code == CMD_OK ? run_standby(job, values) : exit_code;
}

static int promote(struct job *job, void *values) {
    struct standby_options *options = values;
    options->promotes = job->passes_damage = true;
    job->patience_us = options->retry_for_s * 1000000;
    if (options->force ? options->planned || options->job.url[0] : !options->job.url[0]) {
        buf_printf(&job->error,
                   "give either the backup's location with --from, or --force alone. %s",
                   FORCE_ADVICE);
        return CMD_USAGE;
    }
    int exit_code = options->force ? CMD_OK : job_open_target(job, false);
    if (exit_code != CMD_OK) buf_printf(&job->error, ". %s", FORCE_ADVICE);
    if (exit_code == CMD_OK) exit_code = job_connect(job);
    return exit_code == CMD_OK ? run_standby(job, options) : exit_code;
}

static int cmd_follow(const struct command_args *args) {
    struct standby_options options = {0};
    return job_main(args, &options, &options.job, follow);
}

static int cmd_promote(const struct command_args *args) {
    struct standby_options options = {0};
    return job_main(args, &options, &options.job, promote);
}

static const struct command command_follow = {.name = "follow",
                                              .help = "keep a cluster up to date with a backup",
                                              .run = cmd_follow,
                                              .table = &follow_table};
static const struct command command_promote = {.name = "promote",
                                               .help = "make a standby the primary",
                                               .run = cmd_promote,
                                               .table = &promote_table};
static const struct command *const standby_parts[] = {&command_follow, &command_standby_switch,
                                                      &command_promote, NULL};

const struct command command_standby = {
    .name = "standby", .help = "run a second cluster that can take over", .parts = standby_parts};
