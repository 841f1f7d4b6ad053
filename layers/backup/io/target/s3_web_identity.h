/* Credentials in exchange for an OpenID token, by STS's AssumeRoleWithWebIdentity. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_S3_WEB_IDENTITY_H
#define FLOTILLA_BACKUP_IO_TARGET_S3_WEB_IDENTITY_H

#include "layers/backup/io/target/s3_http.h"
#include "layers/backup/io/target/s3_profile.h"

/* Appends the URL of the region's token service if the S3 server is Amazon's. Otherwise it appends
 * nothing: a token that is meant for another server must not go to Amazon. */
void backup_s3_web_identity_default_url(const struct backup_s3_server *s3, struct buf *url);
/* Checks the settings and prepares a client of the token service. Fails with a sentence. */
enum status backup_s3_web_identity_open(const struct backup_s3_profile *profile,
                                        const struct backup_s3_server *s3, struct buf *error,
                                        struct backup_s3_http **ret_sts) MUST_CHECK;
/* Reads the token and exchanges it. One call at a time. Fails with a sentence. */
enum status backup_s3_web_identity_fetch(struct backup_s3_http *sts,
                                         const struct backup_s3_profile *profile,
                                         const _Atomic bool *cancelled, struct buf *error,
                                         struct backup_s3_credentials *ret_credentials) MUST_CHECK;

#endif
