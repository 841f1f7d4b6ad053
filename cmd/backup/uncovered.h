/* What to tell a user who asks for a moment that the backup does not cover. */
#ifndef FLOTILLA_CMD_BACKUP_UNCOVERED_H
#define FLOTILLA_CMD_BACKUP_UNCOVERED_H

#include "cmd/backup/job.h"

/* Continues the job's error with the nearest moments. For a moment after the newest, it asks the
 * cluster whether one more run would cover it. Call it outside of job_run. */
void uncovered_explain(struct job *job, struct backup_archive *archive, uint64_t ts);

#endif
