/* The scratch file of a restore. It is made at the first write and has no name, so a kill leaves
 * nothing behind. Its user clears it in the end. */
#ifndef FLOTILLA_CMD_BACKUP_SCRATCH_H
#define FLOTILLA_CMD_BACKUP_SCRATCH_H

#include "layers/backup/restore/restore.h"

struct scratch_file {
    struct backup_scratch port;
    const char *directory;
    int fd;
};

/* `directory` is borrowed. Empty: TMPDIR, or else /var/tmp, which unlike /tmp is seldom memory. */
void scratch_file_init(struct scratch_file *file, const char *directory);

#endif
