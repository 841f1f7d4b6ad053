/* flotilla backup extract-placement */
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/resources/whole_file.h"
#include "cmd/backup/upkeep.h"
#include "placement/state/backup.h"

struct extract_options {
    struct job_options job;
    char *file;
};

static const struct config_option option_table[] = {
    OPTION_OF(struct extract_options, "to", CONFIG_PATH, file, NULL, "", 0, 0,
              "the file to write; it is private, but not encrypted"),
    JOB_TARGET_OPTIONS(struct extract_options, "from"),
};

static const struct config_table extract_table = {
    .command = "backup extract-placement",
    .synopsis = "Writes the newest state of placement that a backup has to a file, for `flotilla "
                "placement --restore`. Use it when placement is lost, but the nodes still have "
                "their data. It needs no cluster, and does not change the backup.",
    .examples =
        "  flotilla backup extract-placement --from /mnt/backups/ledger --to placement.backup\n",
    TABLE_OPTIONS(option_table),
};

/* Every backup of placement begins with the same line. If `path` cannot be looked up, the write
 * says why. */
static bool may_replace(const char *path, struct slice backup) {
    struct stat old;
    if (stat(path, &old) != 0) return true;
    if (!S_ISREG(old.st_mode)) return false;
    if (old.st_size == 0) return true;
    FILE *file = fopen(path, "re");
    if (!file) return false;
    bool is_backup = false;
    for (size_t i = 0; !is_backup && i < backup.len && fgetc(file) == backup.data[i]; i++)
        is_backup = backup.data[i] == '\n';
    (void)fclose(file); /* it was only read */
    return is_backup;
}

static int write_state(struct backup_archive *archive, const char *path, struct job *job) {
    const struct backup_catalog *catalog = backup_archive_catalog(archive);
    const char *damage = backup_archive_damage(archive);
    if (catalog->placement.len == 0) {
        buf_printf(&job->error, "%s; use another backup",
                   damage ? damage : "this backup has not stored placement's state yet");
        return CMD_FAILED;
    }
    if (damage) common_complain_text(job->command, "%s; later changes may be missing", damage);
    struct buf whole = {0};
    enum status status =
        placement_backup_merge(slice_from_buf(&catalog->placement), &whole, &job->error);
    if (status == STATUS_OK && !may_replace(path, slice_from_buf(&whole))) {
        buf_printf(&job->error,
                   "%s exists, and cannot be read as a backup of placement; give --to a new file",
                   path);
        status = STATUS_EXISTS;
    }
    if (status == STATUS_OK)
        status = whole_file_write(path, WHOLE_FILE_PRIVATE, slice_from_buf(&whole), &job->error);
    buf_done(&whole);
    if (status != STATUS_OK) return CMD_FAILED;
    printf("wrote placement of cluster %016" PRIx64 " to %s\n", catalog->cluster_id, path);
    return CMD_OK;
}

static int extract(struct job *job, void *values) {
    const struct extract_options *options = values;
    struct upkeep upkeep = {job};
    job->passes_damage = true;
    int exit_code = upkeep_open(&upkeep);
    if (exit_code == CMD_OK) exit_code = write_state(upkeep.archive, options->file, job);
    backup_archive_free(upkeep.archive);
    return exit_code;
}

static int cmd_extract(const struct command_args *args) {
    struct extract_options options = {0};
    return job_main(args, &options, &options.job, extract);
}

const struct command command_backup_extract_placement = {
    .name = "extract-placement",
    .help = "write placement's state from a backup to a file",
    .run = cmd_extract,
    .table = &extract_table,
};
