/* flotilla backup list */
#include <inttypes.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/table.h"
#include "cmd/backup/upkeep.h"
#include "cmd/cli/progress.h"
#include "cmd/moment.h"
#include "layers/backup/agent/hold.h"

struct list_options {
    struct job_options job;
    bool json;
};

struct listing {
    char cluster_id[17];
    struct backup_hold_name hold;
    bool encrypted;
    uint64_t manifests, pieces, bytes, history_ts;
    struct backup_windows windows;
};

static const struct config_option option_table[] = {UPKEEP_OPTIONS(struct list_options)};

static const struct config_table list_table = {
    .command = "backup list",
    .synopsis = "Shows the moments that a backup can restore. Each row is a period; `flotilla "
                "restore --at` takes any time or version in it, its ends included. It needs no "
                "cluster and reads only the newest manifests; `flotilla backup verify` checks the "
                "data itself.",
    .examples = "  flotilla backup list --from /mnt/backups/ledger\n",
    TABLE_OPTIONS(option_table),
};

static struct listing make_listing(const struct backup_catalog *catalog) {
    struct listing listing = {.manifests = catalog->last_manifest - catalog->first_manifest + 1,
                              .history_ts = catalog->history_ts,
                              .windows = backup_catalog_windows(catalog)};
    snprintf(listing.cluster_id, sizeof listing.cluster_id, "%016" PRIx64, catalog->cluster_id);
    listing.hold = backup_hold_name(catalog);
    for (size_t i = 0; i < catalog->run_count; i++) {
        listing.pieces += catalog->runs[i].pieces;
        listing.bytes += catalog->runs[i].bytes;
    }
    return listing;
}

static void print_json(const struct listing *listing) {
    cJSON *object = json_object();
    json_add_text(object, "cluster_id", listing->cluster_id);
    json_add_text(object, "hold", listing->hold.text);
    json_add_bool(object, "encrypted", listing->encrypted);
    json_add_u64(object, "manifests", listing->manifests);
    json_add_u64(object, "pieces", listing->pieces);
    json_add_u64(object, "bytes", listing->bytes);
    if (listing->history_ts) upkeep_add_moment(object, "last_break", listing->history_ts);
    cJSON *windows = json_add_array(object, "windows");
    for (size_t i = 0; i < listing->windows.count; i++) {
        cJSON *window = json_add_object(windows, NULL);
        upkeep_add_moment(window, "first", listing->windows.items[i].first_ts);
        upkeep_add_moment(window, "last", listing->windows.items[i].last_ts);
    }
    common_print_json_take(object);
}

static void print_text(const struct listing *listing) {
    static const struct table_column columns[] = {{"RESTORABLE FROM", TABLE_TEXT},
                                                  {"TO", TABLE_TEXT},
                                                  {"FIRST VERSION", TABLE_NUMBER},
                                                  {"LAST VERSION", TABLE_NUMBER},
                                                  {NULL}};
    struct table table = {.columns = columns};
    for (size_t i = 0; i < listing->windows.count; i++) {
        struct backup_window window = listing->windows.items[i];
        table_add(&table, slice_from_text(moment_format(window.first_ts).text));
        table_add(&table, slice_from_text(moment_format(window.last_ts).text));
        table_add_number(&table, window.first_ts);
        table_add_number(&table, window.last_ts);
    }
    struct buf rows = {0};
    table_print_take(&table, &rows);
    printf("backup of cluster %s: %s, %s, history hold %s\n%s", listing->cluster_id,
           size_format(listing->bytes).text, listing->encrypted ? "encrypted" : "not encrypted",
           listing->hold.text, listing->windows.count ? buf_text(&rows) : UPKEEP_INCOMPLETE "\n");
    if (listing->history_ts)
        printf("moments before %s may have writes that an unsafe recovery has lost\n",
               moment_format(listing->history_ts).text);
    buf_done(&rows);
}

static int run_list(struct job *job, void *values) {
    const struct list_options *options = values;
    struct upkeep upkeep = {job};
    job->passes_damage = true;
    int exit_code = upkeep_open(&upkeep);
    if (exit_code == CMD_OK) {
        struct listing listing = make_listing(backup_archive_catalog(upkeep.archive));
        listing.encrypted = job->key != NULL;
        const char *damage = backup_archive_damage(upkeep.archive);
        if (!damage || listing.windows.count > 0)
            (options->json ? print_json : print_text)(&listing);
        if (damage) {
            buf_printf(&job->error, "%s; the intact manifests give %s", damage,
                       listing.windows.count > 0 ? "only these moments" : "no moment");
            exit_code = CMD_FAILED;
        }
        memory_free(listing.windows.items);
    }
    backup_archive_free(upkeep.archive);
    return exit_code;
}

static int cmd_list(const struct command_args *args) {
    struct list_options options = {0};
    return job_main(args, &options, &options.job, run_list);
}

const struct command command_backup_list = {
    .name = "list",
    .help = "show the moments that a backup can restore",
    .run = cmd_list,
    .table = &list_table,
};
