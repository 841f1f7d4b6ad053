/* Chooses the source of a target's credentials, and keeps them fresh. Threads: any. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_S3_PROVIDER_H
#define FLOTILLA_BACKUP_IO_TARGET_S3_PROVIDER_H

#include "layers/backup/io/target/s3_credentials.h"
#include "layers/backup/io/target/s3_http.h"
#include "layers/backup/io/target/s3_profile.h"

struct backup_s3_provider;

/* Consumes the profile, which was loaded from `path`. It only checks the settings, and asks no
 * command or server yet. `path` may be NULL. Fails with a sentence. */
enum status backup_s3_provider_new_take(struct backup_s3_profile *profile, const char *path,
                                        const struct backup_s3_server *s3, struct buf *error,
                                        struct backup_s3_provider **ret_provider) MUST_CHECK;
void backup_s3_provider_free(struct backup_s3_provider *provider); /* NULL is fine */

/* Gives a copy for one request, and may block to renew. IO with a sentence: try again later. */
enum status backup_s3_provider_get(struct backup_s3_provider *provider,
                                   const _Atomic bool *cancelled, struct buf *error,
                                   struct backup_s3_credentials *ret_credentials) MUST_CHECK;
/* The server no longer knows `used`. Returns whether new credentials can be expected. */
bool backup_s3_provider_reject(struct backup_s3_provider *provider,
                               const struct backup_s3_credentials *used);

#endif
