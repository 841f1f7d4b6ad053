/* `flotilla restore`: the restore on real ports, and what it tells the user. */
#include "layers/backup/restore/restore.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/printable.h"
#include "cmd/backup/give_backs.h"
#include "cmd/backup/job.h"
#include "cmd/backup/recorded.h"
#include "cmd/backup/restore_progress.h"
#include "cmd/backup/uncovered.h"
#include "cmd/backup/upkeep.h"
#include "cmd/kv/kv.h"
#include "cmd/moment.h"
#include "layers/ledger/rows/keys.h"

struct restore_options {
    struct job_options job;
    char *at, *prefix, *into;
    struct config_list leave_out;
    struct key_form form;
    bool overwrite, missing_only, make_permanent, abandon, accept_damage, ignore_holds, share, json;
};

#define OPTION(...) OPTION_OF(struct restore_options, __VA_ARGS__)

static const struct config_option restore_options[] = {
    JOB_TARGET_OPTIONS(struct restore_options, "from"),
    OPTION("at", CONFIG_TEXT, at, "", "", 0, 0,
           "the moment to restore instead of the newest: a time (2026-12-26 14:05, local or with "
           "a zone), an age (-10m) or a version"),
    OPTION("prefix", CONFIG_TEXT, prefix, "", "", 0, 0,
           "write only the keys with this prefix, into a cluster that may be in use"),
    OPTION("into", CONFIG_TEXT, into, "", "", 0, 0, "replace --prefix by this in every key"),
    OPTION("overwrite", CONFIG_BOOL, overwrite, "false", "", 0, 0,
           "with --prefix: replace existing keys; those that the backup lacks stay",
           .flag_only = true),
    OPTION(
        "missing-only", CONFIG_BOOL, missing_only, "false", "", 0, 0,
        "with --prefix: write only the keys that do not exist, and leave the others as they are"),
    OPTION("make-permanent", CONFIG_BOOL, make_permanent, "false", "", 0, 0,
           "with --prefix: restore the keys that were attached to a lease as permanent keys, "
           "instead of leaving them out",
           .flag_only = true),
    OPTION("abandon", CONFIG_BOOL, abandon, "false", "", 0, 0,
           "with --prefix: give up an unfinished restore of plain keys into this prefix instead of "
           "continuing it; its keys stay",
           .flag_only = true),
    OPTION("accept-damage", CONFIG_BOOL, accept_damage, "false", "", 0, 0,
           "with --prefix: open a ledger although its books are unsound, or lose later transfers",
           .flag_only = true),
    OPTION("ignore-holds", CONFIG_BOOL, ignore_holds, "false", "", 0, 0,
           "with --prefix: restore even the keys that later holds will give "
           "back to",
           .flag_only = true),
    OPTION("leave-out", CONFIG_LIST, leave_out, "", "", 0, 0,
           "with the --prefix of one ledger: do not book the later transfer with this id again; an "
           "account's key leaves out the later changes of its terms"),
    OPTION("hex", CONFIG_BOOL, form.hex, "false", "", 0, 0,
           "read --prefix and --into as hexadecimal"),
    KEY_FORM_OPTIONS(struct restore_options, form),
    OPTION("share", CONFIG_BOOL, share, "false", "", 0, 0,
           "divide the work with the same command on other machines, and skip the ranges that are "
           "complete; the backup is not checked before the cluster closes"),
    JOB_TEMP_DIR_OPTION(struct restore_options),
    JOB_RETRY_OPTION(struct restore_options,
                     "give up when the backup's location or the cluster fails for this long"),
    OPTION("json", CONFIG_BOOL, json, "false", "", 0, 0, "print the result as JSON"),
    JOB_CLUSTER_OPTIONS(struct restore_options),
};

static const struct config_table restore_table = {
    .command = "restore",
    .synopsis =
        "Restores a backup into a new cluster of any size: keys with their versions, request "
        "records, users and settings. The cluster must never have been written to, and serves no "
        "client until the restore has finished. An interrupted restore goes on when you run it "
        "again. With --prefix, it copies some keys into a live cluster instead; they get new "
        "versions, and do not appear all at once.",
    .examples =
        "  flotilla restore --from /mnt/backups/ledger\n"
        "  flotilla restore --from s3://backups/ledger --at '2026-12-26 14:05 UTC'\n"
        "  flotilla restore --from /mnt/backups/ledger --at -10m --prefix a/ --into old/a/\n"
        "  flotilla restore --from /mnt/backups/ledger --at -10m --prefix a/ --missing-only\n",
    TABLE_OPTIONS(restore_options),
};

struct run {
    struct job *job;
    const struct restore_options *options;
    struct moment at;
    struct buf prefix, into;
    bool is_same_cluster; /* as the backup's; known only for a prefix */
    struct backup_restore *restore;
    struct restore_progress progress;
    uint64_t well_us; /* when the cluster last took rows, or gave no trouble */
};

/* ---- options ---- */

static bool parse_prefix(const struct run *run, const char *flag, const char *text,
                         struct buf *out) {
    struct buf *error = &run->job->error;
    if (!key_form_take(run->options->form, flag, text, out, error)) return false;
    if (out->len > TXN_KEY_BYTES_MAX)
        buf_printf(error, "%s has %zu bytes, and a key has %u at most", flag, out->len,
                   TXN_KEY_BYTES_MAX);
    return error->len == 0;
}

static bool parse_options(struct run *run) {
    const struct restore_options *options = run->options;
    if (!options->prefix[0] && (options->into[0] || options->overwrite || options->missing_only)) {
        buf_printf(&run->job->error, "--into, --overwrite and --missing-only need --prefix");
        return false;
    }
    if (!options->prefix[0] && (options->abandon || options->make_permanent)) {
        buf_printf(&run->job->error, "%s needs --prefix",
                   options->abandon ? "--abandon" : "--make-permanent");
        return false;
    }
    if (options->share && options->prefix[0]) {
        buf_printf(&run->job->error, "--share is for a whole cluster; with --prefix, start one "
                                     "command for each of several longer prefixes");
        return false;
    }
    if (options->overwrite && options->missing_only) {
        buf_printf(&run->job->error,
                   "--overwrite replaces existing keys, and --missing-only keeps them; choose one");
        return false;
    }
    if (options->at[0] && moment_parse(slice_from_text(options->at), clock_wall_ms(clock_system()),
                                       &run->job->error, &run->at) != STATUS_OK)
        return false;
    return parse_prefix(run, "--prefix", options->prefix, &run->prefix) &&
           parse_prefix(run, "--into", options->into, &run->into);
}

static enum backup_existing existing_of(const struct restore_options *options) {
    if (options->missing_only) return BACKUP_EXISTING_KEEP;
    return options->overwrite ? BACKUP_EXISTING_OVERWRITE : BACKUP_EXISTING_REFUSE;
}

/* ---- the outcome ---- */

static void print_json(const struct backup_restore_report *report) {
    struct buf version = {0};
    buf_printf(&version, "%" PRIu64, report->at_ts);
    cJSON *result = cJSON_CreateObject();
    json_add_text(result, "time", moment_format(report->at_ts).text);
    json_add_text(result, "version", buf_text(&version));
    json_add_u64(result, "keys", report->keys);
    json_add_u64(result, "request_records", report->records);
    json_add_u64(result, "row_bytes", report->row_bytes);
    json_add_u64(result, "resumed_bytes", report->kept_bytes);
    json_add_u64(result, "existing_keys", report->existing_keys);
    json_add_u64(result, "leased_keys", report->leased_keys);
    json_add_u64(result, "expired_keys", report->expired_keys);
    json_add_u64(result, "damaged_objects", report->checked->problem_count);
    common_print_json_take(result);
    buf_done(&version);
}

static void print_text(const struct run *run, const struct backup_restore_report *report) {
    printf("restored %" PRIu64 " key%s", report->keys, report->keys == 1 ? "" : "s");
    if (run->prefix.len == 0)
        printf(" and %" PRIu64 " request record%s", report->records,
               report->records == 1 ? "" : "s");
    printf(" as of %s (version %" PRIu64 ")\n", moment_format(report->at_ts).text, report->at_ts);
    if (run->options->share) printf("that is this process's share; the cluster is open\n");
    if (run->options->missing_only || (report->existing_keys > 0 && report->continued_ts > 0))
        printf("left %" PRIu64 " existing key%s unchanged\n", report->existing_keys,
               report->existing_keys == 1 ? "" : "s");
    if (report->expired_keys > 0)
        printf("left out %" PRIu64 " key%s that had expired\n", report->expired_keys,
               report->expired_keys == 1 ? "" : "s");
}

static void explain_remains(const struct run *run, const struct backup_restore_report *report) {
    struct buf *error = &run->job->error;
    if (report->status == STATUS_LOCKED && run->prefix.len > 0) return;
    if (report->is_recorded && report->status != STATUS_EXISTS)
        buf_printf(error,
                   ". Some keys may have been written; to complete them, run the same command "
                   "again within 24 hours%s. It goes on as with --at %" PRIu64,
                   run->options->abandon ? ", but without --abandon" : "", report->at_ts);
    else if (run->prefix.len > 0)
        buf_printf(error,
                   ". Some keys may have been written; to complete them, run the command again "
                   "with %s --at %" PRIu64,
                   run->options->overwrite ? "--overwrite" : "--missing-only", report->at_ts);
    else if (report->status == STATUS_CORRUPTION)
        buf_printf(
            error,
            ". The cluster stays closed. Run the command again with --at %" PRIu64
            ", which avoids damaged pieces if it can. Otherwise put back a good copy, or restore "
            "the moment that `flotilla backup verify` names into another new cluster",
            report->at_ts);
    else
        buf_printf(error,
                   ". The cluster stays closed until the restore has finished; to go on, run it "
                   "again with --at %" PRIu64 ". Another moment needs a new cluster",
                   report->at_ts);
}

static void warn_of_damage(const struct backup_verify *checked) {
    if (checked->problem_count == 0) return;
    struct buf lines = {0};
    printable_append_lines(&lines, slice_from_buf(&checked->problems));
    fputs(buf_text(&lines), stderr);
    buf_done(&lines);
    common_complain_text(restore_table.command,
                         "the backup is damaged, but its intact pieces gave the same moment");
}

static void warn_of_leases(const struct run *run, uint64_t count) {
    if (count == 0) return;
    common_complain_text(
        restore_table.command, "%" PRIu64 " %s %s", count,
        count == 1 ? "key had a lease, and was" : "keys had leases, and were",
        run->options->make_permanent
            ? "made permanent"
            : "left out; --make-permanent restores such keys without their leases");
}

static void warn_of_entries(uint64_t count) {
    if (count == 0) return;
    common_complain_text(restore_table.command,
                         "journal entries that arrive marked as rewritten: %" PRIu64
                         "; in the backup they are rewritten or followed by a gap",
                         count);
}

static int conclude(struct run *run, struct backup_archive *archive) {
    struct backup_restore_report report = backup_restore_report(run->restore);
    if (!report.over || report.status != STATUS_OK) {
        buf_printf(&run->job->error, "%s", report.error);
        if (report.uncovered && !report.continued_ts)
            uncovered_explain(run->job, archive, run->at.first_ts);
        if (report.damaged && !report.begun)
            buf_printf(&run->job->error, ". The cluster is unchanged; `flotilla backup verify` "
                                         "names the newest moment that can be restored");
        if (report.begun && report.status != STATUS_MISMATCH) explain_remains(run, &report);
        return report.denied ? CMD_DENIED : CMD_FAILED;
    }
    /* Clients may have written since, so success would be an untrue promise. */
    if (report.finished_before && !(run->options->share && report.begun)) {
        buf_printf(&run->job->error, "the cluster is not empty: this restore has finished "
                                     "already, and the cluster is open. Nothing was changed");
        return CMD_FAILED;
    }
    if (report.keys + report.records > 0) progress_finish(&run->progress.importing);
    warn_of_damage(report.checked);
    warn_of_leases(run, report.leased_keys);
    warn_of_entries(report.rewritten_entries);
    if (run->options->json)
        print_json(&report);
    else
        print_text(run, &report);
    return CMD_OK;
}

/* ---- a turn ---- */

static uint64_t tick(void *ctx, uint64_t now_us) {
    struct run *run = ctx;
    struct job *job = run->job;
    uint64_t due_us = backup_restore_tick(run->restore, now_us);
    struct backup_restore_report report = backup_restore_report(run->restore);
    if (!report.trouble || report.row_bytes > run->progress.importing.bytes) run->well_us = now_us;
    restore_progress_show(&run->progress, &report);
    if (report.over) return JOB_DONE;
    job_warn_of_retry(job, report.trouble);
    if (job->signals > 0)
        buf_printf(&job->error, "interrupted");
    else if (report.trouble && now_us - run->well_us > job->patience_us)
        buf_printf(&job->error, "%s", report.trouble);
    return job->error.len > 0 ? JOB_DONE : due_us;
}

/* ---- before a prefix is written ---- */

/* Without --at, the user means the newest moment that was ever stored. */
static int check_newest(struct job *job, const struct backup_catalog *catalog,
                        uint64_t recorded_ts) {
    struct buf loss = {0};
    if (!recorded_is_lost(recorded_ts, catalog, &loss)) return CMD_OK;
    buf_printf(
        &job->error,
        "%s. Nothing was changed. Put them back, or choose the older moment with --at %" PRIu64,
        buf_text(&loss), backup_catalog_newest_moment(catalog));
    buf_done(&loss);
    return CMD_FAILED;
}

static int check_against(const struct run *run, struct backup_archive *archive,
                         const struct buf *holds) {
    const struct backup_catalog *catalog = backup_archive_catalog(archive);
    const uint64_t recorded_ts = recorded_moment(holds, catalog);
    const bool takes_newest = run->at.last_ts == 0;
    struct give_backs_restore restore = {
        .prefix = slice_from_buf(run->into.len > 0 ? &run->into : &run->prefix),
        .is_of_tuple = key_form_is_tuple(run->options->form, slice_from_buf(&run->prefix)),
        .missing_only = run->options->missing_only,
        .ignores_holds = run->options->ignore_holds};
    if (recorded_ts && run->into.len == 0) /* they are the same keys, of the same cluster */
        restore.moment_ts = takes_newest ? backup_catalog_newest_moment(catalog) : run->at.first_ts;
    int exit_code = CMD_OK;
    if (takes_newest && !backup_archive_may_hide_newer(archive)) /* which the restore refuses */
        exit_code = check_newest(run->job, catalog, recorded_ts);
    return exit_code == CMD_OK ? give_backs_check(run->job, &restore) : exit_code;
}

/* The checks need the moment, which may be that of an unfinished restore. */
static int recall_moment(struct run *run, struct backup_restore_config config) {
    config.only_recalls = true;
    run->restore = backup_restore_new(&config);
    job_run(run->job, tick, run);
    const struct backup_restore_report report = backup_restore_report(run->restore);
    const bool has_failed = !report.over || report.status != STATUS_OK;
    const int exit_code = has_failed ? conclude(run, config.archive) : CMD_OK;
    backup_restore_free(run->restore);
    if (report.continued_ts == 0) return exit_code;
    run->at = (struct moment){report.continued_ts, report.continued_ts};
    common_complain_text(restore_table.command,
                         "continuing the unfinished restore as of %s (version %" PRIu64 ")",
                         moment_format(report.continued_ts).text, report.continued_ts);
    return exit_code;
}

static int check_live_cluster(struct run *run, const struct backup_restore_config *config) {
    struct backup_archive *archive = config->archive;
    struct buf holds = {0};
    struct upkeep opening = {run->job, archive};
    int exit_code = recorded_ask(run->job, &holds);
    if (exit_code == CMD_OK) {
        backup_archive_open(archive, upkeep_answer, &opening);
        exit_code = upkeep_wait(&opening);
    }
    if (exit_code == CMD_OK)
        run->is_same_cluster = recorded_is_same_cluster(&holds, backup_archive_catalog(archive));
    if (exit_code == CMD_OK) exit_code = recall_moment(run, *config);
    if (exit_code == CMD_OK) exit_code = check_against(run, archive, &holds);
    buf_done(&holds);
    return exit_code;
}

/* ---- running ---- */

static void note(void *ctx, const char *sentence) {
    common_complain_text(restore_table.command, "%s", sentence);
}

static int run_restore(struct run *run) {
    struct backup_restore_config config = job_restore_config(run->job);
    const struct config_list *ids = &run->options->leave_out;
    struct arena arena = {0};
    struct slice *left_out = ARENA_NEW_ARRAY(&arena, struct slice, ids->count + 1);
    for (size_t i = 0; i < ids->count; i++)
        left_out[i] = slice_from_text(ids->items[i].text);
    config.at = (struct backup_window){run->at.first_ts, run->at.last_ts};
    config.shares = run->options->share;
    config.prefix = slice_from_buf(&run->prefix);
    config.into = slice_from_buf(&run->into);
    config.is_of_tuple = key_form_is_tuple(run->options->form, config.prefix);
    config.existing = existing_of(run->options);
    config.makes_permanent = run->options->make_permanent;
    config.wall_ms = clock_wall_ms(clock_system());
    config.accepts_damage = run->options->accept_damage;
    config.left_out_count = (uint32_t)ids->count;
    config.left_out = left_out;
    config.note = note;
    config.at_text = slice_from_text(run->options->at);
    config.abandons = run->options->abandon;
    restore_progress_init(&run->progress, restore_table.command, config.shares);
    int exit_code = run->prefix.len > 0 ? check_live_cluster(run, &config) : CMD_OK;
    if (exit_code == CMD_OK) {
        config.at = (struct backup_window){run->at.first_ts, run->at.last_ts};
        config.is_same_cluster = run->is_same_cluster;
        run->restore = backup_restore_new(&config);
        job_run(run->job, tick, run);
        exit_code = conclude(run, config.archive);
        backup_restore_free(run->restore);
    }
    arena_done(&arena);
    return exit_code;
}

/* Ids belong to one ledger. */
static bool check_leave_out(const struct run *run) {
    struct slice name;
    if (run->options->leave_out.count == 0 ||
        ledger_of_key(slice_from_buf(run->into.len > 0 ? &run->into : &run->prefix), &name))
        return true;
    buf_printf(&run->job->error, "--leave-out needs a prefix of the form @ledger:NAME/");
    return false;
}

static int restore(struct job *job, void *values) {
    struct run run = {.job = job, .options = values};
    job->passes_damage = true;
    int exit_code =
        parse_options(&run) && check_leave_out(&run) ? job_open_target(job, false) : CMD_USAGE;
    if (exit_code == CMD_OK) exit_code = job_connect(job);
    if (exit_code == CMD_OK) exit_code = run_restore(&run);
    buf_done(&run.prefix);
    buf_done(&run.into);
    return exit_code;
}

static int run_command(const struct command_args *args) {
    struct restore_options options = {0};
    return job_main(args, &options, &options.job, restore);
}

const struct command command_restore = {
    .name = "restore",
    .help = "restore a backup to any moment that it covers",
    .run = run_command,
    .table = &restore_table,
};
