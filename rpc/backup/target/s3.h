/* Objects under a path of an S3 bucket. The bucket is addressed by path, not by host name. */
#ifndef FLOTILLA_RPC_BACKUP_TARGET_S3_H
#define FLOTILLA_RPC_BACKUP_TARGET_S3_H

#include "rpc/backup/target.h"
#include "rpc/backup/target/store.h"
#include "rpc/backup/url.h"

enum status backup_s3_open(const struct backup_url *url, const struct backup_target_config *config,
                           struct buf *error, struct backup_store **ret_store) MUST_CHECK;

#endif
