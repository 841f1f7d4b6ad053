/* `flotilla standby`: following, switching and promoting on real ports, and what they tell the
 * user. */
#include "cmd/backup/standby.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/telemetry/log_output.h"
#include "cmd/backup/restore_progress.h"
#include "cmd/backup/standby_advice.h"
#include "cmd/backup/upkeep.h"
#include "cmd/moment.h"
#include "layers/backup/agent/agent.h"

#define QUIET_US (BACKUP_AGENT_REST_US_MAX + 5000000U)

struct options {
    struct job_options job;
    enum backup_task task;
    bool planned, cancel, force, drill, replace_primary, abandon_feeds, json;
    char *successor;
};

#define FLAG(name, help) \
    OPTION_OF(struct options, #name, CONFIG_BOOL, name, "false", "", 0, 0, help)
#define CONSENT(name, field, help) \
    OPTION_OF(struct options, name, CONFIG_BOOL, field, "false", "", 0, 0, help, .flag_only = true)

static const struct config_option follow_options[] = {
    JOB_TARGET_OPTIONS(struct options, "from"),
    JOB_TEMP_DIR_OPTION(struct options),
    FLAG(json, "print a line of JSON for each new moment"),
    JOB_CLUSTER_OPTIONS(struct options),
};

static const struct config_table follow_table = {
    .command = "standby follow",
    .synopsis = "Closes a new cluster, restores a continuous backup into it, and then applies its "
                "changes as they appear. The cluster serves reads, and refuses writes until it is "
                "promoted. "
                "Run the command again after any interruption, and it goes on. It exits with 0 at "
                "a signal or a promotion, and with 1 if the backup does not let it go on. A second "
                "follower waits as a spare.",
    .examples = "  flotilla standby follow --from s3://backups/ledger --placement west1:7001\n",
    TABLE_OPTIONS(follow_options),
};

static const struct config_option switch_options[] = {
    JOB_OPTIONAL_TARGET_OPTIONS(struct options),
    FLAG(cancel,
         "serve clients again; if a promotion has closed the backup, close the cluster instead"),
    CONSENT("force", force,
            "with --cancel and without --from: you know that no standby is open, or will be"),
    CONSENT("abandon-feeds", abandon_feeds,
            "switch although some feeds are too far behind to go on at the standby"),
    JOB_RETRY_OPTION(struct options,
                     "give up when the backup stands still, or the cluster fails, for this long"),
    FLAG(json, "print the result as JSON"),
    JOB_CLUSTER_OPTIONS(struct options),
};

static const struct config_table switch_table = {
    .command = "standby switch",
    .synopsis =
        "Begins a planned switch at the primary, provided that a standby follows, has nearly "
        "caught up, and has the history that each feed needs. The cluster refuses clients from "
        "then on, also after a restart, and ends no lease or hold. The command returns when the "
        "continuous backup has the cluster's last write. Then run `standby promote --planned` at "
        "the standby. An interrupted switch goes on when you run it again. If a standby has been "
        "promoted already, it closes the cluster, and says which writes the new primary lacks.",
    .examples =
        "  flotilla standby switch --from s3://backups/ledger --placement east1:7001\n"
        "  flotilla standby switch --from s3://backups/ledger --placement east1:7001 --cancel\n",
    TABLE_OPTIONS(switch_options),
};

static const struct config_option promote_options[] = {
    JOB_OPTIONAL_TARGET_OPTIONS(struct options),
    FLAG(planned, "change nothing unless the primary has finished `standby switch`"),
    CONSENT("force", force,
            "in place of --from, if the backup is lost or damaged: open at the last whole moment"),
    FLAG(drill, "open this cluster for tests, and leave the backup and the primary alone; --from "
                "is optional"),
    CONSENT("replace-primary", replace_primary,
            "close the primary even if it is alive, and do not wait to see whether it is"),
    JOB_TEMP_DIR_OPTION(struct options),
    JOB_RETRY_OPTION(struct options,
                     "give up when the backup's location or the cluster fails for this long"),
    FLAG(json, "print the result as JSON"),
    JOB_CLUSTER_OPTIONS(struct options),
};

static const struct config_table promote_table = {
    .command = "standby promote",
    .synopsis =
        "Makes a standby the primary. It catches up, closes the backup so that no agent can add to "
        "it, applies the rest, and opens the cluster for writes. Unless the old primary "
        "has switched over, make sure first that its clients cannot reach it. If the backup still "
        "advances, the primary is alive, and the command needs --replace-primary. An "
        "interrupted promotion goes on when you run it again.",
    .examples =
        "  flotilla standby promote --from s3://backups/ledger --placement west1:7001 --planned\n"
        "  flotilla standby promote --from s3://backups/ledger --placement west1:7001\n"
        "  flotilla standby promote --force --placement west1:7001\n"
        "  flotilla standby promote --drill --placement staging1:7001\n",
    TABLE_OPTIONS(promote_options),
};

static const struct config_option close_options[] = {
    OPTION_OF(struct options, "successor", CONFIG_TEXT, successor, "", "", 0, 0,
              "the id of the new primary, as its promotion or `admin status` prints it"),
    JOB_RETRY_OPTION(struct options, "give up when the cluster fails for this long"),
    FLAG(json, "print the result as JSON"),
    JOB_CLUSTER_OPTIONS(struct options),
};

static const struct config_table close_table = {
    .command = "standby close",
    .synopsis = "Closes an old primary after `standby promote --force`, which does not notify it. "
                "It refuses clients from then on, and names the new primary. It keeps its data, so "
                "that `standby lost-writes` can list what the new primary lacks. `standby switch "
                "--cancel --force` opens it again. Both need the permission admin.",
    .examples = "  flotilla standby close --successor 5f3a9c0e71b2d846 --placement east1:7001\n",
    TABLE_OPTIONS(close_options),
};

struct run {
    struct job *job;
    const struct options *options;
    struct backup_standby *standby;
    struct backup_standby_report report; /* of the last tick */
    struct restore_progress progress;
    const char *trouble;
    uint64_t well_us; /* when it last had no trouble, or the cluster took rows */
    uint64_t told_ts;
};

/* ---- while it runs ---- */

static void add_promotion(cJSON *object, const struct run *run) {
    const struct backup_standby_report *report = &run->report;
    char id[24];
    (void)snprintf(id, sizeof id, "%016" PRIx64, report->cluster_id); /* it fits */
    json_add_bool(object, "planned", report->role.is_planned);
    json_add_bool(object, "drill", run->options->drill);
    json_add_text(object, "cluster_id", id);
}

static void print_moment(const struct run *run, const char *text) {
    const struct backup_standby_report *report = &run->report;
    if (run->options->json) {
        cJSON *object = json_object();
        upkeep_add_moment(object, "moment", report->role.moment_ts);
        json_add_u64(object, "rows", report->own.keys);
        json_add_u64(object, "row_bytes", report->own.row_bytes);
        if (run->options->task == BACKUP_PROMOTE) add_promotion(object, run);
        common_print_json_take(object);
    } else {
        printf("%s %s (version %" PRIu64 ")\n", text, moment_format(report->role.moment_ts).text,
               report->role.moment_ts);
    }
    (void)fflush(stdout); /* the standby does not depend on a reader */
}

static void tell_progress(struct run *run, enum backup_activity before) {
    static const char *const texts[] = {
        [BACKUP_SPARE] = "another follower is at work; waiting to take over when it stops",
        [BACKUP_AWAITS_COPY] = "waiting until the backup holds a whole copy",
        [BACKUP_AWAITS_MOMENT] = "waiting for the backup's next moment",
        [BACKUP_AWAITS_STANDBY] = "waiting for a standby to reach it",
        [BACKUP_UNDOING] = "removing half an increment, which reads all keys"};
    const struct backup_standby_report *report = &run->report;
    const enum backup_activity now = report->activity;
    if (now != before && texts[now]) job_inform(run->job->command, "%s", texts[now]);
    if (now == BACKUP_COPYING || before == BACKUP_COPYING)
        restore_progress_show(&run->progress, &report->copy);
    if (before == BACKUP_COPYING && now != before && report->copy.status == STATUS_OK)
        progress_finish(&run->progress.importing);
    if (now == BACKUP_SPARE) run->told_ts = 0;
    if (run->options->task != BACKUP_FOLLOW || now != BACKUP_FOLLOWING) return;
    if (!run->told_ts || (run->options->json && report->role.moment_ts > run->told_ts))
        print_moment(run, "following, from");
    run->told_ts = report->role.moment_ts;
}

static void tell_of_primary(const struct run *run, const struct backup_standby_report *before) {
    const struct backup_standby_report *report = &run->report;
    if (report->observation_us != before->observation_us)
        job_inform(run->job->command,
                   "waiting up to %.0f s to see whether the backup still advances; "
                   "--replace-primary skips this",
                   (double)report->observation_us / 1e6);
}

static uint64_t tick(void *ctx, uint64_t now_us) {
    struct run *run = ctx;
    const struct backup_standby_report before = run->report;
    const struct backup_restore_report *own = &run->report.own;
    const uint64_t due_us = backup_standby_tick(run->standby, now_us);
    run->report = backup_standby_report(run->standby);
    tell_progress(run, before.activity);
    tell_of_primary(run, &before);
    run->trouble = own->trouble;
    if (run->report.activity == BACKUP_AWAITS_MOMENT)
        run->trouble = "the backup stands still, as if no `flotilla backup run --continuous` were "
                       "writing to it";
    if (!run->trouble || own->keys > before.own.keys) run->well_us = now_us;
    job_warn_of_retry(run->job, now_us - run->well_us > QUIET_US ? run->trouble : own->trouble);
    const bool gives_up = run->job->signals > 0 || now_us - run->well_us > run->job->patience_us;
    return own->over || gives_up ? JOB_DONE : due_us;
}

/* ---- its end ---- */

static void print_what_is_kept(const struct run *run) {
    const struct backup_standby_report *report = &run->report;
    if (!report->role.is_planned)
        puts("later writes of the old primary are lost; clients may send them again under the "
             "same ids");
    else
        printf("it has every write that the old primary acknowledged%s\n",
               run->options->planned ? "" : ", unless its switch was cancelled with --force");
    if (report->was_promoted) return;
    puts(report->continues_history
             ? "watches go on here; so does each feed that the switch has not named, once you run "
               "it with this cluster's --placement"
             : "watches must read their keys again, and feeds must be replaced");
    puts("now back up this cluster: its data to a new location, and its placement");
}

static void print_drill(const struct run *run) {
    print_moment(run, "promoted for a drill; the cluster is open, as of");
    if (run->options->json) return;
    puts("it has left the pair, whose clients avoid it; the primary and its backup are untouched\n"
         "it can no longer take over; to make it a standby again, empty it and set it up anew");
}

static void print_promotion(const struct run *run) {
    const char *command = run->job->command;
    if (run->report.was_promoted) job_inform(command, "it was promoted before");
    if (run->options->drill) {
        print_drill(run);
        return;
    }
    print_moment(run, "promoted; the cluster is open, as of");
    if (!run->options->json) print_what_is_kept(run);
    if (!run->options->force || run->report.was_promoted) return;
    struct buf warning = {0};
    buf_printf(&warning,
               "--force does not close the backup, or ask it whether another standby is promoted; "
               "keep all other clusters stopped. If the old primary returns, close it with "
               "`flotilla standby close --successor %016" PRIx64 "` and its own --placement",
               run->report.cluster_id);
    common_complain(command, &warning);
    buf_done(&warning);
}

static void warn_of_feeds(const struct run *run) {
    if (!run->report.stranded_feeds) return;
    struct buf warning = {0};
    buf_printf(&warning,
               "these feeds cannot go on at the standby, and must begin again with --scan: %s",
               run->report.stranded_feeds);
    common_complain(run->job->command, &warning);
    buf_done(&warning);
}

static void print_reopening(const struct backup_standby_report *report) {
    puts("if a standby is open, the two now take different writes");
    if (report->overrides)
        puts("that promotion will not close this cluster again; back it up to a new location");
    else
        puts("run --cancel again with --from as soon as a lost backup is back. If a promotion has "
             "closed that backup, this closes the cluster, as the backup's next run would; then "
             "reopen it once more, and back it up to a new location");
}

static void print_switch(const struct options *options,
                         const struct backup_standby_report *report) {
    if (options->json) {
        cJSON *object = json_object();
        json_add_text(object, "role", cluster_role_name(report->role.role));
        upkeep_add_moment(object, "last", report->last_ts);
        json_add_bool(object, "replaced", report->successor != 0);
        common_print_json_take(object);
    } else if (report->has_reopened) {
        puts("the cluster awaits no copy any more, and serves clients; stop its follower, if any");
    } else if (options->cancel) {
        puts(report->is_demoted ? "the switch is cancelled, and the cluster serves clients again"
                                : "no switch is under way");
        if (options->force) print_reopening(report);
    } else if (options->task == BACKUP_STEP_DOWN) {
        puts("the cluster refuses clients. " STANDBY_LOST_WRITES_ADVICE "\nIf you have closed the "
             "wrong cluster, open it again with `flotilla standby switch --cancel --force`");
    } else if (report->successor) {
        struct buf advice = {0};
        standby_advise_replaced(report, &advice);
        puts(buf_text(&advice));
        buf_done(&advice);
    } else {
        printf("the cluster refuses clients, and the backup has its last write, as of %s (version "
               "%" PRIu64 ")\nnow run `flotilla standby promote --planned` at the standby\n",
               moment_format(report->last_ts).text, report->last_ts);
    }
}

static int conclude(const struct run *run) {
    const struct backup_standby_report *report = &run->report;
    const enum backup_task task = run->options->task;
    struct buf *error = &run->job->error;
    const bool has_failed = report->own.status != STATUS_OK;
    if (has_failed || (!report->own.over && task != BACKUP_FOLLOW)) {
        const char *stopped = run->job->signals > 0 ? "interrupted" : run->trouble;
        buf_printf(error, "%s", has_failed ? report->own.error : stopped);
        if (report->has_stopped)
            buf_printf(error, ". The standby stays at %s",
                       moment_format(report->role.moment_ts).text);
        if (run->options->drill)
            standby_advise_drill(run->options->job.url[0] != 0, report, error);
        else
            standby_advise(task, run->options->planned, run->options->force, report, error);
        return report->own.denied ? CMD_DENIED : CMD_FAILED;
    }
    if (task == BACKUP_PROMOTE) print_promotion(run);
    if (task != BACKUP_PROMOTE && task != BACKUP_FOLLOW) print_switch(run->options, report);
    warn_of_feeds(run);
    if (task == BACKUP_FOLLOW && report->own.over)
        job_inform(run->job->command, report->is_drilled
                                          ? "this cluster has left its pair for a drill, so "
                                            "following ends; to make it a standby again, empty it"
                                          : "a promotion has taken over, so following ends");
    return CMD_OK;
}

void standby_step_down(struct job *job) {
    const struct options options = {.task = BACKUP_STEP_DOWN};
    const struct backup_standby_config config = {job_restore_config(job), options.task};
    struct run run = {job, &options, backup_standby_new(&config),
                      .well_us = rpc_loop_now_us(job->loop)};
    job_run(job, tick, &run);
    if (run.report.own.over && run.report.own.status == STATUS_OK && run.report.successor) {
        buf_printf(&job->error, ". ");
        standby_advise_replaced(&run.report, &job->error);
    } else if (run.report.is_overridden) {
        buf_clear(&job->error);
        buf_printf(&job->error,
                   "the promotion of a standby has closed this backup, but %s. Back it up to a new "
                   "location",
                   run.report.own.error);
    } else {
        buf_printf(&job->error,
                   ". This cluster could not be closed to clients (%s); do that with `flotilla "
                   "standby switch`",
                   run.report.own.status != STATUS_OK ? run.report.own.error
                   : run.trouble                      ? run.trouble
                                                      : "interrupted");
    }
    backup_standby_free(run.standby);
}

/* ---- the commands ---- */

/* 0 unless it is the id of a cluster. */
static uint64_t successor_of(const struct options *options) {
    const char *text = options->successor ? options->successor : "";
    uint64_t id;
    return hex_parse_id(slice_from_text(text), &id) ? id : 0;
}

static const char *usage_problem(const struct options *options) {
    if (options->task == BACKUP_STEP_DOWN)
        return successor_of(options) ? NULL
                                     : "give the new primary's id with --successor: the 16 digits "
                                       "that `flotilla admin status` prints there";
    const bool has_target = options->job.url[0] != 0;
    if (options->drill && (options->planned || options->replace_primary))
        return "a drill replaces no primary; leave out --planned and --replace-primary";
    if (options->drill && !options->force) return NULL;
    const bool may_force = options->task == BACKUP_PROMOTE ? !options->planned : options->cancel;
    if (options->force ? may_force && !has_target : has_target) return NULL;
    if (options->task == BACKUP_PROMOTE)
        return "give either the backup's location with --from, or --force "
               "alone. " STANDBY_FORCE_ADVICE;
    return options->force ? "--force goes with --cancel, and without --from"
                          : "give the backup's location with --from";
}

static int run_task(struct job *job, void *values) {
    struct options *options = values;
    if (options->cancel) options->task = BACKUP_CANCEL_SWITCH;
    if (usage_problem(options)) {
        buf_printf(&job->error, "%s", usage_problem(options));
        return CMD_USAGE;
    }
    job->passes_damage = options->task == BACKUP_FOLLOW || options->task == BACKUP_PROMOTE;
    if (options->task == BACKUP_FOLLOW) {
        job->patience_us = UINT64_MAX;
        if (log_output_start(&job->error) != STATUS_OK) return CMD_FAILED;
    }
    const bool has_target = options->task != BACKUP_STEP_DOWN && options->job.url[0] != 0;
    int exit_code = has_target ? job_open_target(job, false) : CMD_OK;
    if (exit_code != CMD_OK && options->task == BACKUP_PROMOTE && !options->drill)
        buf_printf(&job->error, ". %s", STANDBY_FORCE_ADVICE);
    if (exit_code == CMD_OK) exit_code = job_connect(job);
    if (exit_code != CMD_OK) return exit_code;
    const struct backup_standby_config config = {.restore = job_restore_config(job),
                                                 .task = options->task,
                                                 .needs_switch = options->planned,
                                                 .is_drill = options->drill,
                                                 .replaces_primary = options->replace_primary,
                                                 .abandons_feeds = options->abandon_feeds,
                                                 .successor = successor_of(options),
                                                 .target = job_retrying_target(job)};
    struct run run = {job, options, backup_standby_new(&config),
                      .well_us = rpc_loop_now_us(job->loop)};
    restore_progress_init(&run.progress, job->command, false);
    job_run(job, tick, &run);
    exit_code = conclude(&run);
    backup_standby_free(run.standby);
    return exit_code;
}

static enum backup_task task_of(const struct config_table *table) {
    if (table == &follow_table) return BACKUP_FOLLOW;
    if (table == &promote_table) return BACKUP_PROMOTE;
    return table == &close_table ? BACKUP_STEP_DOWN : BACKUP_SWITCH;
}

static int run_command(const struct command_args *args) {
    struct options options = {.task = task_of(args->table)};
    if (options.task == BACKUP_FOLLOW) job_ignore_hangups();
    return job_main(args, &options, &options.job, run_task);
}

static const struct command command_follow = {.name = "follow",
                                              .help = "keep a cluster up to date with a backup",
                                              .run = run_command,
                                              .table = &follow_table};
static const struct command command_switch = {
    .name = "switch",
    .help = "make a primary hand over to its standby, or cancel that",
    .run = run_command,
    .table = &switch_table};
static const struct command command_promote = {.name = "promote",
                                               .help = "make a standby the primary",
                                               .run = run_command,
                                               .table = &promote_table};
static const struct command command_close = {.name = "close",
                                             .help =
                                                 "close an old primary after a forced promotion",
                                             .run = run_command,
                                             .table = &close_table};
static const struct command *const standby_parts[] = {
    &command_follow, &command_switch, &command_promote, &command_close, &command_lost_writes, NULL};

const struct command command_standby = {
    .name = "standby", .help = "run a second cluster that can take over", .parts = standby_parts};
