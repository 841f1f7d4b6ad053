/* `flotilla standby switch`: a primary's switch on real ports, and what it tells the user. */
#include "backup/standby/switch.h"

#include <inttypes.h>
#include <stdio.h>

#include "cmd/backup/job.h"
#include "cmd/backup/moment.h"
#include "cmd/backup/upkeep.h"

#define QUIET_US 15000000U /* more than a backup's default interval */

struct switch_options {
    struct job_options job;
    bool cancel, force, json;
    uint64_t retry_for_s;
};

#define OPTION(...) OPTION_OF(struct switch_options, __VA_ARGS__)

static const struct config_option switch_options[] = {
    JOB_OPTIONAL_TARGET_OPTIONS(struct switch_options),
    OPTION("cancel", CONFIG_BOOL, cancel, "false", "", 0, 0,
           "serve clients again, unless a promotion has closed the backup"),
    OPTION("force", CONFIG_BOOL, force, "false", "", 0, 0,
           "with --cancel and without --from: the backup is lost, and you know that no standby has "
           "been promoted"),
    OPTION("retry-for", CONFIG_U64, retry_for_s, "300", "s", 1, 86400,
           "give up when the backup stands still, or the cluster fails, for this long"),
    OPTION("json", CONFIG_BOOL, json, "false", "", 0, 0, "print the result as JSON"),
    JOB_CLUSTER_OPTIONS(struct switch_options),
};

static const struct config_table switch_table = {
    .command = "standby switch",
    .synopsis = "Begins a planned switch at the primary. The cluster refuses clients from then on, "
                "also after a restart, and ends no lease or hold. The command returns when the "
                "continuous backup has the cluster's last write. Then run `standby promote "
                "--planned` at the standby. An interrupted switch goes on when you run it again.",
    .examples =
        "  flotilla standby switch --from s3://backups/ledger --placement east1:7001\n"
        "  flotilla standby switch --from s3://backups/ledger --placement east1:7001 --cancel\n",
    TABLE_OPTIONS(switch_options),
};

struct run {
    struct job *job;
    struct backup_switch *switching;
    uint64_t well_us; /* when it last neither waited for the backup nor had trouble */
    const char *trouble;
};

static uint64_t tick(void *ctx, uint64_t now_us) {
    struct run *run = ctx;
    const uint64_t due_us = backup_switch_tick(run->switching, now_us);
    const struct backup_switch_report report = backup_switch_report(run->switching);
    if (!report.trouble && !report.awaits_backup) run->well_us = now_us;
    if (report.awaits_backup && !run->trouble)
        common_complain_text(run->job->command, "waiting for the backup's next moment");
    run->trouble = report.awaits_backup ? "the backup stands still, as if no `flotilla backup run "
                                          "--continuous` were writing to it"
                                        : report.trouble;
    job_warn_of_retry(run->job, now_us - run->well_us > QUIET_US ? run->trouble : report.trouble);
    const bool gives_up = run->job->signals > 0 || now_us - run->well_us > run->job->patience_us;
    return report.over || gives_up ? JOB_DONE : due_us;
}

static void print_result(const struct switch_options *options,
                         const struct backup_switch_report *report) {
    if (options->json) {
        cJSON *object = json_object();
        json_add_text(object, "role",
                      cluster_role_name(options->cancel ? CLUSTER_PRIMARY : CLUSTER_DEMOTED));
        upkeep_add_moment(object, "last", report->last_ts);
        common_print_json_take(object);
    } else if (options->cancel) {
        puts(report->was_needless
                 ? "no switch is under way"
                 : "the switch is cancelled, and the cluster serves clients again");
        if (options->force) puts("run --cancel again with --from as soon as the backup is back");
    } else {
        printf("the cluster refuses clients, and the backup has its last write, as of %s (version "
               "%" PRIu64 ")\nnow run `flotilla standby promote --planned` at the standby\n",
               moment_format(report->last_ts).text, report->last_ts);
    }
}

static const char *remains_of(const struct switch_options *options,
                              const struct backup_switch_report *report) {
    if (report->status == STATUS_LOCKED) return ". Empty this cluster, and let it follow that one";
    if (report->is_demoted) return ". The cluster refuses clients until its switch is cancelled";
    return report->over || options->cancel ? "" : ". The cluster still serves clients";
}

static int run_switch(struct job *job, const struct switch_options *options) {
    const struct backup_switch_config config = {.control = job->control,
                                                .archive =
                                                    job->objects ? job_archive_new(job) : NULL,
                                                .cancels = options->cancel};
    struct run run = {job, backup_switch_new(&config), rpc_loop_now_us(job->loop)};
    job_run(job, tick, &run);
    const struct backup_switch_report report = backup_switch_report(run.switching);
    const char *stopped = job->signals > 0 ? "interrupted" : run.trouble;
    if (report.over && report.status == STATUS_OK)
        print_result(options, &report);
    else
        buf_printf(&job->error, "%s%s", report.over ? report.error : stopped,
                   remains_of(options, &report));
    backup_switch_free(run.switching);
    if (config.archive) backup_archive_free(config.archive);
    return job->error.len > 0 ? CMD_FAILED : CMD_OK;
}

static int switch_over(struct job *job, void *values) {
    const struct switch_options *options = values;
    const bool has_target = options->job.url[0] != 0;
    job->patience_us = options->retry_for_s * 1000000;
    if (options->force ? !options->cancel || has_target : !has_target) {
        buf_printf(&job->error, options->force ? "--force goes with --cancel, and without --from"
                                               : "give the backup's location with --from");
        return CMD_USAGE;
    }
    int exit_code = has_target ? job_open_target(job, false) : CMD_OK;
    if (exit_code == CMD_OK) exit_code = job_connect(job);
    return exit_code == CMD_OK ? run_switch(job, options) : exit_code;
}

static int cmd_switch(const struct command_args *args) {
    struct switch_options options = {0};
    return job_main(args, &options, &options.job, switch_over);
}

const struct command command_standby_switch = {
    .name = "switch",
    .help = "make a primary hand over to its standby, or cancel that",
    .run = cmd_switch,
    .table = &switch_table,
};
