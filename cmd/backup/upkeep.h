/* What `backup list`, `verify` and `prune` share: they open a backup, and need no cluster. */
#ifndef FLOTILLA_CMD_BACKUP_UPKEEP_H
#define FLOTILLA_CMD_BACKUP_UPKEEP_H

#include "cmd/backup/job.h"
#include "layers/backup/archive/upkeep.h"

extern const struct command command_backup_list, command_backup_verify, command_backup_prune,
    command_backup_extract_placement;

/* For options with the fields `job` and `json`. */
#define UPKEEP_OPTIONS(type)          \
    JOB_TARGET_OPTIONS(type, "from"), \
        OPTION_OF(type, "json", CONFIG_BOOL, json, "false", "", 0, 0, "print the result as JSON")

#define UPKEEP_INCOMPLETE "no moment is restorable yet; `flotilla backup run` completes the backup"

struct upkeep {
    struct job *job;
    struct backup_archive *archive; /* the command frees it, also after a failure */
    void (*each_turn)(void *ctx);   /* optional */
    void *ctx;
    bool answered;
    enum status status;
};

/* These return CMD_OK, or the exit code with a sentence in the job's error. */
int upkeep_open(struct upkeep *upkeep) MUST_CHECK; /* refuses an empty location */
/* For an operation of the archive that was given upkeep_answer and `upkeep`. */
int upkeep_wait(struct upkeep *upkeep) MUST_CHECK;
backup_done_cb upkeep_answer;

/* Adds `name` as a time and `<name>_version`; both are null for 0. */
void upkeep_add_moment(cJSON *object, const char *name, uint64_t ts);

#endif
