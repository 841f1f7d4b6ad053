/* Objects under a path of an S3 bucket. The bucket is addressed by path, not by host name. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_S3_H
#define FLOTILLA_BACKUP_IO_TARGET_S3_H

#include "layers/backup/io/target.h"
#include "layers/backup/io/target/store.h"
#include "layers/backup/io/url.h"

enum status backup_s3_open(const struct backup_url *url, const struct backup_target_config *config,
                           struct buf *error, struct backup_store **ret_store) MUST_CHECK;

#endif
