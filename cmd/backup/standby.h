#ifndef FLOTILLA_CMD_BACKUP_STANDBY_H
#define FLOTILLA_CMD_BACKUP_STANDBY_H

#include "cmd/backup/job.h"

extern const struct command command_lost_writes;

/* For an agent that has found its cluster's backup closed by a promotion: closes the cluster, and
 * adds the outcome to the job's error.  */
void standby_step_down(struct job *job);

#endif
