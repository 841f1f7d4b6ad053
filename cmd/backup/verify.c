/* flotilla backup verify */
#include <inttypes.h>
#include <stdio.h>

#include "base/printable.h"
#include "cmd/backup/recorded.h"
#include "cmd/backup/upkeep.h"
#include "cmd/cli/progress.h"
#include "cmd/moment.h"

struct verify_options {
    struct job_options job;
    bool json, files_only;
    bool has_placement_flag;
};

struct verify_run {
    struct backup_verify found;
    struct progress progress;
    const struct verify_options *options;
    bool asks_cluster;
    int cluster_exit_code;           /* of that question */
    struct buf holds, cluster_error; /* its answer, or why there is none */
};

static const struct config_option option_table[] = {
    UPKEEP_OPTIONS(struct verify_options),
    JOB_OPTION(struct verify_options, "placement", CONFIG_ADDRESSES, placement, "",
               "ask this cluster whether the backup lacks its newest files"),
    OPTION_OF(struct verify_options, "files-only", CONFIG_BOOL, files_only, "false", "", 0, 0,
              "ask no cluster: it is lost, or this is an earlier copy of the backup",
              .flag_only = true),
    JOB_CONNECTION_OPTIONS(struct verify_options),
};

static void note_given(void *target, const char *name, bool on_command_line) {
    struct verify_options *options = target;
    if (on_command_line && strcmp(name, "placement") == 0) options->has_placement_flag = true;
}

static const struct config_table verify_table = {
    .command = "backup verify",
    .synopsis =
        "Reads every byte of a backup, and names the objects that are damaged or missing. "
        "It may run while the backup grows. If --placement, its variable or the configuration "
        "names a cluster, it asks that one where the backup must end. Exit codes: 0 intact, 1 "
        "damaged, "
        "unreadable or without a restorable moment, 2 usage error, 3 the cluster is unavailable.",
    .examples = "  flotilla backup verify --from /mnt/backups/ledger --key-file backup.key\n",
    TABLE_OPTIONS(option_table),
    .given = note_given,
};

static void show_progress(void *ctx) {
    struct verify_run *run = ctx;
    run->progress.rows = run->found.rows;
    run->progress.bytes = run->found.bytes;
    run->progress.total_bytes = run->found.total_bytes;
    progress_show(&run->progress);
}

static void print_json(const struct backup_verify *found, bool ok, uint64_t newest_ts) {
    cJSON *object = json_object();
    json_add_bool(object, "ok", ok);
    upkeep_add_moment(object, "newest", newest_ts);
    upkeep_add_moment(object, "spared", found->spared_ts);
    json_add_u64(object, "manifests", found->manifests);
    json_add_u64(object, "pieces", found->pieces);
    json_add_u64(object, "rows", found->rows);
    json_add_u64(object, "bytes", found->bytes);
    json_add_u64(object, "problem_count", found->problem_count);
    cJSON *problems = json_add_array(object, "problems");
    const struct buf *lines = &found->problems;
    for (size_t begin = 0, end = 0; end < lines->len; end++) {
        if (lines->data[end] != '\n') continue;
        json_add_escaped(problems, NULL, slice_make(lines->data + begin, end - begin));
        begin = end + 1;
    }
    common_print_json_take(object);
}

/* Judges intact files by the moment that the cluster has recorded. The environment may well name
 * another cluster than the backup's, but a flag must not. */
static int check_end(const struct upkeep *upkeep, struct verify_run *run, uint64_t recorded_ts) {
    struct buf *error = &upkeep->job->error;
    if (run->cluster_exit_code != CMD_OK) {
        buf_printf(error,
                   "the backup's files are undamaged, but the cluster did not tell whether newer "
                   "ones are missing: %s. If the cluster is lost, give --files-only",
                   buf_text(&run->cluster_error));
        return run->cluster_exit_code;
    }
    if (recorded_ts == 0 && run->asks_cluster && run->options->has_placement_flag)
        buf_printf(error, "the backup's files are undamaged, but this cluster has no record of it; "
                          "check --placement, or give --files-only");
    else if (recorded_is_lost(recorded_ts, backup_archive_catalog(upkeep->archive), error))
        buf_printf(error, ". The other files are undamaged. Put the missing ones back, or restart "
                          "the backup with --accept-loss; for an earlier copy, give --files-only");
    return error->len == 0 ? CMD_OK : CMD_FAILED;
}

static void print_verdict(uint64_t newest_ts, bool is_end_known) {
    if (is_end_known)
        printf("the backup is intact; its newest moment is %s\n", moment_format(newest_ts).text);
    else
        printf("the backup is intact up to %s\nonly its own cluster (--placement) knows whether "
               "newer files are missing\n",
               moment_format(newest_ts).text);
}

static int verify(struct upkeep *upkeep, struct verify_run *run) {
    backup_archive_verify(upkeep->archive, &run->found, upkeep_answer, upkeep);
    int exit_code = upkeep_wait(upkeep);
    progress_finish(&run->progress);
    struct buf problems = {0};
    printable_append_lines(&problems, slice_from_buf(&run->found.problems));
    fputs(buf_text(&problems), stderr);
    buf_done(&problems);
    uint64_t newest_ts = 0;
    if (exit_code == CMD_OK) {
        newest_ts = backup_catalog_newest_moment(backup_archive_catalog(upkeep->archive));
        if (newest_ts == 0) buf_printf(&upkeep->job->error, UPKEEP_INCOMPLETE);
    }
    if (run->found.spared_ts > 0)
        buf_printf(&upkeep->job->error, ". The moment %s (--at %" PRIu64 ") can still be restored",
                   moment_format(run->found.spared_ts).text, run->found.spared_ts);
    const uint64_t recorded_ts =
        newest_ts > 0 ? recorded_moment(&run->holds, backup_archive_catalog(upkeep->archive)) : 0;
    exit_code = newest_ts > 0 ? check_end(upkeep, run, recorded_ts) : CMD_FAILED;
    if (run->options->json)
        print_json(&run->found, exit_code == CMD_OK, newest_ts);
    else if (exit_code == CMD_OK)
        print_verdict(newest_ts, recorded_ts > 0);
    return exit_code;
}

/* The files are read even if this fails: verifying matters most when the cluster is lost. */
static void ask_cluster(struct job *job, struct verify_run *run) {
    run->cluster_exit_code = job_connect(job);
    if (job->control) run->cluster_exit_code = recorded_ask(job, &run->holds);
    run->cluster_error = job->error;
    job->error = (struct buf){0};
}

static int run_verify(struct job *job, void *values) {
    const struct verify_options *options = values;
    const bool names_cluster = options->has_placement_flag || options->job.placement[0];
    struct verify_run run = {.options = options,
                             .asks_cluster = names_cluster && !options->files_only};
    progress_init(&run.progress, "verified");
    struct upkeep upkeep = {job, .each_turn = show_progress, .ctx = &run};
    job->passes_damage = true;
    if (run.asks_cluster) ask_cluster(job, &run);
    int exit_code = upkeep_open(&upkeep);
    if (exit_code == CMD_OK) exit_code = verify(&upkeep, &run);
    backup_archive_free(upkeep.archive);
    buf_done(&run.found.problems);
    buf_done(&run.holds);
    buf_done(&run.cluster_error);
    return exit_code;
}

/* Loading the options already reads certificates and logs in, which a lost cluster prevents. */
static bool has_files_only_flag(const struct command_args *args) {
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->words[i], "--files-only") == 0) return true;
    return false;
}

static int cmd_verify(const struct command_args *args) {
    struct verify_options options = {.job.skips_cluster = has_files_only_flag(args)};
    return job_main(args, &options, &options.job, run_verify);
}

const struct command command_backup_verify = {
    .name = "verify",
    .help = "read a whole backup and report damage",
    .run = cmd_verify,
    .table = &verify_table,
};
