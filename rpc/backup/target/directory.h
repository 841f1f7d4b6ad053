/* Objects as files. A file is written and synced in .partial/, and then linked to its name, which
 * fails if the name is taken. */
#ifndef FLOTILLA_RPC_BACKUP_TARGET_DIRECTORY_H
#define FLOTILLA_RPC_BACKUP_TARGET_DIRECTORY_H

#include "rpc/backup/target.h"
#include "rpc/backup/target/store.h"

enum status backup_directory_open(struct slice path, const struct backup_target_config *config,
                                  struct buf *error, struct backup_store **ret_store) MUST_CHECK;

#endif
