/* The keys that sign S3 requests. Errors never quote them. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_S3_CREDENTIALS_H
#define FLOTILLA_BACKUP_IO_TARGET_S3_CREDENTIALS_H

#include "base/access/secret.h"

struct backup_s3_credentials {
    struct secret key_id, key;
    struct secret token; /* of a temporary session; may be empty */
    uint64_t expires_ms; /* since 1970; 0 if unknown */
};

/* Credentials as their source gave them. NULL or empty: absent. */
struct backup_s3_credential_texts {
    const char *key_id, *key, *token;
    const char *expiration; /* RFC 3339 */
};

/* Both fail with INVALID and a sentence. The JSON is what a credential_process prints. */
enum status backup_s3_credentials_make(const struct backup_s3_credential_texts *texts,
                                       struct buf *error,
                                       struct backup_s3_credentials *ret_credentials) MUST_CHECK;
enum status
backup_s3_credentials_from_json(struct slice json, struct buf *error,
                                struct backup_s3_credentials *ret_credentials) MUST_CHECK;
struct backup_s3_credentials backup_s3_credentials_copy(const struct backup_s3_credentials *from);
void backup_s3_credentials_done(struct backup_s3_credentials *credentials);

#endif
