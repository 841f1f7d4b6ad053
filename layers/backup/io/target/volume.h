/* Tells whether a path still leads to the directory that a target began with. An unmounted volume
 * leaves an empty directory at the same path, and an open descriptor would prevent the unmounting.
 *
 * A directory is accepted if it has the file that was noted last, as after a remount under another
 * device number. Others may delete that file, so the same inode is accepted too, as long as the
 * file's folder remains. Any thread may call. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_VOLUME_H
#define FLOTILLA_BACKUP_IO_TARGET_VOLUME_H

#include "base/status.h"

#define BACKUP_VOLUME_REPLACED (-2) /* in place of an errno */

struct backup_volume;

struct backup_volume *backup_volume_new(void);
void backup_volume_free(struct backup_volume *volume);
/* Returns 0, BACKUP_VOLUME_REPLACED or an errno. The first call accepts any open directory. */
int backup_volume_check(struct backup_volume *volume, int root) MUST_CHECK;
/* Notes a file of an accepted directory, unless the file is already gone. */
void backup_volume_note_file(struct backup_volume *volume, int root, const char *name);

#endif
