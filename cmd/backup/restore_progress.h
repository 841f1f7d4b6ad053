/* How far a restore is, for `restore` and for the first copy of a standby. */
#ifndef FLOTILLA_CMD_BACKUP_RESTORE_PROGRESS_H
#define FLOTILLA_CMD_BACKUP_RESTORE_PROGRESS_H

#include "cmd/cli/progress.h"
#include "layers/backup/restore/restore.h"

struct restore_progress {
    const char *command;
    bool is_shared, told_of_spread;
    struct progress checking, importing;
};

void restore_progress_init(struct restore_progress *progress, const char *command, bool is_shared);
/* After every tick. A restore that is over is only counted. */
void restore_progress_show(struct restore_progress *progress,
                           const struct backup_restore_report *report);

#endif
