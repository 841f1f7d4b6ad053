/* The live cluster's holds outlast the restore of a prefix, and give back to the restored values.
 */
#ifndef FLOTILLA_CMD_BACKUP_GIVE_BACKS_H
#define FLOTILLA_CMD_BACKUP_GIVE_BACKS_H

#include "cmd/backup/job.h"

/* Names the holds that give back to keys with the prefix. With `missing_only`, it refuses if such a
 * key is missing. Returns CMD_OK, or the exit code with a sentence in the job's error. Call it
 * outside of job_run. */
int give_backs_check(struct job *job, struct slice prefix, bool missing_only) MUST_CHECK;

#endif
