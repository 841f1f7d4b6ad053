/* flotilla backup prune */
#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/numbers.h"
#include "cmd/backup/upkeep.h"
#include "cmd/cli/progress.h"
#include "cmd/moment.h"

struct prune_options {
    struct job_options job;
    char *keep, *keep_for_standby;
    bool dry_run, json;
};

struct prune_progress {
    const struct backup_prune *prune;
    struct progress checking, removing;
};

static const struct config_option option_table[] = {
    OPTION_OF(struct prune_options, "keep", CONFIG_TEXT, keep, NULL, "", 0, 0,
              "how far back moments must stay restorable, such as 7d or 36h"),
    OPTION_OF(struct prune_options, "keep-for-standby", CONFIG_TEXT, keep_for_standby, "7d", "", 0,
              0, "also keep what a standby has not read, unless it is further behind than this"),
    OPTION_OF(struct prune_options, "dry-run", CONFIG_BOOL, dry_run, "false", "", 0, 0,
              "show what would be removed, and change nothing"),
    UPKEEP_OPTIONS(struct prune_options),
};

static const struct config_table prune_table = {
    .command = "backup prune",
    .synopsis =
        "Removes the oldest part of a backup, and the leftovers of interrupted runs. Every moment "
        "within --keep stays restorable. That time counts back from the backup's newest moment, so "
        "a backup that has stopped does not shrink. Data can go only once a newer full copy has "
        "replaced it, so older moments may remain. It needs no cluster, may run while the backup "
        "grows, and may be interrupted. It first reads the copy that takes the place of the "
        "removed data. If that is damaged, or a part to keep is missing, nothing is removed.",
    .examples = "  flotilla backup prune --from /mnt/backups/ledger --keep 7d --dry-run\n",
    TABLE_OPTIONS(option_table),
};

/* A number without a unit is refused: guessing one could remove what the user meant to keep. */
static bool parse_ago(const char *duration, uint64_t now_ms, uint64_t *ret_ts) {
    struct buf text = {0}, error = {0};
    struct moment moment;
    buf_printf(&text, "-%s", duration);
    bool valid = moment_parse(slice_from_buf(&text), now_ms, &error, &moment) == STATUS_OK;
    if (valid) *ret_ts = moment.first_ts;
    buf_done(&text);
    buf_done(&error);
    return valid;
}

static void print_json(const struct backup_prune *prune) {
    cJSON *object = json_object();
    json_add_bool(object, "dry_run", prune->dry_run);
    json_add_u64(object, "manifests", prune->manifests);
    json_add_u64(object, "pieces", prune->pieces);
    json_add_u64(object, "bytes", prune->bytes);
    json_add_u64(object, "orphans", prune->orphans);
    upkeep_add_moment(object, "oldest", prune->oldest_ts);
    upkeep_add_moment(object, "standby", prune->standby_ts);
    common_print_json_take(object);
}

static const char *plural(uint64_t count) {
    return count == 1 ? "" : "s";
}

static void print_text(const struct backup_prune *prune) {
    printf("%s %" PRIu64 " manifest%s, %" PRIu64 " piece%s (%s) and %" PRIu64 " leftover piece%s\n",
           prune->dry_run ? "would remove" : "removed", prune->manifests, plural(prune->manifests),
           prune->pieces, plural(prune->pieces), size_format(prune->bytes).text, prune->orphans,
           plural(prune->orphans));
    if (prune->oldest_ts == 0)
        puts(UPKEEP_INCOMPLETE);
    else
        printf("the oldest restorable moment %s %s\n", prune->dry_run ? "would be" : "is",
               moment_format(prune->oldest_ts).text);
    if (prune->standby_ts)
        printf("a standby needs the backup from %s on\n", moment_format(prune->standby_ts).text);
    if (prune->overrun_ts)
        printf("nothing is kept for a standby that has stood at %s; see --keep-for-standby\n",
               moment_format(prune->overrun_ts).text);
}

static void show_progress(void *ctx) {
    struct prune_progress *progress = ctx;
    const struct backup_prune *prune = progress->prune;
    progress->checking.rows = prune->checked.rows;
    progress->checking.bytes = prune->checked.bytes;
    progress->checking.total_bytes = prune->checked.total_bytes;
    progress->removing.rows = prune->pieces;
    progress->removing.bytes = prune->bytes;
    progress->removing.total_bytes = prune->total_bytes;
    progress_show(prune->pieces > 0 && !prune->dry_run ? &progress->removing : &progress->checking);
}

static int run_prune(struct job *job, void *values) {
    const struct prune_options *options = values;
    struct backup_prune prune = {.dry_run = options->dry_run};
    uint64_t now_ms = clock_wall_ms(clock_system()), now_ts;
    const bool has_keep =
        parse_ago("0s", now_ms, &now_ts) && parse_ago(options->keep, now_ms, &prune.keep_ts);
    if (!has_keep || !parse_ago(options->keep_for_standby, now_ms, &prune.standbys_from_ts)) {
        buf_printf(&job->error,
                   "--%s '%s' must be a duration in d, h, m or s, such as 7d, of at most 25 years",
                   has_keep ? "keep-for-standby" : "keep",
                   has_keep ? options->keep_for_standby : options->keep);
        return CMD_USAGE;
    }
    struct prune_progress progress = {&prune};
    progress_init(&progress.checking, "verified");
    progress_init(&progress.removing, "removed");
    progress.removing.noun = "piece";
    struct upkeep upkeep = {job, .each_turn = show_progress, .ctx = &progress};
    int exit_code = upkeep_open(&upkeep);
    if (exit_code == CMD_OK) {
        /* A cluster's timestamps may also be ahead of the clock. Count from the earlier one. */
        uint64_t newest_ts = backup_catalog_newest_moment(backup_archive_catalog(upkeep.archive));
        uint64_t age_ts = now_ts - min_u64(newest_ts, now_ts);
        prune.keep_ts -= min_u64(prune.keep_ts, age_ts);
        prune.standbys_from_ts -= min_u64(prune.standbys_from_ts, age_ts);
        backup_archive_prune(upkeep.archive, &prune, upkeep_answer, &upkeep);
        exit_code = upkeep_wait(&upkeep);
        progress_erase(&progress.checking);
        if (upkeep.status == STATUS_NO_SPACE)
            buf_printf(&job->error, "; free a little space first: a prune stores one manifest "
                                    "before it removes anything");
    }
    if (exit_code == CMD_OK) (options->json ? print_json : print_text)(&prune);
    backup_archive_free(upkeep.archive);
    return exit_code;
}

static int cmd_prune(const struct command_args *args) {
    struct prune_options options = {0};
    return job_main(args, &options, &options.job, run_prune);
}

const struct command command_backup_prune = {
    .name = "prune",
    .help = "remove what is older than a backup's retention",
    .run = cmd_prune,
    .table = &prune_table,
};
