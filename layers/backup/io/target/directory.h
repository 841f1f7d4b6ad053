/* Objects as files. A file is written and synced in .partial/, and then linked to its name, which
 * fails if the name is taken. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_DIRECTORY_H
#define FLOTILLA_BACKUP_IO_TARGET_DIRECTORY_H

#include "layers/backup/io/target.h"
#include "layers/backup/io/target/store.h"

enum status backup_directory_open(struct slice path, const struct backup_target_config *config,
                                  struct buf *error, struct backup_store **ret_store) MUST_CHECK;

#endif
