/* Signs a request to S3 with Amazon's Signature Version 4.
 *
 * libcurl's own signing is not used. Versions 8.14 to 8.18 sign a %2B in a query as %20, so no
 * spelling of a listing's token with a plus sign passes. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_S3_SIGNATURE_H
#define FLOTILLA_BACKUP_IO_TARGET_S3_SIGNATURE_H

#include "layers/backup/io/target/s3_credentials.h"

struct backup_s3_signing {
    const char *method, *region;
    const char *resource;    /* "/PATH" or "/PATH?QUERY", encoded, with the parameters sorted */
    struct slice headers;    /* lines "name:value\n", sorted, with names in lower case */
    const char *body_sha256; /* in hexadecimal */
    const char *time;        /* as in x-amz-date: 20300131T120000Z */
    const struct backup_s3_credentials *credentials;
};

/* Appends the value of the Authorization header. */
void backup_s3_signature_append(struct buf *out, const struct backup_s3_signing *signing);
void backup_s3_append_sha256(struct buf *text, struct slice bytes); /* in hexadecimal */

#endif
