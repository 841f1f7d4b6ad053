/* `flotilla placement --backup` and `--restore`: the file, and the way to the running members.
 * Both print what they did, as text or JSON. On failure `error` says why and what to do. */
#ifndef FLOTILLA_CMD_PLACEMENT_BACKUP_H
#define FLOTILLA_CMD_PLACEMENT_BACKUP_H

#include "placement/state/backup.h"

/* Asks the members at `addresses`. Replaces the file atomically; durable on return. */
enum status placement_backup_save(const char *addresses, const char *path, bool json,
                                  struct buf *error) MUST_CHECK;
/* Into a zeroed backup, whose state the caller frees also after a failure. */
enum status placement_backup_load(const char *path, struct placement_backup *backup,
                                  struct buf *error) MUST_CHECK;
/* Makes an empty engine the directory of the only member, in one durable write. */
enum status placement_backup_install(struct placement_backup *backup, struct storage_engine *engine,
                                     uint64_t margin_ms, bool json, struct buf *error) MUST_CHECK;

#endif
