/* Credentials from the command that a profile names as its credential_process. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_S3_PROCESS_H
#define FLOTILLA_BACKUP_IO_TARGET_S3_PROCESS_H

#include "layers/backup/io/target/s3_credentials.h"

/* Blocks for a bounded time, or until `cancelled` is set. Fails with a sentence that quotes neither
 * the command nor its output. The command shares our standard error. */
enum status backup_s3_process_run(const char *command, const _Atomic bool *cancelled,
                                  struct buf *error,
                                  struct backup_s3_credentials *ret_credentials) MUST_CHECK;

#endif
