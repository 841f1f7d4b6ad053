/* The keys that sign S3 requests. Errors never quote them. */
#ifndef FLOTILLA_RPC_BACKUP_TARGET_S3_CREDENTIALS_H
#define FLOTILLA_RPC_BACKUP_TARGET_S3_CREDENTIALS_H

#include "base/access/secret.h"

struct backup_s3_credentials {
    struct secret key_id, key;
    struct secret token; /* of a temporary session; may be empty */
};

/* From the file, or from the environment if `path` is NULL. Fails with a sentence. */
enum status backup_s3_credentials_load(const char *path, struct buf *error,
                                       struct backup_s3_credentials *ret_credentials) MUST_CHECK;
/* `text` is an AWS credentials file, of which `profile` is read, or assigns the AWS_* variables. */
enum status backup_s3_credentials_parse(struct slice text, const char *profile, struct buf *error,
                                        struct backup_s3_credentials *ret_credentials) MUST_CHECK;
void backup_s3_credentials_done(struct backup_s3_credentials *credentials);

#endif
