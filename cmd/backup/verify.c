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
    bool json;
};

struct verify_run {
    struct backup_verify found;
    struct progress progress;
    struct buf holds; /* of the cluster, if it is asked */
};

static const struct config_option option_table[] = {
    UPKEEP_OPTIONS(struct verify_options),
    JOB_OPTION(struct verify_options, "placement", CONFIG_ADDRESSES, placement, "",
               "ask this cluster whether the backup lacks its newest files; only as a flag"),
    JOB_CONNECTION_OPTIONS(struct verify_options),
};

static const struct config_table verify_table = {
    .command = "backup verify",
    .synopsis =
        "Reads every byte of a backup, and names the objects that are damaged or missing. "
        "It may run while the backup grows. It needs no cluster, but only with --placement "
        "can it notice that the newest files are missing. Exit codes: 0 intact, 1 damaged, "
        "unreadable or without a restorable moment, 2 usage error, 3 the cluster is unavailable.",
    .examples = "  flotilla backup verify --from /mnt/backups/ledger --key-file backup.key\n",
    TABLE_OPTIONS(option_table),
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

static bool has_newest_files(const struct upkeep *upkeep, const struct verify_run *run) {
    const struct backup_catalog *catalog = backup_archive_catalog(upkeep->archive);
    struct buf *error = &upkeep->job->error;
    const uint64_t recorded_ts = recorded_moment(&run->holds, catalog);
    if (recorded_ts == 0)
        buf_printf(error, "the backup's files are intact, but this cluster has no record of it; "
                          "check --placement, or leave it out");
    else if (recorded_is_lost(recorded_ts, catalog, error))
        buf_printf(error, ". The other files are intact. Put the missing ones back, or restart the "
                          "backup with --accept-loss");
    return error->len == 0;
}

static int verify(struct upkeep *upkeep, struct verify_run *run, bool json) {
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
    const bool is_alone = upkeep->job->options->skips_cluster;
    bool ok = newest_ts > 0 && (is_alone || has_newest_files(upkeep, run));
    if (json)
        print_json(&run->found, ok, newest_ts);
    else if (ok)
        printf("the backup is intact; its newest moment is %s\n%s", moment_format(newest_ts).text,
               is_alone ? "to check that no newer files are missing, add --placement\n" : "");
    return ok ? CMD_OK : CMD_FAILED;
}

static int run_verify(struct job *job, void *values) {
    const struct verify_options *options = values;
    struct verify_run run = {0};
    progress_init(&run.progress, "verified");
    struct upkeep upkeep = {job, .each_turn = show_progress, .ctx = &run};
    job->passes_damage = true;
    int exit_code = options->job.skips_cluster ? CMD_OK : job_connect(job);
    if (job->control) exit_code = recorded_ask(job, &run.holds);
    if (exit_code == CMD_OK) exit_code = upkeep_open(&upkeep);
    if (exit_code == CMD_OK) exit_code = verify(&upkeep, &run, options->json);
    backup_archive_free(upkeep.archive);
    buf_done(&run.found.problems);
    buf_done(&run.holds);
    return exit_code;
}

/* A variable or a shared file may name a cluster that is lost, which is when verifying matters. */
static bool has_placement_flag(const struct command_args *args) {
    for (size_t i = 0; i < args->count; i++)
        if (slice_has_prefix(slice_from_text(args->words[i]), SLICE_LITERAL("--placement")))
            return true;
    return false;
}

static int cmd_verify(const struct command_args *args) {
    struct verify_options options = {.job.skips_cluster = !has_placement_flag(args)};
    return job_main(args, &options, &options.job, run_verify);
}

const struct command command_backup_verify = {
    .name = "verify",
    .help = "read a whole backup and report damage",
    .run = cmd_verify,
    .table = &verify_table,
};
