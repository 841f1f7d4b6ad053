/* The live cluster's holds outlast the restore of a prefix, and give back to the restored values.
 */
#ifndef FLOTILLA_CMD_BACKUP_GIVE_BACKS_H
#define FLOTILLA_CMD_BACKUP_GIVE_BACKS_H

#include "cmd/backup/job.h"

struct give_backs_restore {
    struct slice prefix; /* that is written */
    bool is_of_tuple;    /* as in base/prefix.h */
    uint64_t moment_ts;  /* the values lack the amounts of the holds up to here; 0: not known */
    bool missing_only, ignores_holds;
};

/* Names the holds whose amounts may count twice, and refuses unless it `ignores_holds`. With
 * `missing_only`, it always refuses, but only if their keys are missing. Returns CMD_OK, or the
 * exit code with a sentence in the job's error. Call it outside of job_run. */
int give_backs_check(struct job *job, const struct give_backs_restore *restore) MUST_CHECK;

#endif
